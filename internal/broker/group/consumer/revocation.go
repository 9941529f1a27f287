package consumer

import (
	"slices"

	"klamm/internal/broker/group"
	"klamm/internal/broker/group/assign"
	"klamm/internal/protocol/cluster"
)

// In a reset of positions, the targets stay. A member gives up the partitions as if another one were to get them, and
// then waits for them as if that one still held them. Its proof is a further heartbeat, so the response that takes them
// away is never the one that returns them. A classic member has the proof of classic.Progress.

var _ group.Revoker = (*Group)(nil) // with the methods of its roster

// Revoke implements group.Revoker. Members that have none of the partitions owe nothing, and the others learn of the
// reset with their next heartbeats.
func (g *Group) Revoke(string) {
	for _, m := range g.Sorted() {
		g.prove(m)
	}
}

// Reader implements epochs.Member.
func (m *member) Reader() group.Reader {
	who := group.WaitingMember{MemberID: m.id, InstanceID: m.instance, ClientID: m.clientID, ClientHost: m.clientHost}
	return group.Reader{WaitingMember: who, Proof: m.resets.Proof, Applied: m.resets.Applied()}
}

// prove raises the proof of a member of the consumer protocol if it has no position that a reset has outdated.
func (g *Group) prove(m *member) {
	if m.isClassic() || m.resets.Proof == g.LatestReset() || g.mayHoldUnassigned(m) {
		return
	}
	if m.epoch == PauseEpoch || !g.home.MayWithhold() || len(m.revoking) == 0 && !g.holdsWithheld(m, m.resets.Proof) {
		m.resets.Proof = g.LatestReset()
	}
}

// mayHoldUnassigned reports whether a member may have a position that a reset has outdated, in a partition that its
// assignment lacks.
func (g *Group) mayHoldUnassigned(m *member) bool {
	return m.mayHaveMore && g.home.MayWithhold() &&
		slices.ContainsFunc(m.target, func(p assign.Partition) bool { return g.mayBeWithheld(p, m.resets.Proof) })
}

// checkOwned compares the assignment of a member, which may be nil, with the partitions that it reports.
func (g *Group) checkOwned(m *member, owned []assign.Partition) *cluster.APIError {
	switch {
	case m == nil || !m.mayHaveMore:
	case m.hasAll(owned):
		m.mayHaveMore = false
	case g.mayHoldUnassigned(m):
		return g.FenceForReset()
	}
	return nil
}

// holdsWithheld reports whether a partition is assigned to a member that it must not have with a proof.
func (g *Group) holdsWithheld(m *member, proof group.ResetNumber) bool {
	return g.home.MayWithhold() && slices.ContainsFunc(m.assigned, func(h held) bool {
		return g.mayBeWithheld(h.Partition, proof)
	})
}

// mayBeWithheld is isWithheld for any topic. Clients keep positions by name, and a topic that the group does not know
// may have had that of a reset.
func (g *Group) mayBeWithheld(p assign.Partition, proof group.ResetNumber) bool {
	return g.topicIDs[p.Topic] == nil || g.isWithheld(p, proof)
}

// isWithheld reports whether a member with a proof must not have a partition of a topic that the group subscribes to.
func (g *Group) isWithheld(p assign.Partition, proof group.ResetNumber) bool {
	return g.home.MayWithhold() && g.home.Withholds(proof, cluster.TopicPartition{Topic: g.topicIDs[p.Topic].Name, Partition: p.Index})
}

// available returns those of the wanted partitions that no reset keeps from a member, and whether these are all.
func (g *Group) available(m *member, wanted []assign.Partition) (_ []assign.Partition, isAll bool) {
	n := len(wanted)
	wanted = slices.DeleteFunc(wanted, func(p assign.Partition) bool { return g.isWithheld(p, m.resets.Proof) })
	return wanted, len(wanted) == n
}

// mustJoinForReset reports whether a classic member has partitions to give up, or a proof to confirm.
func (g *Group) mustJoinForReset(m *member) bool {
	if !g.home.Owes(m.resets.Proof) {
		return false
	}
	return g.home.Owes(m.resets.Applied()) || !g.home.HasWithheldTopic()
}
