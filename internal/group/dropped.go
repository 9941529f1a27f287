package group

import (
	"cmp"
	"slices"

	"klamm/internal/cluster"
)

// The offsets of a deleted topic leave the core as OffsetsDropped, and return if the topic is restored. Those of an
// open transaction leave it when the transaction commits.

// orphan is an offset of an open transaction whose topic was deleted.
type orphan struct {
	staged
	group   string
	tp      cluster.TopicPartition
	topicID cluster.TopicID
}

func (c *Core) dropped(group string, tp cluster.TopicPartition, topicID cluster.TopicID, o offset) DroppedOffset {
	o = o.shifted(c.shift)
	return DroppedOffset{group, topicID, CommitOffset{TopicPartition: tp, Offset: o.offset, LeaderEpoch: o.leaderEpoch, Metadata: o.metadata,
		CommitTimestamp: int64(o.committed), ExpireTimestamp: int64(o.expires)}}
}

// keepOrphans remembers the offsets that open transactions have for a deleted partition, unless a later commit has
// replaced them.
func (c *Core) keepOrphans(g *group, tp cluster.TopicPartition, topicID cluster.TopicID) {
	for producer, pending := range g.txn {
		for _, v := range pending[tp] {
			if v.order >= g.offsets[tp].order {
				c.orphans[producer] = append(c.orphans[producer], orphan{v, g.id, tp, topicID})
			}
		}
	}
}

// removeOrphans removes the selected orphans of a producer and returns them.
func (c *Core) removeOrphans(producer int64, selected func(staged) bool) (removed []orphan) {
	left := slices.DeleteFunc(c.orphans[producer], func(o orphan) bool {
		if selected(o.staged) {
			removed = append(removed, o)
		}
		return selected(o.staged)
	})
	if len(left) == 0 {
		delete(c.orphans, producer)
	} else {
		c.orphans[producer] = left
	}
	return removed
}

// dropOrphans reports the latest orphan of a committed transaction for each group and partition.
func (c *Core) dropOrphans(orphans []orphan) {
	byPlace := func(a, b orphan) int {
		return cmp.Or(cmp.Compare(a.group, b.group), a.tp.Compare(b.tp), slices.Compare(a.topicID[:], b.topicID[:]))
	}
	slices.SortStableFunc(orphans, func(a, b orphan) int { return cmp.Or(byPlace(a, b), b.compare(a.staged)) })
	var offsets []DroppedOffset
	for _, o := range slices.CompactFunc(orphans, func(a, b orphan) bool { return byPlace(a, b) == 0 }) {
		offsets = append(offsets, c.dropped(o.group, o.tp, o.topicID, o.offset))
	}
	if len(offsets) > 0 {
		c.effects = append(c.effects, OffsetsDropped{offsets})
	}
}

// accepts reports whether a restored offset may be stored. It only replaces an earlier one that was restored, too.
func (o *committed) accepts(restored CommitOffset) bool {
	old, has := o.offsets[restored.TopicPartition]
	isLater := cmp.Or(cmp.Compare(Time(restored.CommitTimestamp), old.restoredFrom), cmp.Compare(restored.Offset, old.offset)) > 0
	return !has || old.restoredFrom != 0 && isLater
}
