package group

import (
	"cmp"
	"container/list"
	"maps"
	"slices"
)

// State is a group's state (Kafka: GroupState).
type State uint8

// Group states. Valid previous states: PreparingRebalance from Stable, CompletingRebalance, Empty; CompletingRebalance
// from PreparingRebalance; Stable from CompletingRebalance; Empty from PreparingRebalance; Dead from all.
const (
	Empty State = iota
	PreparingRebalance
	CompletingRebalance
	Stable
	Dead
)

// String returns the protocol's name of the state.
func (s State) String() string {
	return [...]string{"Empty", "PreparingRebalance", "CompletingRebalance", "Stable", "Dead"}[s]
}

// group is one consumer group.
type group struct {
	id           string
	state        State
	stateSince   Time // negative if unknown, for a group stored by an old broker
	generation   int32
	protocolType string
	protocol     string // of the present generation; "" while Empty
	leader       string // member id; "" if there is none

	members map[string]*member
	order   list.List         // members in the order of joining; if the leader does not rejoin, the first one that does becomes the leader
	static  map[string]string // maps an instance id to a member id
	pending map[string]Time   // maps an id returned with MEMBER_ID_REQUIRED to its expiry

	// supporters maps the name of a protocol to the number of members that list it.
	supporters map[string]int
	size       int // of all members; see SizeLimit

	// Join phase.
	awaitingJoin   int  // members with a waiting join
	joinDeadline   Time // 0 outside of the join phase
	initialDelay   bool // first rebalance of an empty group, which only the timer ends
	initialMaxEnd  Time // latest end of the initial delay
	newMemberAdded bool
	// Sync phase.
	pendingSync  map[string]bool
	syncDeadline Time
	storing      bool // the leader's assignment is being written

	// subscribed contains the topics of the generation's members. It is nil if they are unknown.
	subscribed map[string]bool

	// The parts of its Size, and the Size as the core has counted it.
	membersMemory, assignedBytes, subscribedBytes int
	counted                                       Size

	committed
}

// member is one member of a group.
type member struct {
	id, instance         string
	clientID, clientHost string
	sessionTimeoutMs     int64
	rebalanceTimeoutMs   int64
	protocols            []Protocol
	memory               int // as counted in group.membersMemory
	size                 int // as counted in group.size
	assignment           []byte
	isNew                bool          // was never in a generation
	deadline             Time          // end of the session; 0 while a waiting join or sync keeps the member alive
	place                *list.Element // in group.order
	join                 *Join
	sync                 *Sync
}

func newGroup(id string, now Time) *group {
	return &group{id: id, stateSince: now, members: map[string]*member{}, static: map[string]string{}, pending: map[string]Time{},
		pendingSync: map[string]bool{}, committed: newCommitted()}
}

func (g *group) is(states ...State) bool { return slices.Contains(states, g.state) }

func (g *group) add(m *member) {
	g.members[m.id] = m
	m.place = g.order.PushBack(m)
	g.count(m, 1)
	if m.instance != "" {
		g.static[m.instance] = m.id
	}
	if g.leader == "" {
		g.leader = m.id
	}
	delete(g.pending, m.id)
}

func (g *group) remove(m *member) {
	delete(g.members, m.id)
	g.order.Remove(m.place)
	g.count(m, -1)
	delete(g.pendingSync, m.id)
	if m.instance != "" && g.static[m.instance] == m.id {
		delete(g.static, m.instance)
	}
	if g.leader == m.id {
		g.leader = ""
		if first := g.order.Front(); first != nil {
			g.leader = first.Value.(*member).id
		}
	}
}

// count adds a member to the group's counts (by is 1), or takes it out (-1). With them, a join or a removal need not
// look at the other members.
func (g *group) count(m *member, by int) {
	if m.join != nil {
		g.awaitingJoin += by
	}
	if by > 0 {
		m.size = sizeOf(m.protocols, m.id, m.instance, m.clientID, m.clientHost)
		m.memory = memberMemory(m.protocols, m.id, m.instance, m.clientID, m.clientHost)
	}
	g.size += by * m.size
	g.membersMemory += by * m.memory
	if g.supporters == nil {
		g.supporters = map[string]int{}
	}
	seen := map[string]bool{} // a member may repeat a name
	for _, p := range m.protocols {
		if seen[p.Name] {
			continue
		}
		seen[p.Name] = true
		if g.supporters[p.Name] += by; g.supporters[p.Name] == 0 {
			delete(g.supporters, p.Name)
		}
	}
	if len(g.members) == 0 {
		g.supporters = nil // an empty group stays for days, and a map does not shrink
		g.assignedBytes = 0
	}
}

// setJoin sets the waiting join of a member, which may be nil.
func (g *group) setJoin(m *member, e *Join) {
	if m.join != nil {
		g.awaitingJoin--
	}
	if m.join = e; e != nil {
		g.awaitingJoin++
	}
}

// setProtocols replaces the protocols of a member.
func (g *group) setProtocols(m *member, ps []Protocol) {
	g.count(m, -1)
	m.protocols = ps
	g.count(m, 1)
}

// inOrder returns the members in the order of joining.
func (g *group) inOrder() []*member {
	out := make([]*member, 0, g.order.Len())
	for at := g.order.Front(); at != nil; at = at.Next() {
		out = append(out, at.Value.(*member))
	}
	return out
}

func (g *group) allJoined() bool { return len(g.pending) == 0 && g.awaitingJoin == len(g.members) }

// rebalanceTimeout returns the longest rebalance timeout of the members.
func (g *group) rebalanceTimeout() (ms int64) {
	for _, m := range g.members {
		ms = max(ms, m.rebalanceTimeoutMs)
	}
	return ms
}

// supports reports whether a joining member's protocols are acceptable. One of them must be supported by every member.
func (g *group) supports(protocolType string, ps []Protocol) bool {
	if len(g.members) == 0 {
		return protocolType != "" && len(ps) > 0
	}
	isCommon := func(p Protocol) bool { return g.supporters[p.Name] == len(g.members) }
	return g.protocolType == protocolType && slices.ContainsFunc(ps, isCommon)
}

// commonProtocols returns the names that every member supports. A member may list any number of names, and repeat them.
func (g *group) commonProtocols() map[string]bool {
	common := map[string]bool{}
	for name, n := range g.supporters {
		if n == len(g.members) {
			common[name] = true
		}
	}
	return common
}

// selectProtocol returns the protocol with the most votes. Every member votes for its first protocol that all members
// support. In a tie the first name in alphabetical order wins, so that the result is deterministic (in Kafka it depends
// on the order of a map).
func (g *group) selectProtocol() string {
	common := g.commonProtocols()
	votes := map[string]int{}
	for _, m := range g.members {
		for _, p := range m.protocols {
			if common[p.Name] {
				votes[p.Name]++
				break
			}
		}
	}
	names := slices.Collect(maps.Keys(votes))
	if len(names) == 0 {
		return ""
	}
	return slices.MinFunc(names, func(a, b string) int {
		return cmp.Or(cmp.Compare(votes[b], votes[a]), cmp.Compare(a, b))
	})
}

func (m *member) metadata(protocol string) []byte {
	for _, p := range m.protocols {
		if p.Name == protocol {
			return p.Metadata
		}
	}
	return nil
}

// sameProtocols compares the names and metadata, in order.
func (m *member) sameProtocols(ps []Protocol) bool {
	return slices.EqualFunc(m.protocols, ps, func(a, b Protocol) bool {
		return a.Name == b.Name && slices.Equal(a.Metadata, b.Metadata)
	})
}

// hasState reports whether the group has members, pending member ids or offsets.
func (g *group) hasState() bool { return len(g.members) > 0 || len(g.pending) > 0 || g.hasOffsets() }
