package group

import "klamm/internal/protocol/cluster"

// The approximate memory of the parts of a group, without names and metadata.
const (
	groupBytes   = 2000
	offsetBytes  = 240
	stagingBytes = 600 // for each producer with offsets in an open transaction
)

// Size is the approximate memory of groups. A group with members counts as part of them, because it runs.
type Size struct{ Offsets, Members int }

// Size returns the memory of all groups. It does not include those of a load that has not ended.
func (c *Core) Size() Size { return c.size }

// SizeLimit limits the members of a classic group together, with their names and metadata.
type SizeLimit struct {
	Bytes   int    // 0 for no limit
	Setting string // that determines Bytes
}

// SetSizeLimit sets the limit for later joins. A group that is above it keeps its members until they join again.
func (c *Core) SetSizeLimit(l SizeLimit) { c.sizeLimit = l }

// Growth is a way in which a request adds to the Size.
type Growth uint8

// The ways to grow.
const (
	NewMember    Growth = iota
	LargerMember        // it joins again with more metadata, or the assignments have grown
	NewGroup            // the first offsets of a group without members
	MoreOffsets
)

// SetRoom sets the function that decides whether a request may add to the Size. Refused requests get POLICY_VIOLATION.
// Requests that only replace state need no room.
func (c *Core) SetRoom(has func(Growth) bool) { c.room = has }

// SetReserve sets the function that keeps some bytes for the members of a group until the step ends, if there is room.
func (c *Core) SetReserve(reserve func(bytes int) bool) { c.reserve = reserve }

func (c *Core) hasRoom(g Growth) bool { return c.room == nil || c.room(g) }

// hasRoomToCommit reports whether the commit only replaces offsets, or may add some. A transaction may replace them,
// too, so a partition can have two. entries are those of the commit's offsets.
func (c *Core) hasRoomToCommit(g *Group, e *Commit, entries []*offsetEntry) bool {
	for i := range e.Offsets {
		o := &e.Offsets[i]
		old, has := entries[i].stored()
		if has && len(o.Metadata) <= len(old.metadata)+metadataSlack(old.metadata) && (e.Txn == nil || !g.stagedByOthers(e.Txn.ID, o.TopicPartition)) {
			continue
		}
		if g.offsets.numStored+g.Status().Members == 0 {
			return c.hasRoom(NewGroup)
		}
		return c.hasRoom(MoreOffsets)
	}
	return true
}

// metadataSlack lets short metadata vary, such as the timestamps that Kafka Streams commits.
func metadataSlack(old string) int { return max(100-len(old), 0) }

func (o *committed) stagedByOthers(producer int64, tp cluster.TopicPartition) bool {
	for other, staged := range o.txn {
		if other != producer && len(staged[tp]) > 0 {
			return true
		}
	}
	return false
}

func offsetMemory(tp cluster.TopicPartition, v offset) int {
	return offsetBytes + len(tp.Topic) + len(v.metadata)
}

// memory returns the size of a group from its counts, so that a request costs the same in a group of any size.
func (g *Group) memory() Size {
	status := g.Status()
	own := groupBytes + len(g.id) + len(status.ProtocolType) + status.Kept
	s := Size{Offsets: g.offsets.bytes + g.stagedBytes + g.offsets.appending*offsetBytes + len(g.txn)*stagingBytes}
	if status.Members == 0 && !status.InUse {
		s.Offsets += own
		return s
	}
	s.Members = own + g.members.Memory()
	return s
}

// touch notes that the present step may change the size of a group.
func (c *Core) touch(g *Group) {
	if g != nil && !g.touched {
		g.touched = true
		c.touched = append(c.touched, g)
	}
}

func (c *Core) touchAll() {
	for _, g := range c.groups {
		c.touch(g)
	}
}

// recount updates the Size after a step.
func (c *Core) recount() {
	for _, g := range c.touched {
		var now Size
		if c.groups[g.id] == g {
			g.offsets.shrink()
			now = g.memory()
		}
		c.size.Offsets += now.Offsets - g.counted.Offsets
		c.size.Members += now.Members - g.counted.Members
		g.counted, g.touched = now, false
	}
	c.touched = nil
}
