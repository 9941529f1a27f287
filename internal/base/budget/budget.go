// Package budget limits the total memory of a broker's clients. Work limits their processor time.
//
// A Budget has one maximum. Each connection has an Account to reserve memory, and the accounts of a client form a
// group. There are no fixed shares: an account may hold half as much as is free, and a group twice as much as is free.
// So one connection may use a third of the budget, and one client two thirds, while the others are idle. The more is in
// use, the less each may add. Network switches share their buffers between ports in this way (Choudhury and Hahne,
// "Dynamic queue length thresholds for shared-memory packet switches").
//
// An account that holds little may get more until its group has eight times as much as is free. So the ordinary
// connections of a client do not wait for its greedy ones, and many connections still leave room for other clients.
// Every account may hold a few kilobytes while any memory is free.
package budget

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// littleShare is the divisor of the budget that yields the memory that counts as little for an account, between
	// littleMin and littleMax.
	littleShare = 1024
	littleMin   = 64 << 10
	littleMax   = 1 << 20
	// littleFactor is the multiple of the free memory up to which the accounts of a group may hold little.
	littleFactor = 8
	// least is the memory that an account may hold whatever its group has.
	least = 4 << 10

	// strangerShare is the divisor of the free memory that yields the limit for all clients together that have not
	// logged in.
	strangerShare = 16
)

var (
	// ErrFull is returned if a client has waited too long for memory.
	ErrFull = errors.New("clients use all the memory that klamm.client.memory.max allows")
	// ErrTooMuch is returned if a request needs more memory than a connection may have.
	ErrTooMuch = errors.New("the request needs more memory than klamm.client.memory.max allows one connection")
)

// Budget is a memory limit that accounts share. It is safe for concurrent use.
type Budget struct {
	max     atomic.Int64
	used    atomic.Int64
	waiting atomic.Int64
	stalls  atomic.Int64

	strangers *group
	sessions  group

	state   atomic.Pointer[Budget] // used by Lend; nil until then
	whole   *Budget                // the budget whose state this one counts; nil for that one
	unowned atomic.Int64           // counted by keepers, and not part of used
	ledger  Ledger
	work    Work

	mu struct {
		sync.Mutex
		clients map[string]*group
		freed   chan struct{} // closed when memory is returned while an account waits
	}
}

// group is a client. Its accounts share a limit.
type group struct {
	name     string
	used     atomic.Int64
	accounts int // guarded by Budget.mu
}

// New returns a budget of max bytes.
func New(max int64) *Budget {
	b := &Budget{strangers: &group{}}
	b.max.Store(max)
	b.mu.clients = map[string]*group{}
	b.mu.freed = make(chan struct{})
	return b
}

// Max returns the number of bytes that clients may use.
func (b *Budget) Max() int64 { return b.max.Load() }

// SetMax changes the maximum. It does not affect memory that is in use.
func (b *Budget) SetMax(max int64) {
	b.max.Store(max)
	b.wake()
}

// Used returns the number of bytes in use.
func (b *Budget) Used() int64 { return b.used.Load() + b.unowned.Load() }

// ForRequests returns the bytes that state and sessions leave for requests and pages. Work that must succeed while a
// client has filled these takes its share of this number instead of Max.
func (b *Budget) ForRequests() int64 {
	most := b.Max()
	return max(most-b.stateBudget().Used()-b.unownedForRequests(most)-b.sessions.used.Load(), little(most))
}

// Waiting returns the number of accounts that are waiting for memory.
func (b *Budget) Waiting() int64 {
	if state := b.state.Load(); state != nil {
		return b.waiting.Load() + state.Waiting()
	}
	return b.waiting.Load()
}

// Stalls returns how often a client had to wait for memory or did not get it.
func (b *Budget) Stalls() int64 {
	if state := b.state.Load(); state != nil {
		return b.stalls.Load() + state.Stalls()
	}
	return b.stalls.Load()
}

// Account counts the memory of one connection. It is safe for concurrent use.
type Account struct {
	b     *Budget
	group *group
	used  atomic.Int64
	lent  bool // created by Lend
}

// Stranger returns an account for a connection whose client has not logged in.
func (b *Budget) Stranger() *Account { return &Account{b: b, group: b.strangers} }

// Sessions returns an account for sessions, which outlive their requests. The caller limits it, and never closes it.
func (b *Budget) Sessions() *Account { return &Account{b: b, group: &b.sessions} }

// Client returns an account for a connection of the named client. Close it when the connection is closed.
func (b *Budget) Client(name string) *Account {
	b.mu.Lock()
	defer b.mu.Unlock()
	g := b.mu.clients[name]
	if g == nil {
		g = &group{name: name}
		b.mu.clients[name] = g
	}
	g.accounts++
	return &Account{b: b, group: g}
}

// Close removes the account from its group. The memory that it still holds can be returned afterwards.
func (a *Account) Close() {
	if a.group == a.b.strangers {
		return
	}
	a.b.mu.Lock()
	defer a.b.mu.Unlock()
	if a.group.accounts--; a.group.accounts == 0 {
		delete(a.b.mu.clients, a.group.name)
	}
}

// GiveAllAndClose returns all memory of the account and closes it.
func (a *Account) GiveAllAndClose() {
	a.Give(a.Used())
	a.Close()
}

// Used returns the number of bytes that the account holds.
func (a *Account) Used() int64 { return a.used.Load() }

// Add reserves n bytes even if there is no room, for memory that is already in use.
func (a *Account) Add(n int64) {
	a.b.used.Add(n)
	a.group.used.Add(n)
	a.used.Add(n)
}

// AddEstimate is like Add, for memory whose size is only estimated. It may reserve less than n: it leaves at least as
// much memory free as the account holds.
func (a *Account) AddEstimate(n int64) { a.Add(min(n, max(a.b.Max()-a.b.Used()-a.Used(), 0)/2)) }

// Give returns n bytes.
func (a *Account) Give(n int64) {
	a.used.Add(-n)
	a.group.used.Add(-n)
	a.b.used.Add(-n)
	if a.b.waiting.Load() > 0 {
		a.b.wake()
	}
}

// Take reserves n bytes if the account may have them, and reports whether it did.
func (a *Account) Take(n int64) bool {
	if a.take(n) {
		return true
	}
	a.b.stalls.Add(1)
	return false
}

// take checks before it adds, so concurrent calls may exceed the maximum a little. In the other order, calls could fail
// because of memory that no client uses.
func (a *Account) take(n int64) bool {
	if !a.fits(n) {
		return false
	}
	a.Add(n)
	return true
}

func (a *Account) fits(n int64) bool {
	b := a.b
	most := b.max.Load()
	free := most - b.used.Load() - b.unownedForRequests(most) - n
	own := a.used.Load() + n
	switch {
	case free < 0:
		return false
	case a.group == b.strangers:
		return own <= least || a.group.used.Load()+n <= free/strangerShare
	}
	all := a.group.used.Load() + n
	if a.lent { // a client may have any number of such accounts
		return b.fitsState(n, all)
	}
	return own <= least || own <= little(most) && all/littleFactor <= free || own <= free/2 && all <= 2*free
}

// little returns the memory that counts as little for an account.
func little(most int64) int64 { return min(max(most/littleShare, littleMin), littleMax) }

// Wait reserves n bytes, and waits until the account may have them. It returns ErrFull after the timeout, and the
// context's error if that ends first. It returns ErrTooMuch at once if the account could not have n bytes even while
// all others are idle.
func (a *Account) Wait(ctx context.Context, n int64, timeout time.Duration) error {
	return a.WaitBeside(ctx, n, 0, timeout)
}

// WaitBeside is like Wait, for a caller that keeps held bytes of the account while it waits. It returns ErrTooMuch at
// once if the account could never have both.
func (a *Account) WaitBeside(ctx context.Context, n, held int64, timeout time.Duration) error {
	if a.take(n) {
		return nil
	}
	a.b.stalls.Add(1)
	if !a.CanHold(held + n) {
		return ErrTooMuch
	}
	a.b.waiting.Add(1)
	defer a.b.waiting.Add(-1)
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	for {
		freed := a.b.freed()
		if a.take(n) {
			return nil
		}
		select {
		case <-freed:
		case <-timer.C:
			return ErrFull
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// CanHold reports whether the account could have n bytes while all others are idle.
func (a *Account) CanHold(n int64) bool {
	most := a.b.max.Load()
	if a.group == a.b.strangers {
		return n <= max(most/(strangerShare+1), least)
	}
	return n <= max(most/3, little(most))
}

func (b *Budget) freed() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.mu.freed
}

func (b *Budget) wake() {
	b.mu.Lock()
	defer b.mu.Unlock()
	close(b.mu.freed)
	b.mu.freed = make(chan struct{})
}

// stateShare is the divisor of the budget that yields the limit for state that outlives its connection.
const stateShare = 2

// Lend reserves n bytes for state that the broker keeps for a client, such as a member of a group. It releases them
// after keep. If isKept is not nil, Lend calls it then, and keeps the reservation for another such time if the answer
// is true. It waits like Wait. All such state may use half of the budget, so that requests still get memory when that
// is exhausted. One client may use two thirds of what the keepers leave of that half.
func (b *Budget) Lend(ctx context.Context, client string, n int64, keep time.Duration, isKept func(answer func(bool)), timeout time.Duration) error {
	a := b.stateBudget().Client(client)
	a.lent = true
	if err := a.Wait(ctx, n, timeout); err != nil {
		a.Close()
		return err
	}
	b.used.Add(n)
	release := func() {
		a.Give(n)
		a.Close()
		b.used.Add(-n)
		if b.waiting.Load() > 0 {
			b.wake()
		}
	}
	if isKept == nil {
		time.AfterFunc(keep, release)
		return nil
	}
	var check func()
	check = func() {
		isKept(func(still bool) {
			if still {
				time.AfterFunc(keep, check)
			} else {
				release()
			}
		})
	}
	time.AfterFunc(keep, check)
	return nil
}

func (b *Budget) stateBudget() *Budget {
	if b.state.Load() == nil {
		state := New(b.max.Load() / stateShare)
		state.whole = b
		b.state.CompareAndSwap(nil, state)
	}
	return b.state.Load()
}
