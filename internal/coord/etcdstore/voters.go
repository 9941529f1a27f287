package etcdstore

import (
	"context"
	"slices"

	"klamm/internal/protocol/cluster"
)

// Voters returns the brokers whose members vote, by whether they answer now. It needs no majority, because it uses this
// member's own list. It returns none for the member of a single broker, and for a removed one.
func (e *Engine) Voters(ctx context.Context) (reached, missing []int32) {
	if e.group == nil || e.group.aside.removed.Load() {
		return nil, nil
	}
	var others []Peer
	for _, m := range e.server.Cluster().Members() {
		switch id := brokerOf(m.Name); {
		case m.IsLearner || len(m.PeerURLs) == 0:
		case m.ID != e.server.MemberID():
			others = append(others, Peer{cluster.BrokerID(id), addrOfURL(m.PeerURLs[0])})
		case e.SteppedAside():
			missing = append(missing, int32(id))
		default:
			reached = append(reached, int32(id))
		}
	}
	_, errs := e.group.links.ask(ctx, others)
	for i, p := range others {
		if errs[i] == nil {
			reached = append(reached, int32(p.Broker))
		} else {
			missing = append(missing, int32(p.Broker))
		}
	}
	slices.Sort(reached)
	slices.Sort(missing)
	return reached, missing
}
