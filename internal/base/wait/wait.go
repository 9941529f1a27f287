// Package wait has small mechanisms for waiting: a queue of deadlines, a signal that does not block its sender, and a
// sleep that ends with its context.
package wait

import (
	"container/heap"
	"context"
	"time"
)

// Idle is the duration of a timer without a deadline.
const Idle = time.Hour

// Sleep pauses for d and reports whether it did: false if the context ended before.
func Sleep(ctx context.Context, d time.Duration) bool { return SleepUnless(ctx, d, nil) }

// Every calls f at each interval, with the time of the tick, until ctx ends.
func Every(ctx context.Context, interval time.Duration, f func(now time.Time)) {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-tick.C:
			f(now)
		}
	}
}

// SleepUnless is like Sleep, but it also returns false when ended is closed.
func SleepUnless(ctx context.Context, d time.Duration, ended <-chan struct{}) bool {
	if d <= 0 {
		return ctx.Err() == nil
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-ended:
		return false
	case <-timer.C:
		return ctx.Err() == nil
	}
}

// Signal wakes the goroutine that receives from it. It keeps one signal while the receiver is busy. Several signals
// have the same effect as one.
type Signal chan struct{}

// NewSignal returns a signal that is not set.
func NewSignal() Signal { return make(Signal, 1) }

// Set sets the signal. It does not block.
func (s Signal) Set() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// Clear takes the signal back.
func (s Signal) Clear() {
	select {
	case <-s:
	default:
	}
}

// Wait returns when the signal is set, after d, or when the context ends.
func (s Signal) Wait(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-s:
	case <-timer.C:
	case <-ctx.Done():
	}
}

// Await is Wait without a time limit. It returns false if the context has ended.
func (s Signal) Await(ctx context.Context) bool {
	select {
	case <-s:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// Place is the place of an item in a Queue. Items embed it.
type Place struct {
	at    int64
	index int // from 1 on; 0 outside a queue
}

func (p *Place) place() *Place { return p }

// Queued reports whether the item is in a queue.
func (p *Place) Queued() bool { return p.index > 0 }

// Item is a pointer to a struct that embeds a Place.
type Item interface{ place() *Place }

// Queue orders items by deadline. An item can be in only one queue. All deadlines must come from one clock, usually
// from clock.Nanos. The zero value is an empty queue. It is not safe for concurrent use.
type Queue[T Item] struct{ items items[T] }

// Len returns the number of items.
func (q *Queue[T]) Len() int { return len(q.items) }

// Add adds an item, or sets the deadline of one that is in the queue.
func (q *Queue[T]) Add(item T, at int64) {
	p := item.place()
	p.at = at
	if p.Queued() {
		heap.Fix(&q.items, p.index-1)
		return
	}
	heap.Push(&q.items, item)
}

// Remove removes an item. It does nothing if the item is not in the queue.
func (q *Queue[T]) Remove(item T) {
	if p := item.place(); p.Queued() {
		heap.Remove(&q.items, p.index-1)
	}
}

// Next returns the earliest deadline, and false if the queue is empty.
func (q *Queue[T]) Next() (at int64, ok bool) {
	if len(q.items) == 0 {
		return 0, false
	}
	return q.items[0].place().at, true
}

// Take removes and returns the item with the earliest deadline, if that is not after now.
func (q *Queue[T]) Take(now int64) (item T, ok bool) {
	if at, some := q.Next(); !some || at > now {
		return item, false
	}
	return heap.Pop(&q.items).(T), true
}

// Keep removes the items for which keep returns false.
func (q *Queue[T]) Keep(keep func(T) bool) {
	kept := q.items[:0]
	for _, x := range q.items {
		if keep(x) {
			kept = append(kept, x)
			x.place().index = len(kept)
		} else {
			x.place().index = 0
		}
	}
	clear(q.items[len(kept):])
	q.items = kept
	heap.Init(&q.items)
}

// items is a heap ordered by deadline.
type items[T Item] []T

func (h items[T]) Len() int           { return len(h) }
func (h items[T]) Less(i, j int) bool { return h[i].place().at < h[j].place().at }
func (h items[T]) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].place().index, h[j].place().index = i+1, j+1
}

// Push implements heap.Interface.
func (h *items[T]) Push(x any) {
	item := x.(T)
	*h = append(*h, item)
	item.place().index = len(*h)
}

// Pop implements heap.Interface.
func (h *items[T]) Pop() any {
	last := len(*h) - 1
	item := (*h)[last]
	clear((*h)[last:])
	*h = (*h)[:last]
	item.place().index = 0
	return item
}
