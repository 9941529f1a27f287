package streams

import (
	"slices"

	"klamm/internal/broker/group"
	"klamm/internal/broker/group/epochs"
	"klamm/internal/protocol/cluster"
)

// A reset of positions works as in a consumer group, but with whole tasks: a member gives up each active task that
// reads one of the partitions, proves that with a further heartbeat, and gets it back. Standbys have no positions.

var _ group.Revoker = (*Group)(nil) // with the methods of its roster

// Revoke implements group.Revoker. A member without an affected task has nothing to revoke. The others learn of the
// reset with their next heartbeats.
func (g *Group) Revoke(string) {
	for _, m := range g.Sorted() {
		g.prove(m)
	}
}

// Reader implements epochs.Member.
func (m *member) Reader() group.Reader {
	who := group.WaitingMember{MemberID: m.id, InstanceID: m.instance, ClientID: m.clientID, ClientHost: m.clientHost}
	return group.Reader{WaitingMember: who, Proof: m.proof, Applied: m.proof}
}

// prove raises the proof of a member if it has no position that a reset has outdated.
func (g *Group) prove(m *member) {
	if m.proof == g.LatestReset() || g.mayHoldUnassigned(m) {
		return
	}
	isWithheld := func(h held) bool { return g.isWithheld(h, m.proof) }
	if m.epoch == epochs.Pause || !g.home.MayWithhold() || len(m.revoking) == 0 && !slices.ContainsFunc(m.assigned, isWithheld) {
		m.proof = g.LatestReset()
	}
}

// mayHoldUnassigned reports whether a member may have a position that a reset has outdated, in a task that its
// assignment lacks.
func (g *Group) mayHoldUnassigned(m *member) bool {
	isWithheld := func(h held) bool { return g.isWithheld(h, m.proof) }
	return m.mayHaveMore && slices.ContainsFunc(m.target, isWithheld)
}

// checkOwned compares the assignment of a member, which may be nil, with the tasks that it reports.
func (g *Group) checkOwned(m *member, owned []held) *cluster.APIError {
	switch {
	case m == nil || !m.mayHaveMore:
	case m.hasAll(owned):
		m.mayHaveMore = false
	case g.mayHoldUnassigned(m):
		return g.FenceForReset()
	}
	return nil
}

// isWithheld reports whether a member with a proof must not have a task.
func (g *Group) isWithheld(h held, proof group.ResetNumber) bool {
	i, isKnown := g.topology.index[h.Subtopology]
	if !isKnown || h.role != Active || !g.home.MayWithhold() {
		return false
	}
	return slices.ContainsFunc(g.topology.inputs[i], func(topic string) bool {
		return g.home.Withholds(proof, cluster.TopicPartition{Topic: topic, Partition: h.Partition})
	})
}

// available returns those of the wanted tasks that no reset keeps from a member, and whether these are all.
func (g *Group) available(m *member, wanted []held) (_ []held, isAll bool) {
	n := len(wanted)
	wanted = slices.DeleteFunc(wanted, func(h held) bool { return g.isWithheld(h, m.proof) })
	return wanted, len(wanted) == n
}
