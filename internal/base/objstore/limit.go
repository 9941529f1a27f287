package objstore

import (
	"context"
	"sync"
	"time"

	"klamm/internal/base/wait"
)

// Limit limits the common rate of uploads. They take turns with small parts, so each is smooth and gets its share. It
// is safe for concurrent use.
type Limit struct {
	Rate func() int64 // in bytes per second, or 0 for no limit; a change also applies to running uploads

	mu   sync.Mutex
	free time.Time // when the parts so far have had their time
}

type limitKey struct{}

// WithLimit returns a context in which Put follows a limit.
func WithLimit(ctx context.Context, l *Limit) context.Context {
	return context.WithValue(ctx, limitKey{}, l)
}

func limitOf(ctx context.Context) *Limit {
	l, _ := ctx.Value(limitKey{}).(*Limit)
	return l
}

// turn is the longest time of one part. So much unused time is also made up for, because sleeps end late.
const turn = 50 * time.Millisecond

// take waits until some of n bytes may be sent, or ctx ends, and returns their number. l may be nil.
func (l *Limit) take(ctx context.Context, n int) int {
	if l == nil {
		return n
	}
	rate := l.Rate()
	if rate <= 0 {
		return n
	}
	part := max(rate/int64(time.Second/turn), 1)
	if part > block {
		part -= part % block
	}
	part = min(part, int64(n))
	wait.Sleep(ctx, l.reserve(time.Duration(part)*time.Second/time.Duration(rate)))
	return int(part)
}

// reserve returns the time until the end of the next free period of a length.
func (l *Limit) reserve(length time.Duration) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	l.free = now.Add(max(l.free.Sub(now), -turn) + length)
	return l.free.Sub(now)
}
