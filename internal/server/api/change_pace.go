package api

import (
	"context"
	"log/slog"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"klamm/internal/base/loglevel"
	"klamm/internal/base/wait"
	"klamm/internal/broker/topics"
	"klamm/internal/coord"
	"klamm/internal/protocol/wire"
)

const (
	// A client may make changeBurst changes at once, and then one in each changeInterval. For the cost of a large
	// change, see coord.Metered.
	changeBurst    = 100_000
	changeInterval = 5 * time.Millisecond
	// changeDelayMax is well below the timeouts of clients.
	changeDelayMax = 5 * time.Second
	// pacedMax limits the number of remembered clients.
	pacedMax = 4096
)

// changePace limits the writes of each client to the metadata store, which could otherwise fill its disk. A client
// needs no permission to renew its delegation token in a loop. It is the only delay of clients besides their quotas.
// It is safe for concurrent use.
type changePace struct {
	burst    int
	interval time.Duration
	log      *slog.Logger
	lines    loglevel.Limiter[string]
	delayed  atomic.Int64

	mu     sync.Mutex
	paidAt map[string]time.Time // by client: when its changes so far no longer count
}

func newChangePace(log *slog.Logger) *changePace {
	return &changePace{burst: changeBurst, interval: changeInterval, log: log,
		lines: loglevel.Limiter[string]{Burst: 1, Every: 10 * time.Second}, paidAt: map[string]time.Time{}}
}

// owed returns the time until the changes of a client no longer count.
func (p *changePace) owed(client string) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return max(time.Until(p.paidAt[client]), 0)
}

// delaying returns a handler that waits first if the client has used up its burst.
func (p *changePace) delaying(handle handler) handler {
	return func(ctx context.Context, r *wire.Request) {
		client := r.Conn.Client()
		if delay := min(p.owed(client)-time.Duration(p.burst)*p.interval, changeDelayMax); delay > 0 {
			p.delayed.Add(1)
			if more, ok := p.lines.Allow(client, time.Now()); ok {
				p.log.Warn("delaying requests of a client, because it changes topics, settings, ACLs, users or tokens very often. Check it for a loop",
					append([]any{"client", client, "remote", r.Conn.RemoteHost()}, more...)...)
			}
			resume := r.Work().Pause()
			wait.Sleep(ctx, delay)
			resume()
		}
		handle(ctx, r)
	}
}

// charge counts n changes. If the client is further ahead than the longest delay, it counts nothing and returns false.
// So the rate also holds for a client with many connections. The comparison ignores some earlier changes.
func (p *changePace) charge(client string, n, ignored int) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	owed := max(p.paidAt[client].Sub(now), 0)
	if owed-time.Duration(p.burst+ignored)*p.interval > changeDelayMax {
		return false
	}
	if len(p.paidAt) >= pacedMax {
		maps.DeleteFunc(p.paidAt, func(_ string, at time.Time) bool { return at.Sub(now) < changeDelayMax })
		if len(p.paidAt) >= pacedMax/2 {
			clear(p.paidAt) // a client that continues is delayed again after one burst
		}
	}
	p.paidAt[client] = now.Add(owed + time.Duration(n)*p.interval)
	return true
}

// metered returns a context whose writes are charged to a client.
func (p *changePace) metered(ctx context.Context, client string) context.Context {
	var charged atomic.Int64
	return coord.WithMeter(ctx, func(cost int) bool {
		// The charge for the assignment of a large topic must not be the reason that its write is refused.
		if !p.charge(client, cost, min(int(charged.Load()), topics.AssignmentCostMax)) {
			return false
		}
		charged.Add(int64(cost))
		return true
	})
}

// ChangeUsage describes the client that has changed the store most often.
type ChangeUsage struct {
	Client    string
	Used, Max int64 // changes of its burst
	Delays    int64 // of all clients since the start
}

// ChangeUsage returns the state of the limit on changes.
func (h *Handlers) ChangeUsage() ChangeUsage {
	p := h.changes
	p.mu.Lock()
	defer p.mu.Unlock()
	u := ChangeUsage{Max: int64(p.burst), Delays: p.delayed.Load()}
	for client, at := range p.paidAt {
		if n := int64(time.Until(at) / p.interval); n > u.Used {
			u.Client, u.Used = client, n
		}
	}
	return u
}
