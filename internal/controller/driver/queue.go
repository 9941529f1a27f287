package driver

import (
	"context"
	"sync"
	"time"

	"klamm/internal/base/wait"
	"klamm/internal/controller"
)

// item is one entry of the event queue.
type item struct {
	event controller.Event
	// query runs on the owner goroutine instead of an event.
	query    func()
	enqueued time.Time
	// processed is closed when the owner has handled the item or it was dropped; nil if no caller waits.
	processed chan struct{}
	counted   bool // uses one of the queue's places
}

func (it *item) finish() {
	if it.processed != nil {
		close(it.processed)
	}
}

// eventQueue is the controller's FIFO queue (Kafka: ControllerEventManager). It holds at most max events from outside.
// When it is full, watches and broker replies wait: the watcher coalesces changes meanwhile, and the sender sends no
// further request. Requests are refused at once. Events of the driver itself (timers, expiry, queries) are few and
// always fit.
//
// A change event that equals a waiting one is dropped, because the handler of the waiting one reads the present state.
//
// It is safe for concurrent use. Only the owner goroutine may call pop.
type eventQueue struct {
	places chan struct{} // one element per counted item
	ready  wait.Signal   // capacity 1, because a set signal already makes the owner read the queue
	mu     struct {
		sync.Mutex
		items   []*item
		waiting map[controller.Event]struct{} // watch events among items
		closed  bool
	}
}

func newEventQueue(size int) *eventQueue {
	q := &eventQueue{places: make(chan struct{}, size), ready: wait.NewSignal()}
	q.mu.waiting = map[controller.Event]struct{}{}
	return q
}

// put appends an event and waits while the queue is full. It returns false if the context has ended or the queue is
// closed.
func (q *eventQueue) put(ctx context.Context, ev controller.Event) bool {
	select {
	case q.places <- struct{}{}:
	case <-ctx.Done():
		return false
	}
	return q.append(&item{event: ev, enqueued: time.Now(), counted: true})
}

// offer appends an event unless the queue is full or closed.
func (q *eventQueue) offer(ev controller.Event) bool {
	select {
	case q.places <- struct{}{}:
	default:
		return false
	}
	return q.append(&item{event: ev, enqueued: time.Now(), counted: true})
}

// putOwn appends an event or query of the driver itself, even if the queue is full.
func (q *eventQueue) putOwn(it *item) bool {
	it.enqueued = time.Now()
	return q.append(it)
}

func (q *eventQueue) append(it *item) bool {
	q.mu.Lock()
	_, doubled := q.mu.waiting[coalescingKey(it.event)]
	ok := !q.mu.closed
	if ok && !doubled {
		q.addLocked(it)
	}
	q.mu.Unlock()
	if !ok || doubled {
		q.release(it)
		return ok
	}
	q.ready.Set()
	return true
}

// coalescingKey returns the event if it coalesces, or else nil, because other events may have slices and cannot be map
// keys.
func coalescingKey(ev controller.Event) controller.Event {
	if ev != nil && controller.IsChange(ev) {
		return ev
	}
	return nil
}

func (q *eventQueue) addLocked(it *item) {
	q.mu.items = append(q.mu.items, it)
	if ev := coalescingKey(it.event); ev != nil {
		q.mu.waiting[ev] = struct{}{}
	}
}

// clearAndPut drops all waiting items and appends one. It returns the dropped ones, whose requests the caller must
// answer.
func (q *eventQueue) clearAndPut(it *item) (dropped []*item) {
	it.enqueued = time.Now()
	q.mu.Lock()
	dropped = q.mu.items
	q.mu.items = nil
	clear(q.mu.waiting)
	if q.mu.closed {
		dropped = append(dropped, it)
	} else {
		q.addLocked(it)
	}
	q.mu.Unlock()
	for _, d := range dropped {
		q.release(d)
	}
	q.ready.Set()
	return dropped
}

// pop removes and returns the oldest item, or returns false if there is none.
func (q *eventQueue) pop() (*item, bool) {
	q.mu.Lock()
	if len(q.mu.items) == 0 {
		q.mu.Unlock()
		return nil, false
	}
	it := q.mu.items[0]
	q.mu.items[0] = nil
	q.mu.items = q.mu.items[1:]
	if ev := coalescingKey(it.event); ev != nil {
		delete(q.mu.waiting, ev)
	}
	q.mu.Unlock()
	q.release(it)
	return it, true
}

// close closes the queue and returns its items. Later events are refused.
func (q *eventQueue) close() (dropped []*item) {
	q.mu.Lock()
	dropped = q.mu.items
	q.mu.items, q.mu.closed = nil, true
	clear(q.mu.waiting)
	q.mu.Unlock()
	for _, d := range dropped {
		q.release(d)
	}
	return dropped
}

func (q *eventQueue) release(it *item) {
	if it.counted {
		it.counted = false
		<-q.places
	}
}

func (q *eventQueue) size() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.mu.items)
}
