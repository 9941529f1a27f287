package budget

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// ByteWork is the processor time for a byte of memory in a list. A partition in a request has about 500 bytes, and
	// takes about 1.5 µs. Costs are estimated, because a measured time would include waits for disks and locks.
	ByteWork = 3 * time.Nanosecond
	// workBurst is the time whose share a client may use at once.
	workBurst = time.Second
	// busyAfter is the part of workBurst after which a client counts as busy.
	busyAfter = workBurst / 10
	// workDelayMax is well below the timeouts of clients.
	workDelayMax = 5 * time.Second
	// workDelayFactor limits a delay by the cost of the request. So the cheaper requests of a client hardly wait for
	// its expensive ones.
	workDelayFactor = 400
	// activeFor is the time after its last request in which a client counts as active.
	activeFor = 10 * time.Second
	// workersMax limits the number of remembered clients.
	workersMax = 4096
)

// Work limits the processor time that each client uses for long lists, while another client is active. Its zero value
// has no limit. It is safe for concurrent use.
type Work struct {
	expectsUntil atomic.Pointer[time.Time] // the latest end of an expectation, so that Expect mostly needs no lock
	delays       atomic.Int64

	mu      sync.Mutex
	share   float64 // processors for each client
	workers map[string]*worker
	active  [2]activity // of two different clients, the latest first
}

type worker struct {
	due      time.Time             // when its work so far is paid for
	expected map[int16]expectation // by kind of request
}

// expectation is the cost of a request that has exceeded the share, and whose cost was only known at its end.
type expectation struct {
	cost  time.Duration
	until time.Time
}

type activity struct {
	client string
	at     time.Time
}

// Work returns the limit for the processor time of the same clients.
func (b *Budget) Work() *Work { return &b.work }

// SetShare sets the number of processors that each client may use; 0 for no limit.
func (w *Work) SetShare(processors float64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.share = processors
}

// Delays returns how often a client had to wait.
func (w *Work) Delays() int64 { return w.delays.Load() }

// NoteActive records a request of a client. One call a second is enough.
func (w *Work) NoteActive(client string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.active[0].client != client {
		w.active[1] = w.active[0]
	}
	w.active[0] = activity{client, time.Now()}
}

// Spend charges a client for work that it is about to begin, and returns the time that it must wait first. The work of
// a busy client should leave a processor to others.
func (w *Work) Spend(client string, cost time.Duration) (delay time.Duration, isBusy bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	ahead := w.addLocked(client, cost)
	return min(w.delayFor(ahead), workDelayFactor*cost), ahead > busyAfter
}

// Charge charges a client for work that is done.
func (w *Work) Charge(client string, cost time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.addLocked(client, cost)
}

// Delay returns the time that a client must wait before work that it passes to Charge.
func (w *Work) Delay(client string) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.delayFor(w.addLocked(client, 0))
}

// Expect returns the cost to Spend for a kind of request. It is 0 unless such requests have just exceeded the client's
// share.
func (w *Work) Expect(client string, kind int16) time.Duration {
	if until := w.expectsUntil.Load(); until == nil || time.Until(*until) <= 0 {
		return 0
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if c := w.workers[client]; c != nil && time.Until(c.expected[kind].until) > 0 {
		return c.expected[kind].cost
	}
	return 0
}

// Settle replaces the expected cost of a request with its actual one.
func (w *Work) Settle(client string, kind int16, expected, cost time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.addLocked(client, cost-expected)
	c := w.workers[client]
	// Cheap requests neither end an expectation nor extend it.
	if c == nil || cost <= expected/2 || time.Until(c.due) <= workBurst {
		return
	}
	if c.expected == nil {
		c.expected = map[int16]expectation{}
	}
	c.expected[kind] = expectation{cost, c.due}
	if until := w.expectsUntil.Load(); until == nil || c.due.After(*until) {
		w.expectsUntil.Store(new(c.due))
	}
}

func (w *Work) delayFor(ahead time.Duration) time.Duration {
	if ahead <= workBurst {
		return 0
	}
	w.delays.Add(1)
	return ahead - workBurst
}

// Ahead returns the number of clients that have used up their share.
func (w *Work) Ahead() (n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, c := range w.workers {
		if time.Until(c.due) > workBurst {
			n++
		}
	}
	return n
}

// addLocked returns how far the client was ahead of its share before.
func (w *Work) addLocked(client string, cost time.Duration) time.Duration {
	now, other := time.Now(), w.active[0]
	if other.client == client {
		other = w.active[1]
	}
	if w.share == 0 || now.Sub(other.at) > activeFor {
		return 0
	}
	c := w.workerLocked(client)
	ahead := max(c.due.Sub(now), 0)
	c.due = now.Add(min(ahead+time.Duration(float64(cost)/w.share), workBurst+workDelayMax))
	return ahead
}

func (w *Work) workerLocked(client string) *worker {
	if c := w.workers[client]; c != nil {
		return c
	}
	if len(w.workers) >= workersMax {
		maps.DeleteFunc(w.workers, func(_ string, c *worker) bool { return time.Until(c.due) <= 0 })
		if len(w.workers) >= workersMax/2 {
			w.workers = nil // a client that continues is delayed again after one burst
		}
	}
	if w.workers == nil {
		w.workers = map[string]*worker{}
	}
	w.workers[client] = &worker{}
	return w.workers[client]
}
