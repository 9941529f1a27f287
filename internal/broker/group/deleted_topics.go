package group

import (
	"cmp"
	"maps"
	"slices"

	"klamm/internal/protocol/cluster"
)

// CommittedPartition is a partition with committed offsets. The id is zero for offsets that have none.
type CommittedPartition struct {
	cluster.TopicPartition
	TopicID cluster.TopicID
	Last    Time // time of day of the last commit
}

// Committed lists the partitions with committed offsets, including those of open transactions, in no particular order.
// It may be called during a load.
func (c *Core) Committed() []CommittedPartition {
	last := map[CommittedPartition]Time{}
	note := func(g *Group, tp cluster.TopicPartition) {
		o := g.newest(tp).shifted(c.shift)
		p := CommittedPartition{TopicPartition: tp, TopicID: o.topicID}
		last[p] = max(last[p], o.committed)
	}
	for _, g := range c.groups {
		for tp := range g.offsets.partitions() {
			note(g, tp)
		}
		for _, staged := range g.txn {
			for tp := range staged {
				note(g, tp)
			}
		}
	}
	all := make([]CommittedPartition, 0, len(last))
	for p, at := range last {
		p.Last = at
		all = append(all, p)
	}
	return all
}

// newest returns the offset of a partition with the last record, also if its transaction is open.
func (o *committed) newest(tp cluster.TopicPartition) offset {
	last := o.offsets.of(tp)
	for _, pending := range o.txn {
		for _, v := range pending[tp] {
			if v.order > last.order {
				last = v.offset
			}
		}
	}
	return last
}

// removePartitions removes the offsets of deleted partitions and writes their tombstones.
func (c *Core) removePartitions(e PartitionsDeleted) {
	for _, k := range c.kinds {
		k.Handle(e)
	}
	c.keepStarts(e)
	c.removeOffsets(e.TopicIDs, func(g *Group) []cluster.TopicPartition {
		if len(e.Successors) == 0 {
			return e.Partitions
		}
		return slices.DeleteFunc(slices.Clone(e.Partitions), func(tp cluster.TopicPartition) bool {
			next, has := e.Successors[tp.Topic]
			return has && g.newest(tp).topicID == next
		})
	})
}

// keepStarts saves the log start offset for the deleted partitions that a group reads without an offset. Its members
// lose their positions with the topic, and with auto.offset.reset=latest they would skip the first records after a
// restore. The real positions are not known, and no later offset is safe. A group that never commits gets none, because
// it would begin there at each restart.
func (c *Core) keepStarts(e PartitionsDeleted) {
	var records []Record
	var starts []DroppedOffset
	for _, name := range sortedKeys(c.groups) {
		g := c.groups[name]
		if s := g.Status(); s.Members == 0 || s.Epoch == 0 || !s.knowsTopics() {
			continue
		}
		for _, tp := range e.Partitions {
			if !g.hasOffsets() && !g.hadOffsets(tp.Topic) {
				continue
			}
			start := offset{topicID: e.TopicIDs[tp.Topic], leaderEpoch: -1, committed: NeverCommitted - c.shift, expires: -1}
			if _, has := g.offsets.lookup(tp); has || start.topicID.IsZero() || !g.members.Reads(tp.Topic) {
				continue
			}
			starts = append(starts, c.dropped(name, tp, start))
			if !g.undecided(tp) { // a tombstone would remove that commit from the log
				value := offsetRecord(name, tp, start.shifted(c.shift)).Value
				records = append(records, droppingTombstone(name, tp, start.topicID, value))
			}
		}
	}
	c.appendAll(records)
	c.dropOffsets(starts)
}

// removeReplaced removes the offsets of topics that were deleted and created again. Groups would skip the records of
// the new topics up to these offsets.
func (c *Core) removeReplaced(e TopicsReplaced) {
	c.removeOffsets(nil, func(g *Group) []cluster.TopicPartition {
		return slices.DeleteFunc(g.partitions(), func(tp cluster.TopicPartition) bool {
			return g.offsets.isInFlight(tp) || !e.outdates(tp.Topic, g.newest(tp).shifted(c.shift))
		})
	})
}

// outdates reports whether an offset belongs to an earlier topic with the name.
func (e TopicsReplaced) outdates(topic string, o offset) bool {
	if o.topicID.IsZero() {
		at, replaced := e.Deleted[topic]
		return replaced && o.committed < at
	}
	present := e.IDs[topic]
	return !present.IsZero() && present != o.topicID
}

// HasMembers reports whether any group has members. It may be called during a load.
func (c *Core) HasMembers() bool {
	for _, g := range c.groups {
		if g.Status().Members > 0 {
			return true
		}
	}
	return false
}

// resetMissed begins the resets of deletions that the log lacks, for the groups without offsets in those topics. The
// other groups get theirs when their offsets are removed. A member that has read but not yet committed would otherwise
// commit its position into the next topic of the name, and the group would skip the records before it.
func (c *Core) resetMissed(e DeletionsFound) {
	groups := sortedKeys(c.groups)
	for _, topic := range sortedKeys(e.Topics) {
		d := e.Topics[topic]
		if present, _ := c.topics.ByName(topic); present.ID == d.ID {
			continue // PartitionsDeleted is still to arrive
		}
		isAfter := func(r *reset) bool {
			return r.deleted == d.ID || r.until == 0 || r.until-drainMs+c.shift >= Time(d.AtMs)
		}
		for _, id := range groups {
			g := c.groups[id]
			if g.isReading(topic) && !g.hasOffsetsIn(topic) && !slices.ContainsFunc(g.resetsIn(topic), isAfter) {
				g.resetDeleted(map[string]cluster.TopicID{topic: d.ID}, nil)
			}
		}
	}
}

// removeOffsets removes the selected offsets of each group and writes their tombstones. topicIDs are for offsets
// without one. A group that is left with nothing stays until the next round of expiry, as in Kafka 4, because scripts
// delete groups after their topics.
func (c *Core) removeOffsets(topicIDs map[string]cluster.TopicID, selected func(*Group) []cluster.TopicPartition) {
	var records []Record
	var dropped []DroppedOffset
	c.touchAll()
	for _, name := range sortedKeys(c.groups) {
		g, ids, committed := c.groups[name], map[string]cluster.TopicID{}, map[string]bool{}
		maps.Copy(ids, topicIDs)
		for _, tp := range selected(g) {
			o, has := g.offsets.lookup(tp)
			if !has && !g.undecided(tp) {
				continue
			}
			o.topicID = cmp.Or(o.topicID, g.newest(tp).topicID, topicIDs[tp.Topic])
			var value []byte
			if has {
				d := c.dropped(name, tp, o)
				d.FromStart = g.readsFromStart(tp)
				dropped, value = append(dropped, d), offsetRecord(name, tp, o.shifted(c.shift)).Value
			}
			ids[tp.Topic], committed[tp.Topic] = o.topicID, true
			c.keepOrphans(g, tp, o.topicID)
			g.forget(tp, c.nextAppend)
			records = append(records, droppingTombstone(name, tp, o.topicID, value))
		}
		g.resetDeleted(ids, committed)
	}
	c.appendAll(records)
	c.dropOffsets(dropped)
}
