// Package budget limits the memory of a broker's clients. A Budget counts requests and responses, and a State counts
// what outlives them.
//
// Neither has shares: as long as there is room, one client may use it all. Only the last part is kept for clients that
// use little, so that the largest user waits or is refused first.
package budget

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// Little is the memory of a connection with ordinary requests, such as heartbeats and commits.
	Little = 64 << 10
	// least is the memory that an account may hold whatever its client has.
	least = 4 << 10
)

var (
	// ErrFull is returned if a client has waited too long for memory.
	ErrFull = errors.New("clients use all the memory that klamm.client.memory.max allows")
	// ErrTooMuch is returned if a request would not fit on an idle broker.
	ErrTooMuch = errors.New("the request needs more memory than klamm.client.memory.max allows")
)

// Budget is a memory limit that accounts share. It is safe for concurrent use.
//
// Requests grow while they hold memory, so all of them could wait for each other. To prevent that, one connection at a
// time may overdraw the budget. Small overdrafts, such as those of waiting fetches, do not keep the next one from it.
type Budget struct {
	max       atomic.Int64
	largest   atomic.Int64 // the most that one connection may hold
	used      atomic.Int64
	overdrawn atomic.Int64 // the part of used that is beyond the limit; changed under mu
	waiting   atomic.Int64
	stalls    atomic.Int64

	strangers, sessions client

	mu struct {
		sync.Mutex
		clients map[string]*client
		queue   []*waiter // the oldest first
	}
}

// client has the sum of the accounts of a principal or an address.
type client struct {
	name     string
	used     atomic.Int64
	accounts int // guarded by Budget.mu
}

type waiter struct {
	account *Account
	bytes   int64
	held    int64 // by the same request
	since   time.Time
	granted chan struct{}
}

// New returns a budget of max bytes.
func New(max int64) *Budget {
	b := &Budget{}
	b.mu.clients = map[string]*client{}
	b.SetMax(max, max)
	return b
}

// Max returns the number of bytes that clients may use.
func (b *Budget) Max() int64 { return b.max.Load() }

// SetMax changes the maximum, and the most that one connection may hold. It does not affect memory that is in use.
func (b *Budget) SetMax(max, largest int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.max.Store(max)
	b.largest.Store(largest)
	b.grantLocked()
}

// Used returns the number of bytes in use.
func (b *Budget) Used() int64 { return b.used.Load() }

// ForRequests returns the bytes that sessions leave for requests and pages.
func (b *Budget) ForRequests() int64 { return max(b.Max()-b.sessions.used.Load(), Little) }

// Waiting returns the number of accounts that are waiting for memory.
func (b *Budget) Waiting() int64 { return b.waiting.Load() }

// LongestWait returns the time for which the first of them has waited.
func (b *Budget) LongestWait() time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.mu.queue) == 0 {
		return 0
	}
	return time.Since(b.mu.queue[0].since)
}

// Stalls returns how often a client had to wait for memory or did not get it.
func (b *Budget) Stalls() int64 { return b.stalls.Load() }

// LargestClient returns the name of the client that holds the most, or "".
func (b *Budget) LargestClient() (name string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	most := int64(0)
	for _, c := range b.mu.clients {
		if used := c.used.Load(); used > most {
			name, most = c.name, used
		}
	}
	return name
}

// Account counts the memory of one connection or page. It is safe for concurrent use.
type Account struct {
	b            *Budget
	client       *client
	mayOverdraw  bool
	used         atomic.Int64
	overdrawn    atomic.Int64 // changed under Budget.mu
	waitingCalls atomic.Int32
}

// Stranger returns an account for a connection whose client has not logged in. All of these share a sixteenth.
func (b *Budget) Stranger() *Account { return &Account{b: b, client: &b.strangers} }

// Sessions returns an account for sessions, which outlive their requests. The caller limits it, and never closes it.
func (b *Budget) Sessions() *Account { return &Account{b: b, client: &b.sessions} }

// Connection returns an account for a connection of the named client. Close it when the connection is closed.
func (b *Budget) Connection(name string) *Account {
	a := b.Client(name)
	a.mayOverdraw = true
	return a
}

// Client returns an account for a page of the named client. Pages give up instead of overdrawing the budget, and their
// sizes are only estimates, so one may hold a third of it. Close the account after the page.
func (b *Budget) Client(name string) *Account {
	b.mu.Lock()
	defer b.mu.Unlock()
	c := b.mu.clients[name]
	if c == nil {
		c = &client{name: name}
		b.mu.clients[name] = c
	}
	c.accounts++
	return &Account{b: b, client: c}
}

// Close removes the account from its client. The memory that it still holds can be returned afterwards.
func (a *Account) Close() {
	if a.client == &a.b.strangers {
		return
	}
	a.b.mu.Lock()
	defer a.b.mu.Unlock()
	if a.client.accounts--; a.client.accounts == 0 {
		delete(a.b.mu.clients, a.client.name)
	}
}

// GiveAllAndClose returns all memory of the account and closes it.
func (a *Account) GiveAllAndClose() {
	a.Give(a.Used())
	a.Close()
}

// Used returns the number of bytes that the account holds.
func (a *Account) Used() int64 { return a.used.Load() }

// Waits reports whether the account waits for memory.
func (a *Account) Waits() bool { return a.waitingCalls.Load() > 0 }

// CanHold reports whether the account could have n bytes while all others are idle.
func (a *Account) CanHold(n int64) bool { return n <= a.Most() }

// Most returns the bytes that the account could have while all others are idle.
func (a *Account) Most() int64 {
	switch most := a.b.Max(); {
	case a.mayOverdraw:
		return a.b.largest.Load()
	case a.client == &a.b.strangers:
		return max(most/16, least)
	default:
		return max(most/3, Little)
	}
}

// Add reserves n bytes even if there is no room, for memory that is already in use.
func (a *Account) Add(n int64) {
	a.b.used.Add(n)
	a.client.used.Add(n)
	a.used.Add(n)
}

// AddEstimate is like Add, for memory whose size is only estimated. It may reserve less than n: it leaves at least as
// much memory free as the account holds.
func (a *Account) AddEstimate(n int64) { a.Add(min(n, max(a.b.Max()-a.b.Used()-a.Used(), 0)/2)) }

// Give returns n bytes. They pay back an overdraft first.
func (a *Account) Give(n int64) {
	b := a.b
	a.Add(-n)
	if b.waiting.Load() == 0 && a.overdrawn.Load() == 0 {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	paid := min(max(n, 0), a.overdrawn.Load())
	a.overdrawn.Add(-paid)
	b.overdrawn.Add(-paid)
	b.grantLocked()
}

// Take reserves n bytes if they are free, and reports whether it did. It checks before it adds, so concurrent calls may
// exceed the maximum a little. In the other order, calls could fail because of memory that no client uses.
func (a *Account) Take(n int64) bool {
	if !a.fits(n) {
		return false
	}
	a.Add(n)
	return true
}

// fits keeps the last eighth for small requests, and half of that for small clients.
func (a *Account) fits(n int64) bool {
	b := a.b
	most, total := b.Max(), b.used.Load()-b.overdrawn.Load()+n
	own, isSmallClient := a.used.Load()+n, a.client.used.Load()+n <= most/16
	switch {
	case total > most || !a.CanHold(own):
		return false
	case own <= least || isSmallClient:
		return true
	case a.client == &b.strangers:
		return false
	}
	return total <= most-most/8 || own <= Little && total <= most-most/16
}

// Wait reserves n bytes, and waits until the account may have them. It returns ErrFull after the timeout, which may be
// 0, and the context's error if that ends first. It returns ErrTooMuch at once if n bytes can never fit.
func (a *Account) Wait(ctx context.Context, n int64, timeout time.Duration) error {
	return a.WaitBeside(ctx, n, 0, timeout)
}

// WaitBeside is like Wait, for a request that holds some bytes of the account already. It only overdraws the budget
// when the other requests of its connection have ended, and their responses were read.
func (a *Account) WaitBeside(ctx context.Context, n, held int64, timeout time.Duration) error {
	if a.Take(n) {
		return nil
	}
	b := a.b
	b.stalls.Add(1)
	if !a.CanHold(held + n) {
		return ErrTooMuch
	}
	w := &waiter{account: a, bytes: n, held: held, since: time.Now(), granted: make(chan struct{})}
	a.waitingCalls.Add(1)
	defer a.waitingCalls.Add(-1)
	b.mu.Lock()
	b.mu.queue = append(b.mu.queue, w)
	b.waiting.Add(1)
	b.grantLocked()
	b.mu.Unlock()
	err := ErrFull
	if timeout > 0 {
		timer := time.NewTimer(timeout)
		defer timer.Stop()
		select {
		case <-w.granted:
			return nil
		case <-timer.C:
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	at := slices.Index(b.mu.queue, w)
	if at < 0 {
		return nil
	}
	b.mu.queue = slices.Delete(b.mu.queue, at, at+1)
	b.waiting.Add(-1)
	return err
}

// grantLocked serves the waiters that fit, in their order, and then those that may overdraw the budget.
func (b *Budget) grantLocked() {
	b.mu.queue = slices.DeleteFunc(b.mu.queue, func(w *waiter) bool {
		if !w.account.Take(w.bytes) {
			return false
		}
		close(w.granted)
		return true
	})
	for at := b.nextOverdraftLocked(); at >= 0; at = b.nextOverdraftLocked() {
		w := b.mu.queue[at]
		b.mu.queue = slices.Delete(b.mu.queue, at, at+1)
		w.account.overdrawn.Add(w.bytes)
		b.overdrawn.Add(w.bytes)
		w.account.Add(w.bytes)
		close(w.granted)
	}
	b.waiting.Store(int64(len(b.mu.queue)))
}

// nextOverdraftLocked returns the oldest waiter of the smallest client that may overdraw the budget, or -1. The account
// that did so last can always continue, because the overdrafts of the others have not grown since.
func (b *Budget) nextOverdraftLocked() int {
	next, smallest := -1, int64(0)
	for i, w := range b.mu.queue {
		a := w.account
		if !a.mayOverdraw || b.overdrawn.Load()-a.overdrawn.Load() > b.Max()/32 || a.Used()-w.held > least {
			continue
		}
		if used := a.client.used.Load(); next < 0 || used < smallest {
			next, smallest = i, used
		}
	}
	return next
}
