package coord

import (
	"context"
	"errors"
)

// ErrTooManyWrites reports that the Meter of a context has refused a write. Nothing was applied.
var ErrTooManyWrites = errors.New("the client makes too many changes")

// writeUnitBytes is the data that costs as much as a transaction.
const writeUnitBytes = 4 << 10

// Meter charges a client for a write, and reports whether the write may proceed.
type Meter func(cost int) bool

type meterKey struct{}

// WithMeter returns a context whose writes to a Metered store are charged to m.
func WithMeter(ctx context.Context, m Meter) context.Context {
	return context.WithValue(ctx, meterKey{}, m)
}

// Spend charges the Meter of a context, if it has one, and reports whether the work may proceed.
func Spend(ctx context.Context, cost int) bool {
	charge, ok := ctx.Value(meterKey{}).(Meter)
	return !ok || cost <= 0 || charge(cost)
}

// Metered is a Store that charges writes to the Meter of their context, if it has one.
type Metered struct{ Store }

// Multi implements Store.
func (s Metered) Multi(ctx context.Context, ops ...Op) ([]OpResult, error) {
	if !mayWrite(ctx, ops) {
		return nil, ErrTooManyWrites
	}
	return s.Store.Multi(ctx, ops...)
}

// Batch implements Store.
func (s Metered) Batch(ctx context.Context, guard *Guard, ops []Op) ([]OpResult, error) {
	if !mayWrite(ctx, ops) {
		return nil, ErrTooManyWrites
	}
	return s.Store.Batch(ctx, guard, ops)
}

// LastChange implements LastChanger.
func (s Metered) LastChange() int64 { return LastChangeOf(s.Store) }

// Switches implements Switcher.
func (s Metered) Switches() int64 { return SwitchesOf(s.Store) }

// mayWrite charges each change notification like a transaction, because it stays for minutes and every broker reads it.
func mayWrite(ctx context.Context, ops []Op) bool {
	notifications, bytes := 0, 0
	for _, op := range ops {
		if bytes += len(op.Path) + len(op.Data); op.Sequential {
			notifications++
		}
	}
	return Spend(ctx, max(notifications, 1)+bytes/writeUnitBytes)
}
