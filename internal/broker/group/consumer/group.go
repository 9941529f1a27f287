package consumer

import (
	"slices"

	"klamm/internal/broker/group"
	"klamm/internal/broker/group/assign"
	"klamm/internal/broker/group/classic"
	"klamm/internal/broker/group/epochs"
	"klamm/internal/protocol/cluster"
)

// Group is the membership of a consumer group. It implements group.Membership.
type Group struct {
	*kind
	epochs.Roster[*member]
	id   string
	home *group.Group // nil until the group is installed

	epoch           int32
	epochHash       int64 // of the topics, when the epoch began
	assignmentEpoch int32
	assignedAt      group.Time  // or when the last member left; negative if unknown
	leavers         []leaver    // the latest first
	reported        group.State // in the last StateChange

	// Indexes of the members, with which a heartbeat need not look at the other ones.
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
	epochs.Deadlines

	topics      *subscription           // its names, and the topics of its pattern that it may describe
	mayDescribe func(topic string) bool // nil until its first heartbeat at this coordinator
	unknown     bool                    // during a load: it has no record of its profile
	namesFirst  bool                    // during its join: it gets only the topics that it names
	settledAt   int32                   // the group epoch at which it had all of its target, and nothing else
	resets      classic.Progress        // members of the consumer protocol only have its Proof
	mayHaveMore bool                    // than its assignment; see epochs.Roster.FenceForReset
}

// Standing implements epochs.Member.
func (m *member) Standing() epochs.Standing {
	return epochs.Standing{ID: m.id, Instance: m.instance, Epoch: m.epoch, PreviousEpoch: m.previousEpoch,
		Classic: m.isClassic()}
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
	g.Roster, g.holders = epochs.NewRoster[*member](g.Host, group.Consumer, g.id), map[assign.Partition]int{}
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
	g.Members[m.id] = m
	g.countProfile(m, 1)
	g.countProgress(m, 1)
	g.hold(&m.progress, 1)
	g.bytes += memberBytes + len(m.id) + len(m.target)*targetBytes
}

// remove takes a member out of the group, and writes its tombstones.
func (g *Group) remove(m *member) {
	g.home.NoteGone(m.Reader())
	g.home.Write(g.memberTombstones(m.id)...)
	delete(g.Members, m.id)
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
	g.CountStatic(m, by)
	if m.assignor != "" {
		epochs.Count(g.votes, m.assignor, by)
	}
	if m.isClassic() {
		g.classics += by
	}
	for i, p := range m.protocols {
		if slices.IndexFunc(m.protocols, func(o group.Protocol) bool { return o.Name == p.Name }) == i {
			epochs.Count(g.supporters, p.Name, by)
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
			epochs.Count(g.holders, h.Partition, by)
		}
		g.bytes += by * len(partitions) * heldBytes
	}
}

func (g *Group) state() group.State {
	switch {
	case len(g.Members) == 0:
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
			Members: len(g.Members), Reason: reason})
		g.reported = now
	}
}

// Status implements group.Membership.
func (g *Group) Status() group.Status {
	return group.Status{Type: group.Consumer, ProtocolType: group.ConsumerProtocol, State: g.state(), Since: g.assignedAt,
		Epoch: g.epoch, Members: len(g.Members)}
}

// Memory implements group.Membership.
func (g *Group) Memory() int { return indexesBytes + g.bytes }

// Close implements group.Membership. No request waits in a consumer group.
func (g *Group) Close(cluster.ErrorCode) {}
