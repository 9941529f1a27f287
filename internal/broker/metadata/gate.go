package metadata

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// Gate blocks clients' requests while the cache may be out of date: after a start, after the broker has lost its
// registration, and after the process was paused. Otherwise clients would be told that a topic does not exist although
// the controller has only not announced it yet.
//
// A new Gate is closed. It is safe for concurrent use.
type Gate struct {
	start time.Time    // beat counts from here, by the monotonic clock
	open  atomic.Bool  // a copy of mu.state == gateOpen
	beat  atomic.Int64 // last sign of life of Run; 0 while it is not running

	mu struct {
		sync.Mutex
		state   gateState
		opened  bool          // whether the gate was ever open
		changes int           // number of changes, so that the end of a doubt does not overwrite a later change
		changed chan struct{} // closed with every change
	}
}

type gateState uint8

const (
	gateClosed   gateState = iota
	gateDoubtful           // closed for a limited time
	gateOpen
	gateEnded
)

const (
	gateBeat = 100 * time.Millisecond
	// standstill is the shortest pause between two beats that means that the process was paused.
	standstill = time.Second
)

// NewGate returns a closed gate.
func NewGate() *Gate {
	g := &Gate{start: time.Now()}
	g.mu.changed = make(chan struct{})
	return g
}

func (g *Gate) set(state gateState) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.setLocked(state)
}

func (g *Gate) setLocked(state gateState) {
	if g.mu.state == gateEnded {
		return
	}
	g.mu.changes++
	g.mu.state = state
	g.mu.opened = g.mu.opened || state == gateOpen
	g.open.Store(state == gateOpen)
	close(g.mu.changed)
	g.mu.changed = make(chan struct{})
}

// Open lets requests pass. The controller has sent this broker all metadata.
func (g *Gate) Open() { g.set(gateOpen) }

// Close blocks requests until Open. The broker has registered, and the controller has not sent it metadata since.
func (g *Gate) Close() { g.set(gateClosed) }

// End rejects all requests from now on, including waiting ones. The broker is stopping.
func (g *Gate) End() { g.set(gateEnded) }

// Doubt closes the gate, for at most the given time, because the registration was lost. If the broker cannot register
// again by then, the metadata store is probably down for all brokers, and this one serves clients again. A gate
// that was never open stays closed.
func (g *Gate) Doubt(limit time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.mu.opened || g.mu.state == gateEnded {
		return
	}
	g.setLocked(gateDoubtful)
	doubt := g.mu.changes
	time.AfterFunc(limit, func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		if g.mu.changes == doubt {
			g.setLocked(gateOpen)
		}
	})
}

// IsOpen reports whether a request that is read now may pass.
func (g *Gate) IsOpen(now time.Time) bool { return g.open.Load() && !g.stoodStill(now) }

func (g *Gate) stoodStill(now time.Time) bool {
	beat := g.beat.Load()
	return beat != 0 && now.Sub(g.start)-time.Duration(beat) > standstill
}

// Wait returns true when the gate is open. It returns false if the gate or ctx ends, or after limit.
func (g *Gate) Wait(ctx context.Context, limit time.Duration) bool {
	timer := time.NewTimer(limit)
	defer timer.Stop()
	for {
		g.mu.Lock()
		state, changed := g.mu.state, g.mu.changed
		g.mu.Unlock()
		switch {
		case state == gateEnded:
			return false
		case state == gateOpen && !g.stoodStill(time.Now()):
			return true
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return false
		case <-timer.C:
			return false
		}
	}
}

// Run detects pauses of the process until ctx ends. After a pause it closes the gate for a moment. If the session with
// the metadata store did not survive the pause, it ends in that time.
func (g *Gate) Run(ctx context.Context) error {
	tick := time.NewTicker(gateBeat)
	defer tick.Stop()
	defer g.beat.Store(0)
	for {
		if g.stoodStill(time.Now()) {
			g.Doubt(2 * gateBeat)
		}
		g.beat.Store(int64(max(1, time.Since(g.start))))
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
	}
}
