package group

import (
	"encoding/binary"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/chunk"
	"klamm/internal/protocol/cluster"
)

// expireOffsets follows KIP-211. A group with members keeps the offsets of its subscribed topics. An empty group keeps
// all offsets for the retention time after it became empty. Offsets without a group are kept for the retention time
// after their commit. A group without members and offsets is removed.
func (c *Core) expireOffsets(behind Time) {
	c.unusedBytes = 0
	c.touchAll()
	records := c.repeatOwed()
	for _, id := range sortedKeys(c.groups) {
		g := c.groups[id]
		for _, tp := range c.expired(g, behind) {
			g.offsets.remove(tp, c.nextAppend)
			records = append(records, offsetTombstone(id, tp))
		}
		records = append(records, c.maybeEnd(g)...)
	}
	c.appendAll(records)
}

// expired lists the expired offsets. For an empty group, Kafka only counts the time since it became empty. klamm also
// considers later commits, which only operators make, so that offsets set by hand do not expire a minute later.
func (c *Core) expired(g *Group, behind Time) (tps []cluster.TopicPartition) {
	s := g.Status()
	sinceEmpty := s.State == Empty && s.ProtocolType != ""
	if s.State == PreparingRebalance || s.State == CompletingRebalance || s.State != Empty && !s.knowsTopics() {
		return nil // the subscriptions are unknown
	}
	now := c.now + min(c.shift, 0, -behind) // if the clock was ahead when the term began, it is right now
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
			tps = append(tps, tp)
		}
	}
	slices.SortFunc(tps, cluster.TopicPartition.Compare)
	return tps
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
