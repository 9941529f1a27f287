package wire

import (
	"context"
	"net"
	"sync"
	"time"
)

// ConnectLimit limits the time for connecting to brokers. A broker that moves to another machine or container gets
// another address. For a moment its name may still resolve to the old one, where connection attempts are neither
// accepted nor refused. The next attempt resolves the name again. (Kafka:
// ClusterConnectionStates.connectionSetupTimeoutMs, which grows after any failure.) Safe for concurrent use.
type ConnectLimit struct {
	first, max time.Duration

	mu struct {
		sync.Mutex
		grown map[string]time.Duration // by address, after attempts that took too long and until one succeeds
	}
}

// NewConnectLimit returns a limit of first for each attempt. After an attempt that took too long, the limit for that
// address doubles, up to max.
func NewConnectLimit(first, max time.Duration) *ConnectLimit {
	l := &ConnectLimit{first: first, max: max}
	l.mu.grown = map[string]time.Duration{}
	return l
}

// Bound returns dial with the limit applied.
func (l *ConnectLimit) Bound(dial DialFunc) DialFunc {
	return func(ctx context.Context, addr string) (net.Conn, error) {
		limit := l.of(addr)
		limited, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		nc, err := dial(limited, addr)
		tooLong := err != nil && limited.Err() != nil && ctx.Err() == nil
		l.mu.Lock()
		defer l.mu.Unlock()
		switch {
		case err == nil:
			delete(l.mu.grown, addr)
		case tooLong: // concurrent attempts only double the limit once
			l.mu.grown[addr] = max(l.mu.grown[addr], min(2*limit, l.max))
		}
		return nc, err
	}
}

func (l *ConnectLimit) of(addr string) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return max(l.first, l.mu.grown[addr])
}
