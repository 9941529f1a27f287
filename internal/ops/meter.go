package ops

import (
	"context"
	"errors"
	"math"
	"time"

	"klamm/internal/budget"
)

// meterTimeout is the longest time that a read waits for memory. It leaves a page the time to report that.
const meterTimeout = 3 * time.Second

// Meter counts the memory of one read of the console, which runs in a broker's process. All reads together are one
// client of the broker's budget. Release is safe for concurrent use.
type Meter struct {
	account *budget.Account
	max     int64
	err     error
}

// CountIn makes the reads of a client for the console count in the budget of a broker's clients.
func (c *Client) CountIn(b *budget.Budget) { c.memory = b }

// Meter returns a meter for one read. The caller must close it.
func (c *Client) Meter() *Meter {
	b := c.memory
	if b == nil {
		b = budget.New(math.MaxInt64 / 4)
	}
	return &Meter{account: b.Client("console"), max: b.Max()}
}

// Reserve reserves n bytes. It waits a few seconds for them.
func (m *Meter) Reserve(ctx context.Context, n int) error {
	if !m.account.CanHold(m.account.Used() + int64(n)) {
		return &Error{Text: "the records need more memory than klamm.client.memory.max allows one page", Next: "Read them with klamm consume.", Cause: budget.ErrTooMuch}
	}
	err := m.account.Wait(ctx, int64(n), meterTimeout)
	if err != nil && !errors.Is(err, context.Canceled) {
		err = &Error{Kind: TimedOut, Text: "other pages and clients use all the memory that klamm.client.memory.max allows", Next: "Try again in a moment.", Cause: err}
		m.err = err
	}
	return err
}

// Err returns the error of an earlier Reserve that has waited in vain, or nil.
func (m *Meter) Err() error { return m.err }

// Release returns n bytes.
func (m *Meter) Release(n int) { m.account.Give(int64(n)) }

// change replaces a reservation with one of another size. After an error nothing of it is reserved.
func (m *Meter) change(ctx context.Context, from, to int) error {
	if to <= from {
		m.Release(from - to)
		return nil
	}
	err := m.Reserve(ctx, to-from)
	if err != nil {
		m.Release(from)
	}
	return err
}

// share returns n, or a part of the budget if that is less.
func (m *Meter) share(n int, divisor int64) int { return int(min(int64(n), m.max/divisor)) }

// Close returns all bytes.
func (m *Meter) Close() {
	m.account.Give(m.account.Used())
	m.account.Close()
}
