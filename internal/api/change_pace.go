package api

import (
	"context"

	"klamm/internal/coord"
	"klamm/internal/security/acl"
	"klamm/internal/wire"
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

// metered returns a context whose writes are charged to the client of a request.
func (h *Handlers) metered(ctx context.Context, r *wire.Request) context.Context {
	pace, client := h.changePace(r), r.Conn.Client()
	return coord.WithMeter(ctx, func(cost int) bool { return pace.Charge(client, cost) })
}
