package group

import (
	"cmp"
	"maps"
	"slices"

	"klamm/internal/protocol/cluster"
)

// The offsets of a deleted topic leave the core as OffsetsDropped, and return if the topic is restored. Those of an
// open transaction leave it when the transaction commits. When all are saved, the core writes a receipt. A later core
// that finds the tombstones without the receipt drops the offsets again. So it does not matter when a coordinator dies.

// orphan is an offset of an open transaction whose topic was deleted.
type orphan struct {
	staged
	group string
	tp    cluster.TopicPartition
}

func (c *Core) dropped(group string, tp cluster.TopicPartition, o offset) DroppedOffset {
	o = o.shifted(c.shift)
	if o.restoredFrom == NeverCommitted { // it must still give way to a real one that is on its way from the trash
		o.committed = NeverCommitted
	}
	return DroppedOffset{Group: group, CommitOffset: CommitOffset{TopicPartition: tp, TopicID: o.topicID, Offset: o.offset, LeaderEpoch: o.leaderEpoch, Metadata: o.metadata,
		CommitTimestamp: int64(o.committed), ExpireTimestamp: int64(o.expires)}}
}

// dropOffsets passes offsets on to be saved. During a load they wait, because their receipt may follow.
func (c *Core) dropOffsets(offsets []DroppedOffset) {
	for _, o := range offsets {
		c.found[o.TopicID] = append(c.found[o.TopicID], o)
	}
	if !c.loading {
		c.dropFound()
	}
}

func (c *Core) dropFound() {
	for _, id := range slices.SortedFunc(maps.Keys(c.found), compareIDs) {
		c.unsaved[id]++
		c.effects = append(c.effects, OffsetsDropped{id, c.found[id]})
	}
	clear(c.found)
}

func compareIDs(a, b cluster.TopicID) int { return slices.Compare(a[:], b[:]) }

// IsSaving reports whether offsets of a deleted topic are on their way to the metadata store.
func (c *Core) IsSaving(id cluster.TopicID) bool { return c.unsaved[id] > 0 }

// hasOrphan reports whether an open transaction has an offset for a partition that was deleted and restored.
func (c *Core) hasOrphan(group string, tp cluster.TopicPartition) bool {
	for _, orphans := range c.orphans {
		for _, o := range orphans {
			if o.group != group || o.tp.Partition != tp.Partition {
				continue
			}
			if topic, exists := c.topics.ByName(tp.Topic); exists && topic.ID == o.topicID {
				return true
			}
		}
	}
	return false
}

func (c *Core) handleSaved(id cluster.TopicID) {
	if c.unsaved[id] > 0 {
		c.unsaved[id]--
		c.maybeWriteReceipt(id)
	}
}

// maybeWriteReceipt writes the receipt of a topic if its offsets are saved, and no open transaction can add one.
func (c *Core) maybeWriteReceipt(id cluster.TopicID) {
	if waiting, isOwed := c.unsaved[id]; !isOwed || waiting > 0 {
		return
	}
	for _, orphans := range c.orphans {
		if slices.ContainsFunc(orphans, func(o orphan) bool { return o.topicID == id }) {
			return
		}
	}
	delete(c.unsaved, id)
	c.append([]Record{receipt(id)}, func(cluster.ErrorCode) {}) // after an error, the next core saves the offsets again
}

// loadTombstoneNote processes the note of a tombstone, before the tombstone removes anything.
func (c *Core) loadTombstoneNote(group string, tp cluster.TopicPartition, note []byte) {
	id, value, ok := splitNote(note)
	if !ok {
		return
	}
	if tp.Topic == receiptTopic(id) {
		delete(c.found, id)
		return
	}
	o, has := c.parseOffset(value)
	if g := c.groups[group]; g != nil {
		c.keepOrphans(g, tp, id)
		// The log can have a later offset than the tombstone, if the result of an append or a marker was on its way.
		if stored, isStored := g.offsets.lookup(tp); isStored {
			o, has = stored, true
		}
	}
	if o.topicID = cmp.Or(o.topicID, id); has {
		c.dropOffsets([]DroppedOffset{c.dropped(group, tp, o)})
	}
}

// keepOrphans remembers the offsets that open transactions have for a deleted partition, unless a later commit has
// replaced them. topicID is for those without one.
func (c *Core) keepOrphans(g *Group, tp cluster.TopicPartition, topicID cluster.TopicID) {
	for producer, pending := range g.txn {
		for _, v := range pending[tp] {
			if v.topicID = cmp.Or(v.topicID, topicID); v.order >= g.offsets.of(tp).order {
				c.orphans[producer] = append(c.orphans[producer], orphan{v, g.id, tp})
			}
		}
	}
}

// endOrphans removes the selected orphans of a producer. If they are committed, it drops the latest for each group and
// partition.
func (c *Core) endOrphans(producer int64, commit bool, selected func(staged) bool) {
	ended := c.removeOrphans(producer, selected)
	if len(ended) == 0 {
		return
	}
	byPlace := func(a, b orphan) int {
		return cmp.Or(cmp.Compare(a.group, b.group), a.tp.Compare(b.tp), compareIDs(a.topicID, b.topicID))
	}
	slices.SortStableFunc(ended, func(a, b orphan) int { return cmp.Or(byPlace(a, b), b.compare(a.staged)) })
	var offsets []DroppedOffset
	for _, o := range slices.CompactFunc(ended, func(a, b orphan) bool { return byPlace(a, b) == 0 }) {
		offsets = append(offsets, c.dropped(o.group, o.tp, o.offset))
	}
	if commit {
		c.dropOffsets(offsets)
	}
	for _, o := range offsets {
		c.maybeWriteReceipt(o.TopicID)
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

// accepts reports whether a restored offset may be stored. It only replaces an earlier one that was restored, too.
func (o *committed) accepts(restored CommitOffset) bool {
	old, has := o.offsets.lookup(restored.TopicPartition)
	isLater := cmp.Or(cmp.Compare(Time(restored.CommitTimestamp), old.restoredFrom), cmp.Compare(restored.Offset, old.offset)) > 0
	return !has || old.restoredFrom != 0 && isLater
}
