//go:build interop

package interop

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"klamm/internal/testkit/testcluster"
)

func TestMain(m *testing.M) {
	testcluster.Budget(4)
	testcluster.Main(m)
}

// broker is a broker with the commands of these tests.
type broker struct {
	*testcluster.Broker
	t *testing.T
	// runsKafka is set if Program is Kafka. Unlike that, any goroutine may read it.
	runsKafka atomic.Bool
}

// startBroker starts a single klamm with the given properties.
func startBroker(t *testing.T, properties ...string) *broker {
	t.Helper()
	b := newBroker(t, append([]string{"broker.id=1"}, properties...)...)
	b.Start()
	return b
}

// newBroker prepares a broker without starting it.
func newBroker(t *testing.T, properties ...string) *broker {
	t.Helper()
	return &broker{Broker: testcluster.NewBroker(t, properties...), t: t}
}

// become sets the program of the next start.
func (b *broker) become(p testcluster.Program) {
	b.Program = p
	b.runsKafka.Store(p.IsKafka())
}

func (b *broker) tryStart() error {
	b.Launch()
	return b.Ready()
}

// klamm runs a command of the binary until it exits.
func (b *broker) klamm(args ...string) result {
	b.t.Helper()
	return command(b.t, testcluster.Binary(), args...)
}

// topics runs `klamm topics` against the broker.
func (b *broker) topics(args ...string) result {
	b.t.Helper()
	return b.klamm(append([]string{"topics", "--bootstrap-server", b.Addr}, args...)...)
}

// result is the result of a command.
type result struct {
	exit   int
	stdout string
	stderr string
}

func command(t *testing.T, name string, args ...string) result {
	t.Helper()
	return commandInput(t, "", name, args...)
}

func commandInput(t *testing.T, stdin, name string, args ...string) result {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testcluster.Patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Env = testcluster.Env()
	var out, errs bytes.Buffer
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(stdin), &out, &errs
	err := cmd.Run()
	if ctx.Err() != nil {
		t.Fatalf("%s %v did not end\nstdout: %s\nstderr: %s", name, args, out.String(), errs.String())
	}
	if cmd.ProcessState == nil {
		t.Fatalf("%s: %v", name, err)
	}
	return result{cmd.ProcessState.ExitCode(), out.String(), errs.String()}
}

// ok fails the test unless the exit code is 0, and returns the standard output.
func (r result) ok(t *testing.T) string {
	t.Helper()
	if r.exit != 0 {
		t.Fatalf("exit code %d\nstdout: %s\nstderr: %s", r.exit, r.stdout, r.stderr)
	}
	return r.stdout
}

// lines collects the lines of a stream. It is safe for concurrent use.
type lines struct {
	mu  sync.Mutex
	all []string
}

func (l *lines) read(r io.Reader, each func(string)) {
	s := bufio.NewScanner(r)
	s.Buffer(make([]byte, 1<<16), 1<<24)
	for s.Scan() {
		l.mu.Lock()
		l.all = append(l.all, s.Text())
		l.mu.Unlock()
		if each != nil {
			each(s.Text())
		}
	}
}

func (l *lines) tail(n int) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Join(l.all[max(0, len(l.all)-n):], "\n")
}

// add appends a line from another source.
func (l *lines) add(line string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all = append(l.all, line)
}

func (l *lines) count() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.all)
}

func (l *lines) at(i int) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.all[i]
}

// contains reports whether any line has the text.
func (l *lines) contains(text string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, line := range l.all {
		if strings.Contains(line, text) {
			return true
		}
	}
	return false
}
