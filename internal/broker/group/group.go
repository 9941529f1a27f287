package group

import "klamm/internal/protocol/cluster"

// State is a group's state (Kafka: GroupState).
type State uint8

// Group states. Only classic groups prepare and complete a rebalance, and only consumer groups and streams groups
// assign and reconcile.
const (
	Empty State = iota
	PreparingRebalance
	CompletingRebalance
	Stable
	Dead
	Assigning
	Reconciling
	NotReady // the topics of a streams group are missing or wrong
	stateCount
)

// String returns the protocol's name of the state.
func (s State) String() string {
	return [...]string{"Empty", "PreparingRebalance", "CompletingRebalance", "Stable", "Dead", "Assigning",
		"Reconciling", "NotReady"}[s]
}

// ConsumerProtocol is the protocol type of consumers, whose metadata the coordinator can parse (Kafka:
// ConsumerProtocol.PROTOCOL_TYPE).
const ConsumerProtocol = "consumer"

// Group has the committed offsets of a group id, and its membership. The offsets stay when the membership is replaced.
type Group struct {
	c       *Core
	id      string
	members Membership // nil if the group only stores offsets
	gone    bool       // removed from the core
	counted Size       // as the core has counted it
	touched bool       // in this step

	// doubtsNewMembers is set when a Cause has kept a partition from a new member.
	doubtsNewMembers bool

	displaced *displacement // only during a load

	committed
}

// open returns a group, which it creates if needed.
func (c *Core) open(id string) *Group {
	g := c.groups[id]
	if g == nil {
		g = &Group{c: c, id: id, committed: newCommitted()}
		c.groups[id] = g
	}
	return g
}

// ID returns the group id.
func (g *Group) ID() string { return g.id }

// Members returns the membership. It returns nil if g is nil or only stores offsets.
func (g *Group) Members() Membership {
	if g == nil {
		return nil
	}
	return g.members
}

// Status returns the status of the membership, or that of an empty classic group without a protocol type.
func (g *Group) Status() Status {
	if g.members == nil {
		return Status{Type: Classic, Since: -1}
	}
	return g.members.Status()
}

// SetMembers replaces the membership; m may be nil. The former one is closed with REBALANCE_IN_PROGRESS, and its
// tombstones are written. During a load nothing is written: the later record wins.
func (g *Group) SetMembers(m Membership) {
	old := g.members
	g.members = m
	switch {
	case old == nil:
	case !g.c.loading:
		g.Write(old.Tombstones()...)
		old.Close(cluster.RebalanceInProgress)
	case m != nil && old.Status().Type != Classic:
		g.displaced = &displacement{old: old, since: map[string]laterRecord{}}
	}
}

// Write stores records of a membership that the kind has applied already. They reach the log in their order, and
// those of one step in one batch if they fit. After a failure they are written again, so a kind never undoes a change.
// It holds its answers back instead, with Host.Answer.
func (g *Group) Write(records ...Record) { g.c.write(g.id, records) }

// Append writes records once, and calls then with the result in a later step. Unlike with Write, the caller applies
// the change in then. The records follow those of Write, and are dropped if the membership is replaced before that.
func (g *Group) Append(records []Record, then func(cluster.ErrorCode)) {
	c, members := g.c, g.members
	done := func(code cluster.ErrorCode) {
		c.touch(g)
		then(code)
	}
	c.whenStored(g.id, func(code cluster.ErrorCode) {
		switch {
		case code != cluster.None:
			c.later(func() { done(code) })
		case g.gone || g.members != members:
			c.later(func() { done(cluster.RebalanceInProgress) })
		default:
			c.append(records, done)
		}
	})
}

// hasState reports whether the group has members or offsets, or is in use otherwise.
func (g *Group) hasState() bool {
	s := g.Status()
	return s.State != Empty || s.InUse || g.hasOffsets()
}

const (
	// unusedGroupBytes is the approximate memory of a group without members and offsets, besides its names.
	unusedGroupBytes = 2 << 10
	// unusedBytesMax limits the memory of such groups, which would otherwise take the room of others.
	unusedBytesMax = 256 << 10
)

// MaybeForget removes an empty group without offsets that was never stored. A stored one stays until the next round of
// expiry, unless there are too many. (Kafka keeps all of them until then.) Kinds call it when a group may have become
// empty.
func (g *Group) MaybeForget() {
	if g.gone || g.hasState() {
		return
	}
	switch c, s := g.c, g.Status(); {
	case s.Epoch == 0:
		g.remove()
	case c.unusedBytes >= unusedBytesMax:
		c.appendAll(c.maybeEnd(g))
	default:
		c.unusedBytes += unusedGroupBytes + len(g.id) + len(s.ProtocolType) + s.Kept
	}
}

func (g *Group) remove() {
	g.gone = true
	delete(g.c.groups, g.id)
	if g.members != nil {
		g.members.Close(cluster.GroupIDNotFound)
	}
}

// end removes an empty group. It returns the tombstones that the caller must write: that of a classic group, which can
// share a batch with those of other groups. The others must keep their place behind the group's earlier records.
func (g *Group) end(reason string) (tombstones []Record) {
	s := g.Status()
	g.c.effects = append(g.c.effects, StateChange{g.id, s.Type, s.State, Dead, s.Epoch, s.Members, reason})
	if g.members != nil {
		tombstones = g.members.Tombstones()
	}
	g.remove()
	if s.Type != Classic || g.c.journals[g.id] != nil {
		g.Write(tombstones...)
		return nil
	}
	return tombstones
}
