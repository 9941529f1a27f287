//go:build interop

// Package wirecheck compares klamm's codec with the classes that Kafka generates from its message definitions. klamm
// encodes random messages of every key and version. Kafka parses and writes them again, and the bytes must be the same,
// with headers. Kafka's consumer must also read every record batch that klamm accepts.
package wirecheck

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/wire"
	"klamm/internal/protocol/wire/wiretest"
	"klamm/internal/testkit/testcluster"
)

// rounds is the number of requests and responses of every key and version.
const rounds = 40

// message is one frame that Kafka checks.
type message struct {
	response     bool
	key, version int16
	frame        []byte // without its length
}

func (m message) String() string {
	kind := "request"
	if m.response {
		kind = "response"
	}
	return fmt.Sprintf("%s v%d %s (key %d)", kmsg.NameForKey(m.key), m.version, kind, m.key)
}

// verdict is Kafka's result, as written by WireCheck.java.
type verdict struct {
	code byte
	text string
}

const (
	same      = 0
	different = 1
	unknown   = 2
)

func TestKafkasGeneratedClassesReadAndWriteTheSameBytes(t *testing.T) {
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	messages := randomMessages(rand.New(rand.NewPCG(seed, 0)))
	judged := make([]bool, len(messages))
	for _, release := range []string{"3.9.1", "4.1.0", "4.4.0"} {
		verdicts := askKafka(t, release, messages)
		judge(t, release, messages, verdicts)
		for i, v := range verdicts {
			judged[i] = judged[i] || v.code == same
		}
	}
	for i, m := range messages {
		if !judged[i] && (i == 0 || messages[i-1].key != m.key || messages[i-1].version != m.version) {
			t.Errorf("no release confirms %s", m)
		}
	}
}

func randomMessages(rng *rand.Rand) []message {
	var out []message
	clientID := "wirecheck"
	wiretest.EveryVersion(func(key, version int16) {
		for round := range int32(rounds) {
			id := &clientID
			if round == 0 {
				id = nil
			}
			out = append(out,
				message{false, key, version, wire.AppendRequest(nil, wiretest.RandomRequest(rng, key, version), round, id)[4:]},
				message{true, key, version, wire.AppendResponse(nil, wiretest.RandomResponse(rng, key, version), round)[4:]})
		}
	})
	return out
}

// judge reports differences without an exception.
func judge(t *testing.T, release string, messages []message, verdicts []verdict) {
	t.Helper()
	counts := map[byte]int{}
	excuses := exceptions[release]
	used := make([]bool, len(excuses))
	reported := map[string]bool{}
	for i, m := range messages {
		v := verdicts[i]
		counts[v.code]++
		if v.code == same {
			continue
		}
		excused := false
		for e, x := range excuses {
			if x.key == m.key && x.from <= m.version && m.version <= x.to && x.differs == (v.code == different) {
				used[e], excused = true, true
			}
		}
		if !excused && !reported[m.String()] {
			reported[m.String()] = true
			t.Errorf("%s: %s: verdict %d, %s\nklamm wrote: %x", release, m, v.code, v.text, m.frame)
		}
	}
	for e, x := range excuses {
		if !used[e] {
			t.Errorf("%s: the exception for key %d v%d-%d excuses nothing", release, x.key, x.from, x.to)
		}
	}
	t.Logf("Kafka %s: %d messages compared, %d identical, %d excused as different, %d of keys or versions it lacks",
		release, len(messages), counts[same], counts[different], counts[unknown])
}

// askKafka runs WireCheck on the messages.
func askKafka(t *testing.T, release string, messages []message) []verdict {
	t.Helper()
	var in bytes.Buffer
	for _, m := range messages {
		kind := byte(0)
		if m.response {
			kind = 1
		}
		in.WriteByte(kind)
		in.Write(binary.BigEndian.AppendUint16(nil, uint16(m.key)))
		in.Write(binary.BigEndian.AppendUint16(nil, uint16(m.version)))
		in.Write(binary.BigEndian.AppendUint32(nil, uint32(len(m.frame))))
		in.Write(m.frame)
	}
	out := runJava(t, release, "WireCheck", &in)
	verdicts := make([]verdict, len(messages))
	r := bufio.NewReader(out)
	for i := range verdicts {
		var head [5]byte
		if _, err := io.ReadFull(r, head[:]); err != nil {
			t.Fatalf("verdict %d of %d: %v", i, len(verdicts), err)
		}
		text := make([]byte, binary.BigEndian.Uint32(head[1:]))
		if _, err := io.ReadFull(r, text); err != nil {
			t.Fatalf("verdict %d of %d: %v", i, len(verdicts), err)
		}
		verdicts[i] = verdict{head[0], string(text)}
	}
	return verdicts
}

// runJava compiles a class with the jars of a release, runs it and returns its output.
func runJava(t *testing.T, release, class string, in io.Reader) *bytes.Buffer {
	t.Helper()
	classpath := filepath.Join(testcluster.Jars(t, testcluster.Program(release)), "*")
	classes := t.TempDir()
	if out, err := exec.Command("javac", "-cp", classpath, "-d", classes, class+".java").CombinedOutput(); err != nil {
		t.Fatalf("javac: %v\n%s", err, out)
	}
	var out, errs bytes.Buffer
	java := exec.Command("java", "-Xmx512m", "-cp", classes+string(os.PathListSeparator)+classpath, class)
	java.Stdin, java.Stdout, java.Stderr = in, &out, &errs
	if err := java.Run(); err != nil {
		t.Fatalf("java: %v\n%s", err, errs.String())
	}
	return &out
}
