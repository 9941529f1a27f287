package classic

import (
	"cmp"
	"strconv"

	"klamm/internal/broker/group"
	"klamm/internal/protocol/cluster"
)

// The leader's answer and the group's record contain the metadata of all members. If either is too large, the group can
// never finish its rebalance. So a group only admits the members that fit.

// MemberTooLarge reports that a member was refused or removed because of the SizeLimit. It requires no action.
type MemberTooLarge struct {
	group.KindEffect
	Group, ClientID, ClientHost string
	Bytes                       int // of the member
	Limit                       group.SizeLimit
}

// memberFieldBytes is the size of the numbers and lengths of a member in the group's record.
const memberFieldBytes = 24

// sizeOf returns the size of a member with these protocols and names. Any of the protocols may be selected.
func sizeOf(protocols []group.Protocol, names ...string) (size int) {
	for _, p := range protocols {
		size = max(size, len(p.Metadata))
	}
	for _, name := range names {
		size += len(name)
	}
	return size + memberFieldBytes
}

// joinSize returns the size of the member after the join.
func joinSize(e *group.Join) int {
	return sizeOf(e.Protocols, cmp.Or(e.MemberID, e.NewMemberID), e.InstanceID, e.ClientID, e.ClientHost)
}

// fits reports whether members of this total size fit. Several members must leave as much room as the largest one
// takes, so that it cannot take the room for the others' assignments.
func fits(l group.SizeLimit, total, largest int) bool {
	return total+largest <= l.Bytes || total == largest && total <= l.Bytes
}

// makeRoom decides on a join. If the member does not fit, it is refused, unless another one has more than twice its
// size. Then that one has to go, so that a large member cannot keep the others out by joining first.
func (c *kind) makeRoom(g *Group, e *group.Join) (admitted bool, evicted *member) {
	own := g.members[e.MemberID]
	if e.MemberID == "" && e.InstanceID != "" {
		own = g.members[g.static[e.InstanceID]]
	}
	size := joinSize(e)
	total := g.size + size
	if own != nil {
		total -= own.size
	}
	if c.SizeLimit().Bytes == 0 || 2*total <= c.SizeLimit().Bytes { // most joins need not look at the other members
		return true, nil
	}
	largest := size
	for _, m := range g.inOrder() {
		if m != own && m.size > largest {
			largest, evicted = m.size, m
		}
	}
	switch {
	case fits(c.SizeLimit(), total, largest):
		return true, nil
	case largest > 2*size:
		return true, evicted
	}
	return false, nil
}

// refuseLarge refuses a join that does not fit.
func (c *kind) refuseLarge(g *Group, e group.Join) {
	c.Emit(MemberTooLarge{Group: g.id, ClientID: e.ClientID, ClientHost: e.ClientHost, Bytes: joinSize(&e), Limit: c.SizeLimit()})
	c.turnAway(g, e)
}

// evict removes a member to make room. If it joins again, it is refused.
func (c *kind) evict(g *Group, m *member) {
	c.Emit(MemberTooLarge{Group: g.id, ClientID: m.clientID, ClientHost: m.clientHost, Bytes: m.size, Limit: c.SizeLimit()})
	c.answerJoin(g, m, joinError(cluster.GroupMaxSizeReached, ""))
	c.drop(g, m, "member "+m.id+" with "+strconv.Itoa(m.size)+" bytes is too large for "+c.SizeLimit().Setting)
}

// The approximate memory of the parts of a group, without names and metadata.
const (
	memberBytes   = 700
	pendingBytes  = 1200 // with the longest member id
	protocolBytes = 100
)

// Memory implements group.Membership.
func (g *Group) Memory() int {
	return len(g.protocol) + g.membersMemory + g.assignedBytes + g.subscribedBytes + len(g.pending)*pendingBytes
}

// hasRoomToJoin compares the member with the one that it replaces.
func (c *kind) hasRoomToJoin(g *Group, e *group.Join) bool {
	m := g.members[e.MemberID]
	if e.MemberID == "" && e.InstanceID != "" {
		m = g.members[g.static[e.InstanceID]]
	}
	if m == nil {
		return c.HasRoom(group.NewMember)
	}
	return memberMemory(e.Protocols, m.id, m.instance, e.ClientID, e.ClientHost) <= m.memory || c.HasRoom(group.LargerMember)
}

func memberMemory(protocols []group.Protocol, names ...string) int {
	n := memberBytes
	for _, p := range protocols {
		n += protocolBytes + len(p.Name) + len(p.Metadata)
	}
	for _, name := range names {
		n += len(name)
	}
	return n
}
