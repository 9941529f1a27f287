package classic

import (
	"cmp"
	"container/list"
	"maps"
	"slices"

	"klamm/internal/broker/group"
)

// Group is the membership of a classic group. It implements group.Membership.
type Group struct {
	kind         *kind
	home         *group.Group
	id           string
	state        group.State
	stateSince   group.Time // negative if unknown, for a group stored by an old broker
	generation   int32
	protocolType string
	protocol     string // of the present generation; "" while Empty
	leader       string // member id; "" if there is none

	members map[string]*member
	order   list.List             // members in the order of joining; if the leader does not rejoin, the first one that does becomes the leader
	static  map[string]string     // maps an instance id to a member id
	pending map[string]group.Time // maps an id returned with MEMBER_ID_REQUIRED to its expiry

	// supporters maps the name of a protocol to the number of members that list it.
	supporters map[string]int
	size       int // of all members; see SizeLimit

	// Join phase.
	awaitingJoin   int        // members with a waiting join
	joinDeadline   group.Time // 0 outside of the join phase
	initialDelay   bool       // first rebalance of an empty group, which only the timer ends
	initialMaxEnd  group.Time // latest end of the initial delay
	newMemberAdded bool
	// Sync phase.
	pendingSync  map[string]bool
	syncDeadline group.Time
	storing      bool // the leader's assignment is being written

	// provisional is set if the assignments lack partitions, so that another rebalance must follow: in a reset of
	// positions, and after TakeOver. The group's record then has no leader, which tells the next coordinator.
	provisional bool
	lacking     []string // the topics of which a reset has removed partitions from the assignments
	// assignedAfter is the latest reset of positions that the assignments respect.
	assignedAfter group.ResetNumber

	// subscribed contains the topics of the generation's members. It is nil if they are unknown.
	subscribed map[string]bool

	// The parts of its memory.
	membersMemory, assignedBytes, subscribedBytes int
}

// member is one member of a group.
type member struct {
	id, instance         string
	clientID, clientHost string
	sessionTimeoutMs     int64
	rebalanceTimeoutMs   int64
	protocols            []group.Protocol
	memory               int // as counted in Group.membersMemory
	size                 int // as counted in Group.size
	assignment           []byte
	isNew                bool          // was never in a generation
	deadline             group.Time    // end of the session; 0 while a waiting join or sync keeps the member alive
	place                *list.Element // in Group.order
	join                 *group.Join
	sync                 *group.Sync
	resets               Progress
}

func newGroup(id string, now group.Time) *Group {
	return &Group{id: id, stateSince: now, members: map[string]*member{}, static: map[string]string{}, pending: map[string]group.Time{},
		pendingSync: map[string]bool{}}
}

func (g *Group) is(states ...group.State) bool { return slices.Contains(states, g.state) }

func (g *Group) add(m *member) {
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

func (g *Group) remove(m *member) {
	if g.CanRevoke() {
		g.home.NoteGone(m.reader())
	}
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
func (g *Group) count(m *member, by int) {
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
func (g *Group) setJoin(m *member, e *group.Join) {
	if m.join != nil {
		g.awaitingJoin--
	}
	if m.join = e; e != nil {
		g.awaitingJoin++
	}
}

// setProtocols replaces the protocols of a member.
func (g *Group) setProtocols(m *member, ps []group.Protocol) {
	g.count(m, -1)
	m.protocols = ps
	g.count(m, 1)
}

// inOrder returns the members in the order of joining.
func (g *Group) inOrder() []*member {
	out := make([]*member, 0, g.order.Len())
	for at := g.order.Front(); at != nil; at = at.Next() {
		out = append(out, at.Value.(*member))
	}
	return out
}

func (g *Group) allJoined() bool { return len(g.pending) == 0 && g.awaitingJoin == len(g.members) }

// rebalanceTimeout returns the longest rebalance timeout of the members.
func (g *Group) rebalanceTimeout() (ms int64) {
	for _, m := range g.members {
		ms = max(ms, m.rebalanceTimeoutMs)
	}
	return ms
}

// supports reports whether a joining member's protocols are acceptable. One of them must be supported by every member.
func (g *Group) supports(protocolType string, ps []group.Protocol) bool {
	if len(g.members) == 0 {
		return protocolType != "" && len(ps) > 0
	}
	isCommon := func(p group.Protocol) bool { return g.supporters[p.Name] == len(g.members) }
	return g.protocolType == protocolType && slices.ContainsFunc(ps, isCommon)
}

// commonProtocols returns the names that every member supports. A member may list any number of names, and repeat them.
func (g *Group) commonProtocols() map[string]bool {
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
func (g *Group) selectProtocol() string {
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
func (m *member) sameProtocols(ps []group.Protocol) bool {
	return slices.EqualFunc(m.protocols, ps, func(a, b group.Protocol) bool {
		return a.Name == b.Name && slices.Equal(a.Metadata, b.Metadata)
	})
}
