package etcdmember

import (
	"context"
	"slices"

	"klamm/internal/coord/etcdstore"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

// Voters returns the brokers whose members vote, by whether they answer now. It needs no majority, because it uses this
// member's own list. It returns none for the member of a single broker, and for a removed one.
func (e *Engine) Voters(ctx context.Context) (v klammapi.Voters) {
	if e.group == nil || e.group.aside.removed.Load() {
		return v
	}
	var others []Peer
	for _, m := range e.server.Cluster().Members() {
		switch id := brokerOf(m.Name); {
		case m.IsLearner || len(m.PeerURLs) == 0:
		case m.ID != e.server.MemberID():
			others = append(others, Peer{cluster.BrokerID(id), etcdstore.AddrOfURL(m.PeerURLs[0])})
		case e.SteppedAside():
			v.Missing = append(v.Missing, int32(id))
		default:
			v.Reached = append(v.Reached, int32(id))
		}
	}
	_, errs := e.group.links.ask(ctx, others)
	for i, p := range others {
		if errs[i] == nil {
			v.Reached = append(v.Reached, int32(p.Broker))
		} else {
			v.Missing = append(v.Missing, int32(p.Broker))
			v.Errors = append(v.Errors, klammapi.Evidence{Where: "member " + p.String(), Value: errs[i].Error()})
		}
	}
	slices.Sort(v.Reached)
	slices.Sort(v.Missing)
	return v
}
