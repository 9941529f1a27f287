package epochs

import (
	"slices"

	"klamm/internal/broker/group"
	"klamm/internal/protocol/cluster"
)

// HeldSince reports whether a member has held a partition without a break since an epoch.
type HeldSince[M Member] func(m M, tp cluster.TopicPartition, epoch int32) bool

// MayCommit does the work of Membership.CheckCommit. A member at an earlier epoch may commit for the partitions that it
// has held since then (KIP-1251), so that its commits and transactions succeed while other members rebalance.
func (r *Roster[M]) MayCommit(e *group.Commit, heldSince HeldSince[M]) cluster.ErrorCode {
	m, found := r.Members[e.MemberID]
	switch {
	case e.Generation < 0 && len(r.Members) == 0:
		return cluster.None // the sender is an operator, or a consumer that assigns its partitions itself
	case e.Generation < 0 && e.MemberID == "" && e.InstanceID == "" && e.Txn != nil:
		return cluster.None // producers before TxnOffsetCommit v3 do not name the member
	case !found:
		return cluster.UnknownMemberID
	}
	isStale := func(o group.CommitOffset) bool { return !heldSince(m, o.TopicPartition, e.Generation) }
	switch known := m.Standing(); {
	case e.BeforeEpochs && !known.Classic:
		return cluster.UnsupportedVersion
	case e.Generation >= 0 && e.Generation == known.Epoch:
		return cluster.None
	case e.Generation >= 0 && e.Generation < known.Epoch && !slices.ContainsFunc(e.Offsets, isStale):
		return cluster.None
	case known.Classic || e.Txn != nil && !e.ReportsUnknownGroup: // these clients do not know STALE_MEMBER_EPOCH
		return cluster.IllegalGeneration
	}
	return cluster.StaleMemberEpoch
}

// MayFetch does the work of Membership.CheckFetch, with the rule of commits. Kafka demands the present epoch, and some
// clients start from their reset position when they get the error.
func (r *Roster[M]) MayFetch(e *group.FetchOffsets, heldSince HeldSince[M]) cluster.ErrorCode {
	m, found := r.Members[e.MemberID]
	switch {
	case e.MemberID == "" && !e.ClaimsMember:
		return cluster.None
	case !found:
		return cluster.UnknownMemberID
	}
	isStale := func(tp cluster.TopicPartition) bool { return !heldSince(m, tp, e.MemberEpoch) }
	switch known := m.Standing(); {
	case known.Classic, e.MemberEpoch == known.Epoch:
		return cluster.None
	case e.MemberEpoch <= Join || e.MemberEpoch > known.Epoch || slices.ContainsFunc(e.Partitions, isStale):
		return cluster.StaleMemberEpoch
	}
	return cluster.None
}
