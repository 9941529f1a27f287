// Package memory counts what the console keeps in the budget of the broker's clients: records, pages, and the answers
// of brokers.
package memory

import (
	"context"
	"errors"
	"math"
	"time"

	"klamm/internal/base/budget"
	"klamm/internal/tools/ops"
)

// meterTimeout is the longest time that a read waits for memory. It leaves a page the time to report that.
const meterTimeout = 3 * time.Second

// Meter counts the memory of one read of the console, which runs in a broker's process. It is like one connection
// of a client. Release is safe for concurrent use.
type Meter struct {
	account *budget.Account
	budget  *budget.Budget
	err     error // of the last Reserve that has waited in vain
}

// NewMeter returns a meter that counts in a budget under the name of a client. With a nil budget it has no limit. The
// caller must close it.
func NewMeter(b *budget.Budget, name string) *Meter {
	if b == nil {
		b = budget.New(math.MaxInt64 / 4)
	}
	return &Meter{account: b.Client(name), budget: b}
}

var (
	errRecordsTooLarge = ops.Error{Text: "the records need more memory than klamm.client.memory.max allows one page", Next: "Read them with klamm consume."}
	errListsTooLarge   = ops.Error{Text: "the lists of the open pages need more memory than klamm.client.memory.max allows one session",
		Next: "Close other windows, use the command line, or raise the setting."}
	errPageTooLarge = ops.Error{Text: "this page needs more memory than klamm.client.memory.max allows", Next: "Use the command line, or raise the setting."}
)

// Reserve reserves n bytes for records. It waits a few seconds for them.
func (m *Meter) Reserve(ctx context.Context, n int) error {
	err := m.reserve(ctx, n, errRecordsTooLarge)
	if ops.TimedOut.Is(err) {
		m.err = err
	}
	return err
}

// Cover raises the reservation to n bytes for the text of a page or form. It waits like Reserve.
func (m *Meter) Cover(ctx context.Context, n int) error {
	if more := n - int(m.account.Used()); more > 0 {
		return m.reserve(ctx, more, errPageTooLarge)
	}
	return nil
}

func (m *Meter) reserve(ctx context.Context, n int, tooLarge ops.Error) error {
	if !m.account.CanHold(m.account.Used() + int64(n)) {
		tooLarge.Cause = budget.ErrTooMuch
		return &tooLarge
	}
	err := m.account.Wait(ctx, int64(n), meterTimeout)
	if err != nil && !errors.Is(err, context.Canceled) {
		return &ops.Error{Kind: ops.TimedOut, Text: "other pages and clients use all the memory that klamm.client.memory.max allows", Next: "Try again in a moment.",
			Cause: errors.Join(budget.ErrFull, err)}
	}
	return err
}

// Err returns the error of an earlier Reserve that has waited in vain, or nil.
func (m *Meter) Err() error { return m.err }

// Release returns n bytes.
func (m *Meter) Release(n int) { m.account.Give(int64(n)) }

// Change replaces a reservation with one of another size. After an error nothing of it is reserved.
func (m *Meter) Change(ctx context.Context, from, to int) error {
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

// Share returns n, or a part of the memory for requests if that is less.
func (m *Meter) Share(n int, divisor int64) int {
	return int(min(int64(n), m.budget.ForRequests()/divisor))
}

// keptShare is the divisor of the memory for requests that limits the records that one read keeps.
const keptShare = 8

// KeptMax implements records.Meter.
func (m *Meter) KeptMax() int { return m.Share(math.MaxInt, keptShare) }

// Close returns all bytes.
func (m *Meter) Close() { m.account.GiveAllAndClose() }
