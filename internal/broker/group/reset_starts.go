package group

import (
	"slices"

	"klamm/internal/protocol/cluster"
)

// A member that gets a partition back without an offset follows auto.offset.reset. With "latest" it skips what was
// written while it had to wait. So some resets lend it the start of the log: the response to its OffsetFetch has that
// offset, but nothing is committed. Otherwise a group that never commits would begin there at each restart.

// lending is the part of a reset that does this.
type lending struct {
	// deleted is the topic whose deletion is the reason for the reset, or zero. If the group had offsets there, it is
	// lent the start of the next topic with the name, for ReachMs.
	deleted cluster.TopicID
	// deletedAt is when this coordinator has learnt of that deletion, or has loaded its unfinished reset.
	deletedAt Time
	// starts has the log start offsets of a restored topic, unless they are 0. Members only get them if lends is set.
	starts map[int32]int64
	lends  bool
	// lent has the partitions of that next topic whose start a member has got, sorted. Only there does a committed
	// offset prove that the group has read all records before it, which a merge needs to know.
	lent []int32
}

// lend fills in an offset that the group lacks, if a reset has one.
func (g *Group) lend(r *reset, o *FetchedOffset) {
	topic, exists := g.c.topics.ByName(o.Topic)
	if !r.lends || !exists || topic.ID == r.deleted || r.deleted.IsZero() && !r.isOpen(g.c.now) {
		return
	}
	o.Offset = r.starts[o.Partition]
	if at, isKnown := slices.BinarySearch(r.lent, o.Partition); !isKnown && !r.deleted.IsZero() {
		r.lent = slices.Insert(r.lent, at, o.Partition)
		g.c.storeResets(g.id, o.Topic)
	}
}

// readsFromStart reports whether the group is known to have begun at offset 0 of a partition.
func (g *Group) readsFromStart(tp cluster.TopicPartition) bool {
	return slices.ContainsFunc(g.resetsIn(tp.Topic), func(r *reset) bool {
		_, isLent := slices.BinarySearch(r.lent, tp.Partition)
		return isLent
	})
}

// hadOffsets reports whether the group has recently lost offsets with an earlier topic of a name.
func (g *Group) hadOffsets(topic string) bool {
	return slices.ContainsFunc(g.resetsIn(topic), func(r *reset) bool { return !r.deleted.IsZero() && r.lends })
}

// resetDeleted makes the members give up deleted topics, because clients keep their positions by name. They would skip
// the records of the next topic up to there. committed has the topics in which the group had offsets.
func (g *Group) resetDeleted(ids map[string]cluster.TopicID, committed map[string]bool) {
	var revoked string
	for _, topic := range sortedKeys(ids) {
		r := reset{kind: dropped, lending: lending{deleted: ids[topic], deletedAt: g.c.now}}
		r.lends = committed[topic] || g.hadOffsets(topic)
		// The offsets in earlier resets are those of the deleted topic. In the next one, keepSomeOffset would take the
		// offset before a stale range for a safe one, and the group would skip all records up to it.
		for _, old := range g.resetsIn(topic) {
			if old.deleted.IsZero() {
				old.starts, old.stale, old.lends = nil, nil, false
			}
		}
		if g.isReading(topic) {
			r.number, revoked = g.c.nextReset(), topic
		} else {
			r.until = g.c.now // nobody owes anything
		}
		if !r.deleted.IsZero() && (r.number != 0 || r.lends) {
			g.addReset(topic, r)
		}
	}
	if revoked != "" {
		g.revoker().Revoke("topic " + revoked + " was deleted")
	}
}
