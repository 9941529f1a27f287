package shard

import (
	"time"

	"klamm/internal/base/wait"
)

// Timers holds the running timers of a machine. Timers are never stopped. Instead, each time their number has doubled,
// those that are not needed any more are removed, because clients choose the duration. The shard's goroutine owns it.
type Timers[T comparable] struct {
	needs   func(T) bool
	byName  map[T]*timer[T]
	queue   wait.Queue[*timer[T]]
	sweepAt int // number of timers above which the next sweep runs
}

// TimersKept is the number of timers below which none is removed.
const TimersKept = 1024

// timer is one running timer.
type timer[T comparable] struct {
	wait.Place
	name T
}

// NewTimers returns an empty set of timers. needs reports whether a timer is still needed.
func NewTimers[T comparable](needs func(T) bool) *Timers[T] {
	return &Timers[T]{needs: needs, byName: map[T]*timer[T]{}, sweepAt: TimersKept}
}

// Len returns the number of running timers.
func (t *Timers[T]) Len() int { return t.queue.Len() }

// Start starts a timer that fires at a time of Shard.NowMs, or moves the timer with that name.
func (t *Timers[T]) Start(name T, atMs int64) {
	e := t.byName[name]
	if e == nil {
		e = &timer[T]{name: name}
		t.byName[name] = e
	}
	t.queue.Add(e, atMs)
	if t.queue.Len() > t.sweepAt {
		t.sweep()
	}
}

// sweep removes the timers that are not needed.
func (t *Timers[T]) sweep() {
	t.queue.Keep(func(e *timer[T]) bool {
		needed := t.needs(e.name)
		if !needed {
			delete(t.byName, e.name)
		}
		return needed
	})
	t.sweepAt = max(TimersKept, 2*t.queue.Len())
}

// Run calls fire for each timer that is due, including those that fire starts. It returns the time until the next one.
func (t *Timers[T]) Run(nowMs func() int64, fire func(T)) time.Duration {
	for e, due := t.queue.Take(nowMs()); due; e, due = t.queue.Take(nowMs()) {
		delete(t.byName, e.name)
		fire(e.name)
	}
	at, some := t.queue.Next()
	if !some {
		return wait.Idle
	}
	return time.Duration(at-nowMs()) * time.Millisecond
}
