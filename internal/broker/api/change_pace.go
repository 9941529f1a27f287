package api

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/topics"
	"klamm/internal/coord"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
)

// changePaces limit the writes of each client to the coordination store. Every broker depends on the store, and a
// client needs no permission to renew its delegation token in a loop. For the costs, see coord.Metered.
type changePaces struct {
	clients        wire.Pace
	administrators wire.Pace // clients with ALTER on the cluster
}

func newChangePaces() *changePaces {
	const what = "changes of topics, settings, rules, users and tokens"
	return &changePaces{
		clients:        wire.Pace{What: what, Burst: 10_000, PerSecond: 20},
		administrators: wire.Pace{What: what, Burst: 100_000, PerSecond: 200},
	}
}

func (h *Handlers) changePace(r *wire.Request) *wire.Pace {
	if h.allowedQuietly(r, acl.Alter, acl.Cluster, acl.ClusterName) {
		return &h.changes.administrators
	}
	return &h.changes.clients
}

// changeWork is the processor time that a write costs a client that is no administrator.
const changeWork = 2 * time.Millisecond

// metered returns a context whose reads and writes are charged to the client of a request.
func (h *Handlers) metered(ctx context.Context, r *wire.Request) context.Context {
	pace, client := h.changePace(r), r.Conn.Client()
	ctx = coord.WithReadMeter(ctx, r.Spend)
	var charged atomic.Int64
	return coord.WithMeter(ctx, func(cost int) bool {
		// The charge for the assignment of a large topic must not be the reason that its write is refused.
		if !pace.Charge(client, cost, min(int(charged.Load()), topics.AssignmentCostMax)) {
			return false
		}
		charged.Add(int64(cost))
		if pace == &h.changes.clients {
			r.Spend(changeWork)
		}
		return true
	})
}

// mayChange reports whether a request for the workers can write to the store. klamm's own changes are few, so they are
// only charged.
func mayChange(r *wire.Request) bool {
	switch kmsg.Key(r.Key) {
	case kmsg.DescribeConfigs, kmsg.DescribeClientQuotas, kmsg.DescribeUserSCRAMCredentials, kmsg.Key(wire.KeyOwn):
		return false
	}
	return true
}
