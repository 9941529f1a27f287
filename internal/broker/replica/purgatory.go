package replica

import (
	"context"
	"hash/maphash"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"klamm/internal/base/clock"
	"klamm/internal/base/wait"
	"klamm/internal/protocol/cluster"
)

// pending is a request that waits for partitions to change.
type pending interface {
	// check checks the partition with that index in the list of keys, or all of them if index is negative. It reports
	// whether the request is complete. Calls for one request are serialised.
	check(index int) bool
	// complete sends the response. It is called once, without locks. expired is set if the request has timed out.
	complete(expired bool)
}

const purgatoryShards = 16 // a power of two

// purgatory holds requests that wait for partitions (Kafka: DelayedOperationPurgatory). Requests have no goroutine or
// timer of their own: wake checks the requests of one partition, and the timer queue ends those that time out. A
// request leaves all its watch lists when it completes, so memory is bounded by the number of waiting requests. Safe
// for concurrent use.
type purgatory struct {
	timers  *timerQueue
	seed    maphash.Seed
	shards  [purgatoryShards]purgatoryShard
	waiting atomic.Int64
	expired atomic.Int64
}

type purgatoryShard struct {
	sync.Mutex
	lists map[cluster.TopicPartition]*watch // first watch in each partition's ring
	_     [40]byte                          // puts neighbouring locks on different cache lines
}

// waiter is one waiting request.
type waiter struct {
	wait.Place // in the timer queue; guarded by its lock
	home       *purgatory
	op         pending
	deadline   int64 // by clock.Nanos
	watches    []watch
	mu         sync.Mutex  // serialises op.check
	done       atomic.Bool // set under mu, once
}

// watch is the entry of a waiter in one partition's ring. The shard's lock guards it.
type watch struct {
	waiter     *waiter
	index      int // in the waiter's list of keys
	key        cluster.TopicPartition
	prev, next *watch // nil when not in a ring
}

func newPurgatory(timers *timerQueue) *purgatory {
	p := &purgatory{timers: timers, seed: maphash.MakeSeed()}
	for i := range p.shards {
		p.shards[i].lists = map[cluster.TopicPartition]*watch{}
	}
	return p
}

func (p *purgatory) shard(tp cluster.TopicPartition) *purgatoryShard {
	h := maphash.String(p.seed, tp.Topic) + uint64(tp.Partition)
	return &p.shards[h&(purgatoryShards-1)]
}

// add makes the request wait for the partitions that key returns for 0 to n-1, until the deadline. The caller has just
// found that the request is not complete. add checks it once more after linking it to the partitions, so that it misses
// no change in between.
func (p *purgatory) add(op pending, n int, key func(int) cluster.TopicPartition, deadline time.Time) *waiter {
	w := &waiter{home: p, op: op, deadline: clock.NanosAt(deadline), watches: make([]watch, n)}
	p.waiting.Add(1) // before the check below: wake relies on it
	for i := range w.watches {
		w.watches[i] = watch{waiter: w, index: i, key: key(i)}
	}
	for i := range w.watches {
		p.link(&w.watches[i])
	}
	if w.done.Load() {
		w.unwatch() // a wake completed the request between two links and could not remove the later ones
		return w
	}
	if !w.try(-1) && !p.timers.add(w) {
		w.expire()
	}
	return w
}

// wake checks the requests that wait for the partition and completes those that are ready.
func (p *purgatory) wake(tp cluster.TopicPartition) {
	var few [8]*watch
	for _, e := range p.watches(few[:0], tp, math.MaxInt) {
		e.waiter.try(e.index)
	}
}

// watches appends the watches of the requests that wait for the partition to found, until that has the length most.
func (p *purgatory) watches(found []*watch, tp cluster.TopicPartition, most int) []*watch {
	if p.waiting.Load() == 0 {
		return found
	}
	s := p.shard(tp)
	s.Lock()
	defer s.Unlock()
	first := s.lists[tp]
	for e := first; e != nil && len(found) < most; e = e.next {
		found = append(found, e)
		if e.next == first {
			break
		}
	}
	return found
}

func (p *purgatory) link(e *watch) {
	s := p.shard(e.key)
	s.Lock()
	defer s.Unlock()
	first := s.lists[e.key]
	if first == nil {
		e.prev, e.next = e, e
		s.lists[e.key] = e
		return
	}
	e.prev, e.next = first.prev, first
	e.prev.next, first.prev = e, e
}

func (p *purgatory) unlink(e *watch) {
	s := p.shard(e.key)
	s.Lock()
	defer s.Unlock()
	switch {
	case e.next == nil:
	case e.next == e:
		delete(s.lists, e.key)
	default:
		e.prev.next, e.next.prev = e.next, e.prev
		if s.lists[e.key] == e {
			s.lists[e.key] = e.next
		}
	}
	e.prev, e.next = nil, nil
}

// try checks the request and completes it if it is ready. It reports whether the request is complete.
func (w *waiter) try(index int) bool {
	if w.claim(index) {
		w.op.complete(false)
	}
	return w.done.Load()
}

// claim checks the request and ends its wait if it is ready. If it returns true, the caller must complete the request.
func (w *waiter) claim(index int) bool {
	w.mu.Lock()
	if w.done.Load() || !w.op.check(index) {
		w.mu.Unlock()
		return false
	}
	w.done.Store(true)
	w.mu.Unlock()
	w.leave()
	return true
}

// expire ends the request because of its timeout, unless it is already complete.
func (w *waiter) expire() {
	if w.end(true) {
		w.home.expired.Add(1)
	}
}

// finish completes the request without a check, unless it is already complete.
func (w *waiter) finish() { w.end(false) }

func (w *waiter) end(expired bool) (first bool) {
	w.mu.Lock()
	first = !w.done.Swap(true)
	w.mu.Unlock()
	if first {
		w.leave()
		w.op.complete(expired)
	}
	return first
}

// expireAll ends all requests that are waiting now.
func (p *purgatory) expireAll() {
	for i := range p.shards {
		s := &p.shards[i]
		var found []*waiter
		s.Lock()
		for _, first := range s.lists {
			for e := first; ; e = e.next {
				found = append(found, e.waiter)
				if e.next == first {
					break
				}
			}
		}
		s.Unlock()
		for _, w := range found {
			w.expire()
		}
	}
}

func (w *waiter) leave() {
	w.unwatch()
	w.home.timers.remove(w)
	w.home.waiting.Add(-1)
}

func (w *waiter) unwatch() {
	for i := range w.watches {
		w.home.unlink(&w.watches[i])
	}
}

// timerQueue ends waiting requests at their deadlines. One heap serves all purgatories, and run owns it.
type timerQueue struct {
	mu struct {
		sync.Mutex
		queue  wait.Queue[*waiter]
		closed bool
		wakeAt int64 // run checks the queue by this time; 0 if it has no deadline
	}
	earlier wait.Signal // signals that the next deadline has become earlier
}

func newTimerQueue() *timerQueue { return &timerQueue{earlier: wait.NewSignal()} }

// add queues the waiter unless it is already complete. It returns false if the queue has ended; the caller must then
// expire the waiter.
func (q *timerQueue) add(w *waiter) bool {
	q.mu.Lock()
	if q.mu.closed {
		q.mu.Unlock()
		return false
	}
	// The waiter sets done before it calls remove. So either add sees done here, or remove finds the entry.
	if w.done.Load() {
		q.mu.Unlock()
		return true
	}
	q.mu.queue.Add(w, w.deadline)
	// Most requests complete early, and run keeps sleeping until their deadline. The next ones need not wake it.
	isEarlier := q.mu.wakeAt == 0 || w.deadline < q.mu.wakeAt
	q.mu.Unlock()
	if isEarlier {
		q.earlier.Set()
	}
	return true
}

func (q *timerQueue) remove(w *waiter) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.mu.queue.Remove(w)
}

// run expires waiters until the context ends. It then expires all that remain, and add refuses new ones.
func (q *timerQueue) run(ctx context.Context) {
	for {
		// The context may end after this check. One more round then expires the rest.
		isOver := ctx.Err() != nil
		due, next := q.takeDue(clock.Nanos(), isOver)
		for _, w := range due {
			w.expire()
		}
		if isOver && len(due) == 0 {
			return
		}
		q.earlier.Wait(ctx, next)
	}
}

// takeDue removes the waiters whose deadline has passed, or all of them at the end. It returns the time to sleep.
func (q *timerQueue) takeDue(now int64, end bool) (due []*waiter, next time.Duration) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.mu.closed = q.mu.closed || end
	if end {
		now = math.MaxInt64
	}
	for w, some := q.mu.queue.Take(now); some; w, some = q.mu.queue.Take(now) {
		due = append(due, w)
	}
	if at, some := q.mu.queue.Next(); some {
		q.mu.wakeAt = at
		return due, time.Duration(at - now)
	}
	q.mu.wakeAt = 0
	return due, wait.Idle
}
