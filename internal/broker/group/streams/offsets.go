package streams

import (
	"slices"

	"klamm/internal/broker/group"
	"klamm/internal/protocol/cluster"
)

// Reads implements group.Membership. Members read their sources and repartition topics with the group's offsets.
func (g *Group) Reads(topic string) bool {
	if len(g.Members) == 0 {
		return false
	}
	_, isRead := g.topology.readers[topic]
	return isRead
}

// CheckCommit implements group.Membership. A member may read an auto-created topic before its next heartbeat. Such a
// transaction must abort, because the records come again after the merge.
func (g *Group) CheckCommit(e *group.Commit) cluster.ErrorCode {
	code := g.MayCommit(e, g.heldSince)
	if code == cluster.None && e.Txn != nil && e.Generation >= 0 && slices.ContainsFunc(e.Offsets, g.isOfOtherTopic) {
		return cluster.IllegalGeneration
	}
	return code
}

// CheckFetch implements group.Membership.
func (g *Group) CheckFetch(e *group.FetchOffsets) cluster.ErrorCode {
	return g.MayFetch(e, g.heldSince)
}

// heldSince reports whether the task of a partition has been active on a member without a break since an epoch.
func (g *Group) heldSince(m *member, tp cluster.TopicPartition, epoch int32) bool {
	i, isRead := g.topology.readers[tp.Topic]
	if !isRead {
		return false
	}
	h, found := m.find(Task{g.topology.sorted[i].ID, tp.Partition})
	return found && h.role == Active && h.since <= epoch
}
