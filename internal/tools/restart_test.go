package tools_test

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"klamm/internal/base/shell"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testport"
	"klamm/internal/tools/cli"
	"klamm/internal/tools/ops"
)

// restartSite has brokers that keep their addresses, and a command with which a shell asks the test to restart one.
type restartSite struct {
	*testbroker.Cluster
	addresses map[int32]string
	run       string
	calls     chan int32
	answers   *os.File
	called    []int32
	interrupt context.CancelFunc
}

func newRestartSite(t *testing.T, ids ...int32) *restartSite {
	s := &restartSite{Cluster: testbroker.NewCluster(t), addresses: map[int32]string{}, calls: make(chan int32)}
	for _, id := range ids {
		s.addresses[id] = testport.Address(t)
		s.start(id)
	}
	pipe := func(name string) *os.File {
		path := filepath.Join(s.Dir, name)
		s.Check(syscall.Mkfifo(path, 0o600))
		f, err := os.OpenFile(path, os.O_RDWR, 0)
		s.Check(err)
		t.Cleanup(func() { f.Close() })
		return f
	}
	calls := pipe("calls")
	s.answers = pipe("answers")
	s.run = fmt.Sprintf("echo on {host}; echo {id} >%s; read code <%s; exit $code", shell.Word(calls.Name()), shell.Word(s.answers.Name()))
	go func() {
		for id := int32(0); ; s.calls <- id {
			if _, err := fmt.Fscanln(calls, &id); err != nil {
				return
			}
		}
	}()
	return s
}

func (s *restartSite) start(id int32) {
	s.Settings = map[string]string{"listeners": "PLAINTEXT://" + s.addresses[id], "controlled.shutdown.enable": "true"}
	s.Start(id)
}

// restart is a command that works. It returns its exit code.
func (s *restartSite) restart(id int32) int {
	if s.Brokers[id] != nil {
		s.Stop(id)
	}
	s.start(id)
	return 0
}

// klamm runs a command line, and does the work of its --run.
func (s *restartSite) klamm(args []string, code int, command func(id int32) int) (stdout, stderr string) {
	s.Helper()
	var out, errs testbroker.Buffer
	env := cli.Env{Stdin: strings.NewReader(""), Stdout: &out, Stderr: &errs, Now: time.Now, Getenv: func(string) string { return "" }}
	ctx, cancel := context.WithCancel(s.Context())
	defer cancel()
	s.called, s.interrupt = nil, cancel
	ended := make(chan int, 1)
	go func() { ended <- cli.Main(ctx, args, env, "test") }()
	for {
		select {
		case id := <-s.calls:
			s.called = append(s.called, id)
			if code := command(id); ctx.Err() == nil {
				fmt.Fprintln(s.answers, code)
			}
		case got := <-ended:
			if got != code {
				s.Fatalf("%q: exit code %d, want %d\n%s%s", args, got, code, &out, &errs)
			}
			return out.String(), errs.String()
		}
	}
}

func (s *restartSite) line(more ...string) []string {
	return append([]string{"cluster", "restart", "--run", s.run, "-b", s.addresses[1]}, more...)
}

func (s *restartSite) wantCalls(ids ...int32) {
	s.Helper()
	if !slices.Equal(s.called, ids) {
		s.Fatalf("the command has run for %v, want %v", s.called, ids)
	}
}

// continuation returns the command that an error offers, after some texts.
func (s *restartSite) continuation(stderr string, texts ...string) []string {
	s.Helper()
	_, next, found := strings.Cut(stderr, "To continue: klamm ")
	if !found || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(stderr, text) }) {
		s.Fatalf("want %q and a command in:\n%s", texts, stderr)
	}
	return shell.Words(strings.TrimSpace(next))
}

// Broker 1 is the controller, and the only address that the command gets.
func TestARollingRestart(t *testing.T) {
	s := newRestartSite(t, 1, 2, 3)
	s.Create("orders", []int32{1, 2, 3}, []int32{2, 3, 1})
	if out, _ := s.klamm(s.line("--dry-run"), 0, nil); !strings.Contains(out, "broker 1, the controller: echo on 127.0.0.1; echo 1 ") {
		t.Errorf("the preview is:\n%s", out)
	}
	s.klamm(s.line(), 2, nil) // without a confirmation
	_, errs := s.klamm(s.line("--yes", "--check", "test {id} != 1"), 1, nil)
	s.continuation(errs, "the check of broker 1 failed", "Restarted: 0 of 3.", "--check 'test {id} != 1'")

	out, errs := s.klamm(s.line("--yes", "-o", "json"), 0, func(id int32) int {
		parts, err := s.Brokers[id].Ops(t).Partitions(t.Context(), "orders")
		if err != nil || slices.ContainsFunc(parts, func(p ops.PartitionState) bool { return len(p.InSync) < 3 }) {
			t.Errorf("broker %d restarts while the partitions are %+v: %v", id, parts, err)
		}
		return s.restart(id)
	})
	s.wantCalls(2, 3, 1)
	var done ops.Restart
	if err := json.Unmarshal([]byte(out), &done); err != nil || len(done.Brokers) != 3 || len(done.Left()) > 0 {
		t.Errorf("%v in:\n%s", err, out)
	}
	if strings.Count(errs, "\non 127.0.0.1\n") != 3 || strings.Count(errs, "has restarted with klamm test") != 3 {
		t.Errorf("the progress is:\n%s", errs)
	}
	s.WantEnds("orders", 3, 3)
}

func TestARollingRestartContinuesAfterEachFailure(t *testing.T) {
	s := newRestartSite(t, 1, 2, 3)
	s.Create("orders", []int32{1, 2, 3})
	_, errs := s.klamm(s.line("--yes", "--timeout", "5s"), 1, func(int32) int { return 0 })
	s.wantCalls(2)
	s.continuation(errs, "broker 2 has not restarted within 5s", "Restarted: 0 of 3.", "--timeout 5s")

	_, errs = s.klamm(s.line("--yes"), 1, func(int32) int { return s.restart(3) })
	s.wantCalls(2)
	next := s.continuation(errs, "broker 3 restarted during the command for broker 2")

	_, errs = s.klamm(next, 1, func(id int32) int {
		if id == 2 {
			return s.restart(id)
		}
		s.interrupt()
		return 0
	})
	s.wantCalls(2, 3)
	next = s.continuation(errs, "was interrupted", "Restarted: 1 of 3.")

	_, errs = s.klamm(next, 1, func(id int32) int {
		if id == 3 {
			return s.restart(id)
		}
		s.Stop(id)
		return 7
	})
	s.wantCalls(3, 1)
	next = s.continuation(errs, "the command for broker 1 failed: exit status 7", "Broker 1 may be down.")

	if _, errs = s.klamm(s.line("--yes", "-b", s.addresses[2]), 1, nil); !strings.Contains(errs, "broker 1 is down") {
		t.Errorf("a restart of all brokers: %s", errs)
	}
	s.klamm(next, 0, s.restart)
	s.wantCalls(1)
	s.WantEnds("orders", 3)
}

func TestASingleBrokerOnlyRestartsWithAnOutage(t *testing.T) {
	s := newRestartSite(t, 1)
	s.Create("orders", []int32{1})
	if _, errs := s.klamm(s.line("--yes"), 1, nil); !strings.Contains(errs, "orders-0") || !strings.Contains(errs, "--accept-unavoidable") {
		t.Errorf("got %s", errs)
	}
	out, _ := s.klamm(s.line("--yes", "--accept-unavoidable", "-o", "name"), 0, s.restart)
	if id, _ := strconv.Atoi(strings.TrimSpace(out)); id != 1 {
		t.Errorf("the restarted brokers are %q", out)
	}
}
