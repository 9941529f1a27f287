package classic

import "klamm/internal/broker/group"

// Snapshot has the members of a group of consumers, for a change of its type.
type Snapshot struct {
	Generation int32
	Protocol   string
	Members    []Member
}

// Member is one member of a Snapshot. It has at least one protocol.
type Member struct {
	ID, Instance, ClientID, ClientHost   string
	SessionTimeoutMs, RebalanceTimeoutMs int64
	Protocols                            []group.Protocol
	Assignment                           []byte // empty if it has none
	Proof                                group.ResetNumber
}

// Snapshot returns the members, in the order of joining.
func (g *Group) Snapshot() Snapshot {
	s := Snapshot{Generation: g.generation, Protocol: g.protocol}
	for _, m := range g.inOrder() {
		s.Members = append(s.Members, Member{m.id, m.instance, m.clientID, m.clientHost, m.sessionTimeoutMs,
			m.rebalanceTimeoutMs, m.protocols, m.assignment, m.resets.Proof})
	}
	return s
}

// TakeOver replaces the membership of a group with a classic one, which begins a rebalance. If the record of the
// members would be too large, it changes nothing and returns false.
func TakeOver(h group.Host, cfg Config, home *group.Group, s Snapshot, reason string) bool {
	c, g := newKind(h, cfg), newGroup(home.ID(), h.Now())
	g.kind, g.home, g.state = c, home, group.Stable
	g.generation, g.protocolType, g.protocol = s.Generation, group.ConsumerProtocol, s.Protocol
	for _, m := range s.Members {
		g.add(&member{id: m.ID, instance: m.Instance, clientID: m.ClientID, clientHost: m.ClientHost, protocols: m.Protocols,
			sessionTimeoutMs: m.SessionTimeoutMs, rebalanceTimeoutMs: m.RebalanceTimeoutMs, assignment: m.Assignment,
			resets: Progress{Proof: m.Proof}})
		g.assignedBytes += len(m.Assignment)
	}
	g.subscribe(g.subscribedTopics())
	g.provisional = true // some partitions have no member now
	r := groupRecord(g, g.assignments(), h.Shift())
	if len(r.Key)+len(r.Value) > h.RecordBytesMax() {
		return false
	}
	home.SetMembers(g)
	home.Write(r)
	for _, m := range g.inOrder() {
		c.keepAlive(g, m, m.sessionTimeoutMs)
	}
	c.maybeRebalance(g, reason)
	return true
}
