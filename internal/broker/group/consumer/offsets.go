package consumer

import (
	"slices"

	"klamm/internal/broker/group"
	"klamm/internal/broker/group/assign"
	"klamm/internal/protocol/cluster"
)

// CheckCommit implements group.Membership. A member at an earlier epoch may commit for the partitions that it has held
// since then (KIP-1251), so that its commits and transactions succeed while other members rebalance.
func (g *Group) CheckCommit(e *group.Commit) cluster.ErrorCode {
	m := g.members[e.MemberID]
	isStale := func(o group.CommitOffset) bool { return !g.heldSince(m, o.TopicPartition, e.Generation) }
	switch {
	case e.Generation < 0 && len(g.members) == 0:
		return cluster.None // the sender is an operator, or a consumer that assigns its partitions itself
	case e.Generation < 0 && e.MemberID == "" && e.InstanceID == "" && e.Txn != nil:
		return cluster.None // producers before TxnOffsetCommit v3 do not name the member
	case m == nil:
		return cluster.UnknownMemberID
	case e.BeforeEpochs && !m.isClassic():
		return cluster.UnsupportedVersion
	case e.Generation >= 0 && (e.Generation == m.epoch || e.Generation < m.epoch && !slices.ContainsFunc(e.Offsets, isStale)):
		return cluster.None
	case m.isClassic() || e.Txn != nil && !e.ReportsUnknownGroup: // these clients do not know STALE_MEMBER_EPOCH
		return cluster.IllegalGeneration
	}
	return cluster.StaleMemberEpoch
}

// CheckFetch implements group.Membership. It has the rule of commits. Kafka demands the present epoch, and some clients
// start from their reset position when they get the error.
func (g *Group) CheckFetch(e *group.FetchOffsets) cluster.ErrorCode {
	m := g.members[e.MemberID]
	isStale := func(tp cluster.TopicPartition) bool { return !g.heldSince(m, tp, e.MemberEpoch) }
	switch {
	case e.MemberID == "" && !e.ClaimsMember:
		return cluster.None
	case m == nil:
		return cluster.UnknownMemberID
	case m.isClassic(), e.MemberEpoch == m.epoch:
		return cluster.None
	case e.MemberEpoch <= JoinEpoch || e.MemberEpoch > m.epoch || slices.ContainsFunc(e.Partitions, isStale):
		return cluster.StaleMemberEpoch
	}
	return cluster.None
}

// heldSince reports whether a member has held a partition without a break since an epoch.
func (g *Group) heldSince(m *member, tp cluster.TopicPartition, epoch int32) bool {
	t, _ := g.Topics().ByName(tp.Topic)
	p := assign.Partition{Topic: t.ID, Index: tp.Partition}
	h, found := findHeld(m.assigned, p)
	if !found {
		h, found = findHeld(m.revoking, p)
	}
	return found && h.since <= epoch
}
