package metadata

import (
	"context"
	"math"
	"sync"
	"time"

	"klamm/internal/base/clock"
	"klamm/internal/base/wait"
)

// waiter is a waiting operation. The Run loop owns it as soon as it has left the inbox.
type waiter struct {
	wait.Place
	topics   []string
	cond     func(*Image) bool
	deadline int64 // by clock.Nanos
	done     func(ok bool)
}

// waiters is the table of waiting operations. Its callers limit its size: it has one entry for each pending request.
type waiters struct {
	wake wait.Signal
	mu   struct {
		sync.Mutex
		inbox   []*waiter
		touched []string // topics of updates that the loop has not handled yet; only kept while there are waiters
		updated bool     // there was an update, possibly without topics
		open    int      // number of waiters that are not completed, including the inbox
		stopped bool
	}

	// Owned by the Run loop.
	deadlines wait.Queue[*waiter]
	byTopic   map[string]map[*waiter]struct{}
	onAny     map[*waiter]struct{} // waiters without topics, which are checked after every update
}

func (w *waiters) init() {
	w.wake = wait.NewSignal()
	w.byTopic = map[string]map[*waiter]struct{}{}
	w.onAny = map[*waiter]struct{}{}
}

// Await calls done(true) when cond returns true for the current image, or done(false) at the deadline or when Run ends.
// It evaluates cond immediately, and then after every update of one of the topics. Without topics it does so after
// every update.
//
// done is called exactly once, on the goroutine of Run. Neither function may block. After the end of Run, Await calls
// done immediately with the current result of cond. Waiters that were added before Run are handled when it starts.
// Waiters use no goroutines or timers of their own.
func (c *Cache) Await(topics []string, deadline time.Time, cond func(*Image) bool, done func(ok bool)) {
	w := &waiter{topics: topics, cond: cond, deadline: clock.NanosAt(deadline), done: done}
	c.waiters.mu.Lock()
	stopped := c.waiters.mu.stopped
	if !stopped {
		c.waiters.mu.inbox = append(c.waiters.mu.inbox, w)
		c.waiters.mu.open++
	}
	c.waiters.mu.Unlock()
	if stopped {
		done(cond(c.Image()))
		return
	}
	c.waiters.wake.Set()
}

// LookAgain evaluates the conditions of the topic's waiters again. Call it if a condition depends on more than the
// image, and that has changed. It does not block.
func (c *Cache) LookAgain(topic string) { c.waiters.touched([]string{topic}) }

func (w *waiters) touched(topics []string) {
	w.mu.Lock()
	waiting := w.mu.open > 0
	if waiting {
		w.mu.touched = append(w.mu.touched, topics...)
		w.mu.updated = true
	}
	w.mu.Unlock()
	if waiting {
		w.wake.Set()
	}
}

// Run completes waiters until the context ends. The remaining ones then get false. Run must be called once.
func (c *Cache) Run(ctx context.Context) error {
	w := &c.waiters
	for ctx.Err() == nil {
		c.step(clock.Nanos())
		w.wake.Wait(ctx, w.untilNext())
	}
	w.stop()
	return nil
}

// step adds new waiters, handles updates, and completes waiters whose result is known.
func (c *Cache) step(now int64) {
	w := &c.waiters
	w.mu.Lock()
	inbox, touched, updated := w.mu.inbox, w.mu.touched, w.mu.updated
	w.mu.inbox, w.mu.touched, w.mu.updated = nil, nil, false
	w.mu.Unlock()
	// An update stores its image before it reports its topics. The image is loaded after the topics were taken, so it
	// contains all these updates.
	image := c.Image()
	for _, n := range inbox {
		w.add(n)
		w.check(n, image)
	}
	for _, t := range touched {
		for n := range w.byTopic[t] {
			w.check(n, image)
		}
	}
	if updated {
		for n := range w.onAny {
			w.check(n, image)
		}
	}
	for n, due := w.deadlines.Take(now); due; n, due = w.deadlines.Take(now) {
		w.complete(n, false)
	}
}

func (w *waiters) check(n *waiter, image *Image) {
	if n.cond(image) {
		w.complete(n, true)
	}
}

// complete removes the waiter from the table before it calls done, so that done may add another one.
func (w *waiters) complete(n *waiter, ok bool) {
	w.remove(n)
	w.mu.Lock()
	w.mu.open--
	w.mu.Unlock()
	n.done(ok)
}

func (w *waiters) add(n *waiter) {
	w.deadlines.Add(n, n.deadline)
	if len(n.topics) == 0 {
		w.onAny[n] = struct{}{}
	}
	for _, t := range n.topics {
		if w.byTopic[t] == nil {
			w.byTopic[t] = map[*waiter]struct{}{}
		}
		w.byTopic[t][n] = struct{}{}
	}
}

func (w *waiters) remove(n *waiter) {
	w.deadlines.Remove(n)
	delete(w.onAny, n)
	for _, t := range n.topics {
		delete(w.byTopic[t], n)
		if len(w.byTopic[t]) == 0 {
			delete(w.byTopic, t)
		}
	}
}

func (w *waiters) untilNext() time.Duration {
	at, some := w.deadlines.Next()
	if !some {
		return wait.Idle
	}
	return time.Duration(at - clock.Nanos())
}

func (w *waiters) stop() {
	w.mu.Lock()
	left := w.mu.inbox
	w.mu.inbox, w.mu.touched, w.mu.open, w.mu.stopped = nil, nil, 0, true
	w.mu.Unlock()
	for n, some := w.deadlines.Take(math.MaxInt64); some; n, some = w.deadlines.Take(math.MaxInt64) {
		left = append(left, n)
	}
	clear(w.byTopic)
	clear(w.onAny)
	for _, n := range left {
		n.done(false)
	}
}
