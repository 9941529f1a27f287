//go:build interop

// Package releases checks the two promises to users: what a release has offered keeps working, and what it has stored
// opens whole. Each release has a folder in testdata, which "make record-release" has written with its binary.
package releases

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/base/wait"
	"klamm/interop/process"
)

var current string // the binary of this tree

func TestMain(m *testing.M) { process.Main(m, "../../cmd/klamm", &current) }

// broker is a process of some release. Its dir has its data, its settings and the contexts of its commands.
type broker struct {
	*testing.T
	process.Process
	binary, dir string
	addr, web   string
	settings    []string
}

func newBroker(t *testing.T, binary string, id int, settings ...string) *broker {
	b := &broker{T: t, binary: binary, dir: t.TempDir(), addr: process.ReserveAddress(t), web: process.ReserveAddress(t)}
	b.settings = append([]string{
		fmt.Sprint("broker.id=", id), "listeners=PLAINTEXT://" + b.addr, "web.listen=" + b.web, "log.dirs=data/log", "etcd.data.dir=data/etcd",
		"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS", "group.initial.rebalance.delay.ms=0",
		"offsets.topic.num.partitions=1", "offsets.topic.replication.factor=1", "transaction.state.log.num.partitions=1",
		"transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1",
		"share.coordinator.state.topic.num.partitions=1", "share.coordinator.state.topic.replication.factor=1",
		"share.coordinator.state.topic.min.isr=1", "log.cleaner.backoff.ms=100",
		// The recorded data must not expire.
		"log.retention.ms=-1", "offsets.retention.minutes=52560000", "log.trash.retention.ms=3153600000000", "log.trash.disk.percent=100",
	}, settings...)
	b.must(os.WriteFile(filepath.Join(b.dir, "server.properties"), []byte(strings.Join(b.settings, "\n")+"\n"), 0o600))
	t.Cleanup(func() {
		if b.Running() {
			b.Kill()
		}
		if log, _ := os.ReadFile(filepath.Join(b.dir, "log")); t.Failed() {
			t.Logf("the end of the log of broker %d:\n%s", id, log[max(0, len(log)-3000):])
		}
	})
	return b
}

func (b *broker) must(err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

func (b *broker) command(args ...string) *exec.Cmd {
	cmd := exec.Command(b.binary, args...)
	cmd.Dir, cmd.Env = b.dir, append(process.Env(), "XDG_CONFIG_HOME="+filepath.Join(b.dir, "config"))
	return cmd
}

// run runs a command against the broker, and returns its standard output.
func (b *broker) run(line string) (string, error) {
	var problems strings.Builder
	cmd := b.command(strings.Fields(line)...)
	cmd.Env, cmd.Stderr = append(cmd.Env, "KLAMM_BROKERS="+b.addr), &problems
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("klamm %s: %w\n%s", line, err, &problems)
	}
	return string(out), err
}

func (b *broker) mustRun(line string) string {
	b.Helper()
	out, err := b.run(line)
	b.must(err)
	return out
}

func (b *broker) launch() {
	log, err := os.OpenFile(filepath.Join(b.dir, "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	b.must(err)
	defer log.Close()
	cmd := b.command("serve", "server.properties")
	cmd.Stdout, cmd.Stderr = log, log
	b.Process, err = process.Start(cmd, nil)
	b.must(err)
}

func (b *broker) awaitReady() {
	b.Helper()
	b.eventually("the broker is ready", func() bool {
		if !b.Running() {
			b.Fatal("the broker has ended")
		}
		_, ok := b.get("/readyz")
		return ok
	})
}

func (b *broker) start() { b.launch(); b.awaitReady() }
func (b *broker) stop()  { b.must(b.End(syscall.SIGTERM)) }

func (b *broker) eventually(what string, holds func() bool) {
	b.Helper()
	for end := time.Now().Add(time.Minute); !holds(); wait.Sleep(b.Context(), 20*time.Millisecond) {
		if time.Now().After(end) {
			b.Fatalf("not within a minute: %s", what)
		}
	}
}

func (b *broker) get(path string) (body string, ok bool) {
	resp, err := (&http.Client{Timeout: 10 * time.Second}).Get("http://" + b.web + path)
	if err != nil {
		return "", false
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	return string(text), err == nil && resp.StatusCode == http.StatusOK
}

func (b *broker) client(options ...kgo.Opt) (*kgo.Client, *kadm.Client) {
	c, err := kgo.NewClient(append(options, kgo.SeedBrokers(b.addr), kgo.MetadataMinAge(50*time.Millisecond))...)
	b.must(err)
	b.Cleanup(c.Close)
	return c, kadm.NewClient(c)
}
