//go:build interop

package interop

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"klamm/interop/process"
)

var klammBinary string

func TestMain(m *testing.M) { process.Main(m, "../cmd/klamm", &klammBinary) }

// broker is one klamm process with its own folder. The process can be a Kafka instead.
type broker struct {
	t    *testing.T
	jars string // those of the Kafka that runs; "" for klamm
	dir  string
	conf []string // server.properties lines of every start
	addr string   // bootstrap address; the same after restarts
	web  string   // base URL

	space string // network namespace to run in; "" for that of the test

	// runsKafka is set if the last process was a Kafka. Unlike jars, any goroutine may read it.
	runsKafka atomic.Bool
	// wasDeposed is set if this process of Kafka lost the controller role in the middle of a state change.
	wasDeposed atomic.Bool
	// lostRequest is set if the session of this process of Kafka expired while it read the settings of a new replica.
	lostRequest atomic.Bool

	process.Process
	stdout lines
	stderr lines
}

// startBroker runs `klamm serve` with the given properties, waits until the broker is ready, and stops it at the end of
// the test.
func startBroker(t *testing.T, properties ...string) *broker {
	t.Helper()
	b := newBroker(t, append([]string{"broker.id=1"}, properties...)...)
	b.start()
	return b
}

// newBroker prepares a broker without starting it. It is stopped at the end of the test.
func newBroker(t *testing.T, properties ...string) *broker {
	t.Helper()
	b := &broker{t: t, dir: t.TempDir()}
	if dir := os.Getenv("KLAMM_INTEROP_LOGS"); dir != "" {
		log, err := os.CreateTemp(dir, "broker-*.log")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = log.Close() })
		t.Logf("the broker's log is kept in %s", log.Name())
		b.stderr.copy = log
	}
	b.conf = append([]string{
		"listeners=PLAINTEXT://" + process.ReserveAddress(t), // a port that the kernel gives away could be another's before a restart
		"log.dirs=" + filepath.Join(b.dir, "data"),
		"etcd.data.dir=" + filepath.Join(b.dir, "etcd"),
		"web.listen=127.0.0.1:0",
	}, properties...)
	t.Cleanup(func() {
		if b.Running() {
			b.kill()
		}
		if crash := b.stderr.crash(); crash != "" { // a test that restarts brokers would not notice it
			t.Errorf("the broker has crashed:\n%s", crash)
		}
		if t.Failed() {
			t.Logf("last lines of klamm's log:\n%s", b.stderr.tail(60))
			if kept, is := b.stderr.copy.(*os.File); is {
				_ = os.Rename(b.dir, strings.TrimSuffix(kept.Name(), ".log"))
			}
		}
	})
	return b
}

// start starts the process. A restart keeps the port of the first start.
func (b *broker) start() {
	b.t.Helper()
	if err := b.tryStart(); err != nil {
		b.t.Fatalf("klamm did not start: %v\n%s", err, b.stderr.tail(40))
	}
}

// Limits of the time of a start. A killed Kafka reads all its logs again.
const (
	klammReadyWithin = 60 * time.Second
	kafkaReadyWithin = 3 * time.Minute
)

var (
	listenersLine = regexp.MustCompile(`listeners\s+PLAINTEXT://(\S+)`)
	webLine       = regexp.MustCompile(`web\s+(http://\S+)`)
	kafkaLine     = regexp.MustCompile(`started \(kafka\.server\.KafkaServer\)`)
)

func (b *broker) command(properties string) *exec.Cmd {
	args := []string{klammBinary, "serve", properties}
	b.runsKafka.Store(b.jars != "")
	switch {
	case b.jars != "":
		args = b.kafka(properties)
	case b.space != "":
		args = append([]string{"ip", "netns", "exec", b.space}, args...)
	}
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Dir, cmd.Env = b.dir, process.Env()
	return cmd
}

func (b *broker) tryStart() error {
	if b.addr != "" {
		b.conf = append(b.conf, "listeners=PLAINTEXT://"+b.addr)
	}
	file := filepath.Join(b.dir, "server.properties")
	if err := os.WriteFile(file, []byte(strings.Join(b.conf, "\n")+"\n"), 0o644); err != nil {
		return err
	}
	b.wasDeposed.Store(false)
	b.lostRequest.Store(false)
	cmd := b.command(file)
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	stderr, err := cmd.StderrPipe()
	if err != nil {
		return err
	}
	ready, limit := make(chan struct{}), klammReadyWithin
	if b.jars != "" {
		limit = kafkaReadyWithin
	}
	b.Process, err = process.Start(cmd, func() {
		var readers sync.WaitGroup
		readers.Go(func() {
			b.stderr.read(stderr, func(line string) {
				if b.jars != "" && strings.Contains(line, "Controller moved to another broker when moving") {
					b.wasDeposed.Store(true)
				}
				if b.jars != "" && strings.Contains(line, "Session expired for /config/topics/") {
					b.lostRequest.Store(true)
				}
				if b.jars != "" && kafkaLine.MatchString(line) {
					close(ready)
				}
			})
		})
		readers.Go(func() {
			b.stdout.read(stdout, func(line string) {
				if m := listenersLine.FindStringSubmatch(line); m != nil {
					b.addr = m[1]
				}
				if m := webLine.FindStringSubmatch(line); m != nil {
					b.web = m[1]
					close(ready)
				}
			})
		})
		readers.Wait()
	})
	if err != nil {
		return err
	}
	select {
	case <-ready:
		return nil
	case <-b.Exited:
		return fmt.Errorf("exited with %v", cmd.ProcessState)
	case <-time.After(limit):
		return fmt.Errorf("not ready after %v", limit)
	}
}

func (b *broker) kill() { b.Kill() }

func (b *broker) signal(s syscall.Signal) { b.Signal(s) }

// stop requests a clean stop and returns the exit code.
func (b *broker) stop() int {
	b.t.Helper()
	if err := b.End(syscall.SIGTERM); err != nil {
		b.t.Fatalf("klamm: %v\n%s", err, b.stderr.tail(40))
	}
	return b.Cmd.ProcessState.ExitCode()
}

// klamm runs a command of the binary until it exits.
func (b *broker) klamm(args ...string) result {
	b.t.Helper()
	return command(b.t, klammBinary, args...)
}

// topics runs `klamm topics` against the broker.
func (b *broker) topics(args ...string) result {
	b.t.Helper()
	return b.klamm(append([]string{"topics", "--bootstrap-server", b.addr}, args...)...)
}

// get reads one page of the broker's web address.
func (b *broker) get(path string) (int, string) {
	b.t.Helper()
	resp, err := http.Get(b.web + path)
	if err != nil {
		b.t.Fatalf("GET %s: %v", path, err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		b.t.Fatalf("GET %s: %v", path, err)
	}
	return resp.StatusCode, string(body)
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
	ctx, cancel := context.WithTimeout(t.Context(), 120*time.Second)
	defer cancel()
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Env = process.Env()
	var out, errs bytes.Buffer
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(stdin), &out, &errs
	err := cmd.Run()
	if ctx.Err() != nil {
		t.Fatalf("%s %v did not end within 120 s\nstdout: %s\nstderr: %s", name, args, out.String(), errs.String())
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
	copy io.Writer // also gets every line; nil for none

	mu  sync.Mutex
	all []string
}

func (l *lines) read(r io.Reader, each func(string)) {
	s := bufio.NewScanner(r)
	s.Buffer(make([]byte, 1<<16), 1<<24)
	for s.Scan() {
		l.mu.Lock()
		l.all = append(l.all, s.Text())
		if l.copy != nil {
			_, _ = fmt.Fprintln(l.copy, s.Text())
		}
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

// crash returns the report of a crash, or "".
func (l *lines) crash() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return process.Crash(l.all)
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

// env returns a variable that setup.sh has printed.
func env(t *testing.T, name string) string {
	t.Helper()
	v := os.Getenv(name)
	if v == "" {
		t.Fatalf("%s is not set: run the tests by `make interop`, or eval the output of interop/setup.sh", name)
	}
	return v
}

// eventually polls a condition of another process that sends no signal. If it fails, it prints the last state.
func eventually(t *testing.T, within time.Duration, what string, cond func() (bool, string)) {
	t.Helper()
	deadline := time.NewTimer(within)
	defer deadline.Stop()
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for {
		ok, state := cond()
		if ok {
			return
		}
		select {
		case <-tick.C:
		case <-deadline.C:
			t.Fatalf("not within %v: %s; last seen: %s", within, what, state)
		}
	}
}
