package consumer

import (
	"cmp"
	"maps"
	"slices"

	"klamm/internal/broker/group"
	"klamm/internal/broker/group/assign"
	"klamm/internal/broker/group/classic"
	"klamm/internal/protocol/cluster"
)

// Group is the membership of a consumer group. It implements group.Membership.
type Group struct {
	*kind
	id   string
	home *group.Group // nil until the group is installed

	epoch           int32
	epochHash       int64 // of the topics, when the epoch began
	assignmentEpoch int32
	assignedAt      group.Time // or when the last member left; negative if unknown
	members         map[string]*member
	leavers         []leaver    // the latest first
	reported        group.State // in the last StateChange

	// Indexes of the members, with which a heartbeat need not look at the other ones.
	static     map[string]*member       // by instance id
	holders    map[assign.Partition]int // members that have or revoke a partition; 1, unless the log was inconsistent
	votes      map[string]int           // members that prefer an assignor
	supporters map[string]int           // classic members that list a protocol
	classics   int                      // classic members
	behind     int                      // members that have not reached their target
	bytes      int                      // memory of members, subscriptions and patterns

	subscriptions
}

// member is one member of a group. Its first three parts have a record each.
type member struct {
	id string
	profile
	target []assign.Partition // sorted
	progress

	topics      *subscription           // its names, and the topics of its pattern that it may describe
	mayDescribe func(topic string) bool // nil until its first heartbeat at this coordinator
	unknown     bool                    // during a load: it has no record of its profile
	namesFirst  bool                    // during its join: it gets only the topics that it names
	settledAt   int32                   // the group epoch at which it had all of its target, and nothing else
	deadline    group.Time              // end of its session
	dueAt       group.Time              // when it must have revoked, or have joined or synced again; 0 if it owes nothing
	resets      classic.Progress        // members of the consumer protocol only have its Proof
}

// profile is what a member has told about itself.
type profile struct {
	instance, rack       string
	clientID, clientHost string
	names                []string // of topics; sorted, and never changed
	regex                string
	rebalanceTimeoutMs   int32
	assignor             string

	// Only classic members have these.
	sessionTimeoutMs int32
	protocols        []group.Protocol
}

func (p *profile) isClassic() bool { return p.protocols != nil }

func (p *profile) equal(o *profile) bool {
	return p.instance == o.instance && p.rack == o.rack && p.clientID == o.clientID && p.clientHost == o.clientHost &&
		p.regex == o.regex && p.rebalanceTimeoutMs == o.rebalanceTimeoutMs && p.assignor == o.assignor &&
		p.sessionTimeoutMs == o.sessionTimeoutMs && sameNames(p.names, o.names) &&
		slices.EqualFunc(p.protocols, o.protocols, func(a, b group.Protocol) bool {
			return a.Name == b.Name && slices.Equal(a.Metadata, b.Metadata)
		})
}

// The approximate memory of the parts of a group, without names and metadata.
const (
	indexesBytes  = 1500
	memberBytes   = 700
	protocolBytes = 100
	nameBytes     = 24
	targetBytes   = 20
	heldBytes     = 80 // with its entry in Group.holders
)

func (p *profile) memory() int {
	n := len(p.instance) + len(p.rack) + len(p.clientID) + len(p.clientHost) + len(p.regex)
	for _, protocol := range p.protocols {
		n += protocolBytes + len(protocol.Name) + len(protocol.Metadata)
	}
	if p.regex != "" { // the others share their names with their subscription
		n += namesMemory(p.names)
	}
	return n
}

func namesMemory(names []string) (n int) {
	for _, name := range names {
		n += nameBytes + len(name)
	}
	return n
}

func (k *kind) newGroup(id string) *Group {
	g := &Group{kind: k, id: id, assignedAt: -1}
	g.reset()
	return g
}

// reset replaces the maps of a group without members. It may stay for days, and a map does not shrink.
func (g *Group) reset() {
	g.members, g.static, g.holders = map[string]*member{}, map[string]*member{}, map[assign.Partition]int{}
	g.votes, g.supporters = map[string]int{}, map[string]int{}
	g.subscriptions = newSubscriptions()
}

// install makes the group the membership of its id.
func (g *Group) install() {
	g.home = g.Open(g.id)
	g.home.SetMembers(g)
}

// add enters a member in the group and its indexes. It writes no record.
func (g *Group) add(m *member) {
	g.members[m.id] = m
	g.countProfile(m, 1)
	g.countProgress(m, 1)
	g.hold(&m.progress, 1)
	g.bytes += memberBytes + len(m.id) + len(m.target)*targetBytes
}

// remove takes a member out of the group, and writes its tombstones.
func (g *Group) remove(m *member) {
	g.home.NoteGone(m.reader())
	g.home.Write(g.memberTombstones(m.id)...)
	delete(g.members, m.id)
	g.countProfile(m, -1)
	g.countProgress(m, -1)
	g.hold(&m.progress, -1)
	g.bytes -= memberBytes + len(m.id) + len(m.target)*targetBytes
	g.release(m.topics)
	g.releasePattern(m.regex)
}

// countProfile adds a member's profile to the indexes (by is 1), or takes it out (-1).
func (g *Group) countProfile(m *member, by int) {
	g.bytes += by * m.profile.memory()
	if m.instance != "" && by > 0 {
		g.static[m.instance] = m
	} else if g.static[m.instance] == m {
		delete(g.static, m.instance)
	}
	if m.assignor != "" {
		count(g.votes, m.assignor, by)
	}
	if m.isClassic() {
		g.classics += by
	}
	for i, p := range m.protocols {
		if slices.IndexFunc(m.protocols, func(o group.Protocol) bool { return o.Name == p.Name }) == i {
			count(g.supporters, p.Name, by)
		}
	}
}

func (g *Group) countProgress(m *member, by int) {
	if g.isBehind(m) {
		g.behind += by
	}
}

func (g *Group) isBehind(m *member) bool { return m.state != stable || m.epoch != g.assignmentEpoch }

// hold counts the partitions of a member.
func (g *Group) hold(p *progress, by int) {
	for _, partitions := range [][]held{p.assigned, p.revoking} {
		for _, h := range partitions {
			count(g.holders, h.Partition, by)
		}
		g.bytes += by * len(partitions) * heldBytes
	}
}

// count changes a counter, and removes it at 0.
func count[K comparable](counters map[K]int, key K, by int) {
	if counters[key] += by; counters[key] == 0 {
		delete(counters, key)
	}
}

// sorted returns the members by id.
func (g *Group) sorted() []*member {
	all := slices.AppendSeq(make([]*member, 0, len(g.members)), maps.Values(g.members))
	slices.SortFunc(all, func(a, b *member) int { return cmp.Compare(a.id, b.id) })
	return all
}

func (g *Group) state() group.State {
	switch {
	case len(g.members) == 0:
		return group.Empty
	case g.epoch > g.assignmentEpoch:
		return group.Assigning
	case g.behind > 0:
		return group.Reconciling
	}
	return group.Stable
}

// report emits a StateChange for a new group epoch, which has a reason, or if the state is another one.
func (g *Group) report(reason string) {
	if now := g.state(); reason != "" || now != g.reported {
		g.Emit(group.StateChange{Group: g.id, Type: group.Consumer, From: g.reported, To: now, Generation: g.epoch,
			Members: len(g.members), Reason: reason})
		g.reported = now
	}
}

// Status implements group.Membership.
func (g *Group) Status() group.Status {
	return group.Status{Type: group.Consumer, ProtocolType: group.ConsumerProtocol, State: g.state(), Since: g.assignedAt,
		Epoch: g.epoch, Members: len(g.members)}
}

// Memory implements group.Membership.
func (g *Group) Memory() int { return indexesBytes + g.bytes }

// Close implements group.Membership. No request waits in a consumer group.
func (g *Group) Close(cluster.ErrorCode) {}
