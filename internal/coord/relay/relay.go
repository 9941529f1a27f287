// Package relay is a metadata store in front of an engine that can be replaced while a broker runs.
//
// Every write is conditional on a fence, the data version of one node. Whoever writes that node ends the writes of all
// brokers at one point of the engine's own order, also those of a broker that was frozen and wakes up. No clock takes
// part. A Batch or DeleteTree with a guard of its own is passed on as it is, so the same transaction must also write
// the node of that guard.
//
// While the relay is held, all calls wait. After a switch they continue at the new engine, and all watches report an
// event. numbers.go describes what becomes of versions and change ids.
//
// Locks: Relay.mu, then View.mu, then watcher.mu. None is held during IO.
package relay

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"klamm/internal/coord"
)

// Fence reads the condition for the writes to an engine. guard is nil if there is none yet. open is false if the engine
// must not be written now.
type Fence func(context.Context, coord.Store) (guard *coord.Guard, open bool, err error)

const (
	// waitMax is the time after which a call that waits returns ErrWaits.
	waitMax = 10 * time.Second
	// fencePause is the pause before a closed fence is read again.
	fencePause = 100 * time.Millisecond
)

// Errors of calls that were not passed on. Both are a coord.ErrUnavailable.
var (
	ErrWaits    = fmt.Errorf("%w: the cluster is migrating to another store", coord.ErrUnavailable)
	ErrSwitched = fmt.Errorf("%w: the cluster has moved to another store", coord.ErrUnavailable)
)

// engine is one engine, from one switch to the next.
type engine struct {
	coord.Store
	numbers
	fence Fence
	guard atomic.Pointer[coord.Guard] // nil until it was read
}

// state is immutable. changed is closed when it is replaced.
type state struct {
	engine  *engine
	held    bool
	failed  error
	changed chan struct{}
}

// Relay is a coord.Store that always uses the present engine. It is safe for concurrent use.
type Relay struct {
	*View
	mu    sync.Mutex // held while state is replaced
	state atomic.Pointer[state]

	sessions sessions
}

// New returns a relay in front of an engine. The caller closes the engines.
func New(s coord.Store, fence Fence) *Relay {
	r := &Relay{}
	r.state.Store(&state{engine: &engine{Store: s, fence: fence}, changed: make(chan struct{})})
	r.View = r.newView(false)
	return r
}

func (r *Relay) change(edit func(*state)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	old := r.state.Load()
	next := *old
	next.changed = make(chan struct{})
	edit(&next)
	r.state.Store(&next)
	close(old.changed)
}

// Hold makes all later calls wait.
func (r *Relay) Hold() { r.change(func(s *state) { s.held = true }) }

// Release lets the calls continue at the same engine.
func (r *Relay) Release() {
	r.change(func(s *state) {
		s.held = false
		s.engine.guard.Store(nil) // saves the next write a refusal
	})
}

// Fail makes all calls return an error.
func (r *Relay) Fail(err error) { r.change(func(s *state) { s.failed = err }) }

// Close implements coord.Store. It closes no engine.
func (r *Relay) Close() error {
	r.Fail(coord.ErrClosed)
	return r.View.Close()
}

// Switch lets the calls continue at another engine. It may be the same connection, if the state has been elsewhere in
// the meantime. Sessions stay with their engine, so the caller ends those that it knows first.
func (r *Relay) Switch(to coord.Store, fence Fence) {
	r.Hold()
	next := &engine{Store: to, fence: fence}
	next.follow(&r.state.Load().engine.numbers)
	r.View.bind(next)
	r.change(func(s *state) { s.engine, s.held = next, false })
}

// Pin returns a store that stays with the present engine: after a switch its calls return ErrSwitched until Follow is
// called. It is for callers that compare the change ids of one call with those of another.
func (r *Relay) Pin() *View { return r.newView(true) }

// await waits until the relay is not held, or until the deadline, which it sets if it is zero.
func (r *Relay) await(ctx context.Context, deadline *time.Time) (*state, error) {
	for {
		s := r.state.Load()
		if s.failed != nil || !s.held {
			return s, s.failed
		}
		if err := s.pause(ctx, waitMax, deadline); err != nil {
			return nil, err
		}
	}
}

// pause waits for the next state, for at most d.
func (s *state) pause(ctx context.Context, d time.Duration, deadline *time.Time) error {
	if deadline.IsZero() {
		*deadline = time.Now().Add(waitMax)
	}
	left := time.Until(*deadline)
	if left <= 0 {
		return ErrWaits
	}
	timer := time.NewTimer(min(d, left))
	defer timer.Stop()
	select {
	case <-s.changed:
	case <-timer.C:
	case <-ctx.Done():
		return fmt.Errorf("%w: %w", ErrWaits, ctx.Err())
	}
	return nil
}
