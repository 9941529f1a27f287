package group

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/chunk"
	"klamm/internal/protocol/cluster"
)

// expireOffsets follows KIP-211. A group with members keeps the offsets of its subscribed topics. An empty group keeps
// all offsets for the retention time after it became empty. Offsets without a group are kept for the retention time
// after their commit. A group without members and offsets is removed.
//
// Kafka removes such an offset even if its topic keeps records for longer, and the group then skips or repeats them.
// With Config.KeepsOverdue, it stays until its partition has moved past it. A consumer would then reset it anyway.
func (c *Core) expireOffsets(e ExpireOffsets) {
	c.unusedBytes = 0
	c.touchAll()
	records := c.repeatOwed()
	for _, id := range sortedKeys(c.groups) {
		g := c.groups[id]
		for _, tp := range c.expired(g, e) {
			g.offsets.remove(tp, c.nextAppend)
			records = append(records, offsetTombstone(id, tp))
		}
		records = append(records, c.maybeEnd(g)...)
	}
	c.appendAll(records)
}

// expired lists the offsets of a group that go now.
func (c *Core) expired(g *Group, e ExpireOffsets) (tps []cluster.TopicPartition) {
	c.eachOverdue(g, c.now, e.Behind, func(tp cluster.TopicPartition, o offset, _ Time) {
		floor, isKnown := e.Floors[tp]
		if !c.keeps(o) || isKnown && o.offset < floor || e.Displaced[g.id] {
			tps = append(tps, tp)
		}
	})
	slices.SortFunc(tps, cluster.TopicPartition.Compare)
	return tps
}

// keeps reports whether an overdue offset waits for its records. An expiry that the client has chosen counts.
func (c *Core) keeps(o offset) bool { return c.cfg.KeepsOverdue && o.expires < 0 }

// eachOverdue visits the offsets whose retention time is over, with their ages. For an empty group, Kafka only counts
// the time since it became empty. klamm also considers later commits, which only operators make, so that offsets set by
// hand do not expire a minute later.
func (c *Core) eachOverdue(g *Group, now, behind Time, visit func(cluster.TopicPartition, offset, Time)) {
	s := g.Status()
	sinceEmpty := s.State == Empty && s.ProtocolType != ""
	if s.State == PreparingRebalance || s.State == CompletingRebalance || s.State != Empty && !s.knowsTopics() {
		return // the subscriptions are unknown
	}
	now += min(c.shift, 0, -behind) // if the clock was ahead when the term began, it is right now
	for tp, o := range g.offsets.all() {
		base := o.committed
		if sinceEmpty {
			base = max(base, s.Since)
		}
		over := now-base >= Time(c.cfg.OffsetsRetentionMs)
		if o.expires >= 0 { // the client has set the expiry, as old versions can
			over = now >= o.expires
		}
		if over && (s.State == Empty || !g.members.Reads(tp.Topic)) && !g.undecided(tp) {
			visit(tp, o, now-base)
		}
	}
}

// Overdue describes the offsets that a group only has because of Config.KeepsOverdue.
type Overdue struct {
	Group string
	Age   Time // of the youngest
	Bytes int  // that their removal frees
}

// Overdue returns the groups with such offsets, and adds their partitions to a set. For behind, see ExpireOffsets.
func (c *Core) Overdue(now, behind Time, partitions map[cluster.TopicPartition]bool) (all []Overdue) {
	if c.loading {
		return nil
	}
	for _, g := range c.groups {
		x, count := Overdue{Group: g.id, Age: math.MaxInt64}, 0
		c.eachOverdue(g, now, behind, func(tp cluster.TopicPartition, o offset, age Time) {
			if c.keeps(o) {
				partitions[tp], count = true, count+1
				x.Age, x.Bytes = min(x.Age, age), x.Bytes+offsetMemory(tp, o)
			}
		})
		if count == g.offsets.numStored {
			x.Bytes = g.counted.Offsets
		}
		if count > 0 {
			all = append(all, x)
		}
	}
	return all
}

// maybeEnd removes an empty group without offsets. It returns tombstones for the caller to write.
func (c *Core) maybeEnd(g *Group) []Record {
	if g.hasState() {
		return nil
	}
	return g.end("no members and no offsets are left")
}

// appendAll writes tombstones.
func (c *Core) appendAll(records []Record) { c.appendTombstones(records, func(cluster.ErrorCode) {}) }

// tombstoneBatchBytes limits the size of the keys and notes in one batch of tombstones, unless a single one is longer.
// The log refuses a batch above max.message.bytes as a whole, including the tombstones of unrelated groups.
const tombstoneBatchBytes = 64 << 10

// appendTombstones writes tombstones in batches of limited size. It calls then when all appends have a result, with the
// first error. It does not call then if there are no records. The next round of expiry repeats tombstones that failed.
func (c *Core) appendTombstones(records []Record, then func(cluster.ErrorCode)) {
	batches := chunk.BySize(records, tombstoneBatchBytes, func(r Record) int { return len(r.Key) + len(r.Note) })
	left, failure := len(batches), cluster.None
	for _, batch := range batches {
		c.append(batch, func(code cluster.ErrorCode) {
			if code != cluster.None {
				c.owe(batch)
			}
			if failure == cluster.None {
				failure = code
			}
			if left--; left == 0 {
				then(failure)
			}
		})
	}
}

// owed is a deletion whose tombstone the log may lack.
type owed struct {
	group string
	tp    *cluster.TopicPartition // nil for the group's own record
}

// owe notes tombstones that the log may lack. Without them, a later load brings deleted groups and offsets back. Groups
// then skip the first records of a topic that was deleted and created again.
func (c *Core) owe(tombstones []Record) {
	for _, r := range tombstones {
		var o owed
		offset, group := kmsg.NewOffsetCommitKey(), kmsg.NewGroupMetadataKey()
		if binary.BigEndian.Uint16(r.Key) < 2 && offset.ReadFrom(r.Key) == nil {
			o = owed{offset.Group, &cluster.TopicPartition{Topic: offset.Topic, Partition: offset.Partition}}
		} else if group.ReadFrom(r.Key) == nil {
			o = owed{group: group.Group}
		}
		c.owed[string(r.Key)] = o
	}
}

// repeatOwed returns the tombstones to write again. A group or an offset that exists again has a later record.
func (c *Core) repeatOwed() (records []Record) {
	for _, key := range sortedKeys(c.owed) {
		o := c.owed[key]
		again := false
		if g := c.groups[o.group]; g != nil && o.tp != nil {
			if g.undecided(*o.tp) {
				continue
			}
			_, again = g.offsets.lookup(*o.tp)
		} else {
			again = g != nil
		}
		delete(c.owed, key)
		if !again {
			records = append(records, Record{Key: []byte(key)})
		}
	}
	return records
}
