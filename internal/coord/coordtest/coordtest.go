// Package coordtest contains the tests of coord.Store that every engine must pass. Each test gets a new tree. Its name
// states the tested fact.
package coordtest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"klamm/internal/coord"
)

// Engine is an engine under test.
type Engine struct {
	// Connect opens another client of the same tree. The engine's own cleanup closes it.
	Connect func() coord.Store
	// Expire makes the engine end a session as if its ttl had passed. The session must notice this by itself.
	Expire func(coord.Session)
	// Small runs the large tests at a tenth of their size. It is for engines that write to several disks of the same
	// machine or answer over the network.
	Small bool
	// LongLists makes the test of many siblings create 100,000. It is for engines that answer a list in
	// one message of limited size.
	LongLists bool
}

// SessionTTL is the ttl of the tests' sessions. It is long enough for a machine that pauses for some seconds. It is not
// longer, because an engine may notice an expired session only at its next heartbeat.
const SessionTTL = 8 * time.Second

// eventTimeout limits the time of a single event that must happen.
const eventTimeout = 60 * time.Second

// testTimeout only ends a test that hangs. The largest writes and deletes 100,000 nodes.
const testTimeout = 5 * time.Minute

// Run runs all tests, or only the given groups of them ("nodes", "multi", "batch", "watch", "session", "procedures").
// open starts an engine with an empty tree for one test.
func Run(t *testing.T, open func(t *testing.T) Engine, only ...string) {
	groups := map[string]map[string]func(*testing.T, *fixture){
		"nodes": nodeTests, "multi": multiTests, "batch": batchTests, "watch": watchTests,
		"session": sessionTests, "procedures": procedureTests,
	}
	for group := range groups {
		if len(only) > 0 && !slices.Contains(only, group) {
			delete(groups, group)
		}
	}
	for group, tests := range groups {
		for name, test := range tests {
			t.Run(group+"/"+name, func(t *testing.T) {
				e := open(t)
				ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
				defer cancel()
				test(t, &fixture{T: t, Engine: e, ctx: ctx, s: e.Connect()})
			})
		}
	}
}

// fixture holds the engine, the first client and the deadline of a test. Its methods fail the test on unexpected
// errors.
type fixture struct {
	*testing.T
	Engine
	ctx context.Context
	s   coord.Store
}

// size returns the size of a large test for this engine.
func (f *fixture) size(full int) int {
	if f.Small {
		return full / 10
	}
	return full
}

func (f *fixture) create(paths ...string) {
	f.Helper()
	for _, p := range paths {
		f.multi(coord.Create(p, []byte(p)))
	}
}

func (f *fixture) multi(ops ...coord.Op) []coord.OpResult {
	f.Helper()
	results, err := f.s.Multi(f.ctx, ops...)
	if err != nil {
		f.Fatalf("multi %v: %v", describe(ops), err)
	}
	if len(results) != len(ops) {
		f.Fatalf("multi of %d operations gave %d results", len(ops), len(results))
	}
	return results
}

// multiFails runs a Multi. The operation at index must fail with want, and all others with ErrAborted.
func (f *fixture) multiFails(index int, want error, ops ...coord.Op) {
	f.Helper()
	results, err := f.s.Multi(f.ctx, ops...)
	if !errors.Is(err, want) {
		f.Errorf("multi %v: got error %v, want %v", describe(ops), err, want)
		return
	}
	if len(results) != len(ops) {
		f.Errorf("multi of %d operations gave %d results", len(ops), len(results))
		return
	}
	for i, r := range results {
		if i == index && !errors.Is(r.Err, want) {
			f.Errorf("multi %v: operation %d got %v, want %v", describe(ops), i, r.Err, want)
		}
		if i != index && !errors.Is(r.Err, coord.ErrAborted) {
			f.Errorf("multi %v: operation %d got %v, want it aborted", describe(ops), i, r.Err)
		}
	}
}

func (f *fixture) batch(guard *coord.Guard, ops ...coord.Op) []coord.OpResult {
	f.Helper()
	results, err := f.s.Batch(f.ctx, guard, ops)
	if err != nil {
		f.Fatalf("batch: %v", err)
	}
	if len(results) != len(ops) {
		f.Fatalf("batch of %d operations gave %d results", len(ops), len(results))
	}
	return results
}

func (f *fixture) get(path string) coord.Node {
	f.Helper()
	n, err := f.s.Get(f.ctx, path)
	if err != nil {
		f.Fatalf("get %s: %v", path, err)
	}
	return n
}

func (f *fixture) wantData(path, want string) {
	f.Helper()
	if got := string(f.get(path).Data); got != want {
		f.Errorf("%s holds %q, want %q", path, got, want)
	}
}

func (f *fixture) wantAbsent(paths ...string) {
	f.Helper()
	for _, p := range paths {
		if n, err := f.s.Get(f.ctx, p); !errors.Is(err, coord.ErrNoNode) {
			f.Errorf("%s is there (%q, %v), want it absent", p, n.Data, err)
		}
	}
}

func (f *fixture) wantChildren(path string, want ...string) {
	f.Helper()
	got, err := f.s.Children(f.ctx, path)
	if err != nil || fmt.Sprint(got) != fmt.Sprint(want) {
		f.Errorf("children of %s are %v, %v; want %v", path, got, err, want)
	}
}

func (f *fixture) wantErrors(results []coord.OpResult, want ...error) {
	f.Helper()
	for i, r := range results {
		if !errors.Is(r.Err, want[i]) {
			f.Errorf("operation %d (%s): got %v, want %v", i, r.Path, r.Err, want[i])
		}
	}
}

func (f *fixture) session() coord.Session {
	f.Helper()
	return f.sessionOf(f.s)
}

func (f *fixture) sessionOf(s coord.Store) coord.Session {
	f.Helper()
	sess, err := s.OpenSession(f.ctx, SessionTTL)
	if err != nil {
		f.Fatalf("open session: %v", err)
	}
	return sess
}

// next returns the events of one watched change.
func (f *fixture) next(w coord.Watcher) []coord.WatchEvent {
	f.Helper()
	events, err := w.Next(f.ctx)
	if err != nil {
		f.Fatalf("next watch event: %v", err)
	}
	return events
}

// waitFor waits until the condition is true. It checks the condition after each event of the watcher.
func (f *fixture) waitFor(w coord.Watcher, what string, holds func() bool) {
	f.Helper()
	for !holds() {
		if _, err := w.Next(f.ctx); err != nil {
			f.Fatalf("%s: %v", what, err)
		}
	}
}

func (f *fixture) waitDone(s coord.Session) {
	f.Helper()
	select {
	case <-s.Done():
	case <-f.ctx.Done():
		f.Fatal("the session is not done")
	}
}

func describe(ops []coord.Op) []string {
	out := make([]string, len(ops))
	for i, op := range ops {
		out[i] = op.Kind.String() + " " + op.Path
	}
	return out
}
