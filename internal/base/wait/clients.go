package wait

import (
	"context"
	"slices"
	"sync"
)

// Clients is a queue with items of several clients. Clients take turns, so one with many items does not delay the items
// of others. The zero value is an empty queue. It is not safe for concurrent use.
type Clients[T any] struct {
	byName map[string]*clientItems[T]
	next   []*clientItems[T] // clients with items, in the order of their turns
}

// clientItems holds the items of one client, the oldest first.
type clientItems[T any] struct {
	name  string
	items []T
}

// Add adds an item of a client.
func (q *Clients[T]) Add(client string, item T) {
	c := q.byName[client]
	if c == nil {
		c = &clientItems[T]{name: client}
		if q.byName == nil {
			q.byName = map[string]*clientItems[T]{}
		}
		q.byName[client] = c
		q.next = append(q.next, c)
	}
	c.items = append(c.items, item)
}

// Take removes and returns the oldest item of the next client for which may returns true. ok is false if there is none.
// A nil may accepts all clients.
func (q *Clients[T]) Take(may func(client string) bool) (client string, item T, ok bool) {
	at := 0
	if may != nil {
		at = slices.IndexFunc(q.next, func(c *clientItems[T]) bool { return may(c.name) })
	}
	if at < 0 || at >= len(q.next) {
		return "", item, false
	}
	c := q.next[at]
	if at == 0 {
		q.next = q.next[1:]
	} else {
		q.next = slices.Delete(q.next, at, at+1)
	}
	item = c.items[0]
	clear(c.items[:1])
	if c.items = c.items[1:]; len(c.items) == 0 {
		delete(q.byName, c.name)
	} else {
		q.next = append(q.next, c)
	}
	return c.name, item, true
}

// Len returns the number of items of a client.
func (q *Clients[T]) Len(client string) int {
	if c := q.byName[client]; c != nil {
		return len(c.items)
	}
	return 0
}

// Empty reports whether the queue has no items.
func (q *Clients[T]) Empty() bool { return len(q.next) == 0 }

// Turns limits the number of activities at the same time. Clients take turns, regardless of the number of their
// activities. It is safe for concurrent use.
type Turns struct {
	mu      sync.Mutex
	free    int
	waiting Clients[*turn]
	present int // number of waiting turns that were not given up
}

type turn struct {
	granted chan struct{}
	givenUp bool
}

// NewTurns returns turns for n activities at the same time.
func NewTurns(n int) *Turns { return &Turns{free: n} }

// Take waits for a turn of a client. It returns false if ctx ends first. Otherwise the caller must call Give later.
func (t *Turns) Take(ctx context.Context, client string) bool {
	t.mu.Lock()
	if t.free > 0 {
		t.free--
		t.mu.Unlock()
		return true
	}
	w := &turn{granted: make(chan struct{})}
	t.waiting.Add(client, w)
	t.present++
	t.mu.Unlock()
	select {
	case <-w.granted:
		return true
	case <-ctx.Done():
		t.giveUp(w)
		return false
	}
}

// giveUp ends a wait. If the turn has just been granted, giveUp passes it on.
func (t *Turns) giveUp(w *turn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	select {
	case <-w.granted:
		t.giveLocked()
	default:
		w.givenUp = true
		t.present--
	}
}

// Give ends a turn and passes it to the next client.
func (t *Turns) Give() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.giveLocked()
}

func (t *Turns) giveLocked() {
	for {
		_, w, ok := t.waiting.Take(nil)
		if !ok {
			t.free++
			return
		}
		if !w.givenUp {
			t.present--
			close(w.granted)
			return
		}
	}
}

// Wanted reports whether a client waits for a turn.
func (t *Turns) Wanted() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.present > 0
}
