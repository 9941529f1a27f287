package consumer

import (
	"klamm/internal/broker/group"
	"klamm/internal/broker/group/assign"
	"klamm/internal/protocol/cluster"
)

// CheckCommit implements group.Membership.
func (g *Group) CheckCommit(e *group.Commit) cluster.ErrorCode { return g.MayCommit(e, g.heldSince) }

// CheckFetch implements group.Membership.
func (g *Group) CheckFetch(e *group.FetchOffsets) cluster.ErrorCode {
	return g.MayFetch(e, g.heldSince)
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
