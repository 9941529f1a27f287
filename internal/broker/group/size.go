package group

import (
	"cmp"
	"strconv"

	"klamm/internal/protocol/cluster"
)

// The leader's answer and the group's record contain the metadata of all members. If either is too large, the group can
// never finish its rebalance. So a group only admits the members that fit.

// SizeLimit limits the members of a group together, with their names and metadata.
type SizeLimit struct {
	Bytes   int    // 0 for no limit
	Setting string // that determines Bytes
}

// SetSizeLimit sets the limit for later joins. A group that is above it keeps its members until they join again.
func (c *Core) SetSizeLimit(l SizeLimit) { c.sizeLimit = l }

// MemberTooLarge reports that a member was refused or removed because of the SizeLimit. It requires no action.
type MemberTooLarge struct {
	Group, ClientID, ClientHost string
	Bytes                       int // of the member
	Limit                       SizeLimit
}

func (MemberTooLarge) effect() {}

// memberFieldBytes is the size of the numbers and lengths of a member in the group's record.
const memberFieldBytes = 24

// sizeOf returns the size of a member with these protocols and names. Any of the protocols may be selected.
func sizeOf(protocols []Protocol, names ...string) (size int) {
	for _, p := range protocols {
		size = max(size, len(p.Metadata))
	}
	for _, name := range names {
		size += len(name)
	}
	return size + memberFieldBytes
}

// size returns the size of the member after the join.
func (e *Join) size() int {
	return sizeOf(e.Protocols, cmp.Or(e.MemberID, e.NewMemberID), e.InstanceID, e.ClientID, e.ClientHost)
}

// fits reports whether members of this total size fit. Several members must leave as much room as the largest one
// takes, so that it cannot take the room for the others' assignments.
func (l SizeLimit) fits(total, largest int) bool {
	return total+largest <= l.Bytes || total == largest && total <= l.Bytes
}

// makeRoom decides on a join. If the member does not fit, it is refused, unless another one has more than twice its
// size. Then that one has to go, so that a large member cannot keep the others out by joining first.
func (c *Core) makeRoom(g *group, e *Join) (admitted bool, evicted *member) {
	own := g.members[e.MemberID]
	if e.MemberID == "" && e.InstanceID != "" {
		own = g.members[g.static[e.InstanceID]]
	}
	size := e.size()
	total := g.size + size
	if own != nil {
		total -= own.size
	}
	if c.sizeLimit.Bytes == 0 || 2*total <= c.sizeLimit.Bytes { // most joins need not look at the other members
		return true, nil
	}
	largest := size
	for _, m := range g.inOrder() {
		if m != own && m.size > largest {
			largest, evicted = m.size, m
		}
	}
	switch {
	case c.sizeLimit.fits(total, largest):
		return true, nil
	case largest > 2*size:
		return true, evicted
	}
	return false, nil
}

// refuseLarge refuses a join that does not fit.
func (c *Core) refuseLarge(g *group, e Join) {
	c.effects = append(c.effects, MemberTooLarge{g.id, e.ClientID, e.ClientHost, e.size(), c.sizeLimit})
	c.turnAway(g, e)
}

// evict removes a member to make room. If it joins again, it is refused.
func (c *Core) evict(g *group, m *member) {
	c.effects = append(c.effects, MemberTooLarge{g.id, m.clientID, m.clientHost, m.size, c.sizeLimit})
	c.answerJoin(g, m, joinError(cluster.GroupMaxSizeReached, ""))
	c.drop(g, m, "member "+m.id+" with "+strconv.Itoa(m.size)+" bytes is too large for "+c.sizeLimit.Setting)
}
