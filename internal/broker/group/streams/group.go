package streams

import (
	"slices"

	"klamm/internal/broker/group"
	"klamm/internal/broker/group/epochs"
	"klamm/internal/protocol/cluster"
)

// Group is the membership of a streams group. It implements group.Membership.
type Group struct {
	*kind
	epochs.Roster[*member]
	id   string
	home *group.Group // nil until the group is installed

	topology        *topology
	epoch           int32
	basis           basis
	assignmentEpoch int32
	assignedAt      group.Time // or when the last member left; negative if unknown

	// The rest is only in memory.
	plan          *plan      // nil until the first heartbeat at this coordinator
	version       uint64     // of the view that has last confirmed the plan
	startsAt      group.Time // the end of the delay before the first assignment
	mostTasks     int        // that its members have had, so that one can go while the broker has no room
	lacksRoom     bool       // for the next assignment
	shutdownBy    string     // the member that has asked all to stop
	endpointEpoch int32      // changes with the partitions of the endpoints
	endpoints     endpointList
	reported      group.State // in the last StateChange
	errands
	history

	// Indexes of the members, with which a heartbeat need not look at the other ones. The counters include tasks that
	// are being revoked.
	runners        map[Task]int      // members on which a task is active
	copies         map[directory]int // members that have a task in any role
	behind         int               // members that have not reached their target
	paused         int
	targets, taken int // tasks in the targets of the members, and those that they have or revoke
	bytes          int // memory of the members
}

// basis is what a group epoch has begun with, besides the members.
type basis struct {
	hash      int64 // of the topics
	validated int32 // the epoch of the topology if its topics were right, or notValidated
	// The settings, as Kafka stores them.
	standbys, tags string
}

const notValidated = -1

// directory is the state of a task in one process.
type directory struct {
	process string
	Task
}

// member is one thread of an application. Its first three parts have a record each.
type member struct {
	id string
	profile
	target []held
	progress
	epochs.Deadlines

	offsets, endOffsets []TaskOffset // as it has reported them; sorted, and never changed
	unknown             bool         // during a load: it has no record of its profile
	isSeen              bool         // it has sent a heartbeat to this coordinator
	isMistaken          bool         // it has reported other tasks than it has
	settledAt           int32        // the group epoch at which it had all of its target, and nothing else
	proof               group.ResetNumber
	mayHaveMore         bool // than its assignment; see epochs.Roster.FenceForReset
}

// Standing implements epochs.Member.
func (m *member) Standing() epochs.Standing {
	return epochs.Standing{ID: m.id, Instance: m.instance, Epoch: m.epoch, PreviousEpoch: m.previousEpoch}
}

// profile is what a member has told about itself.
type profile struct {
	instance, rack       string
	clientID, clientHost string
	rebalanceTimeoutMs   int32
	topologyEpoch        int32
	process              string
	endpoint             *Endpoint  // may be nil
	tags                 []KeyValue // sorted, and never changed
}

func (p *profile) equal(o *profile) bool {
	return p.assignsAlike(o) && p.clientID == o.clientID && p.clientHost == o.clientHost &&
		p.rebalanceTimeoutMs == o.rebalanceTimeoutMs && sameEndpoint(p.endpoint, o.endpoint)
}

// assignsAlike compares what an assignment may depend on.
func (p *profile) assignsAlike(o *profile) bool {
	return p.instance == o.instance && p.rack == o.rack && p.topologyEpoch == o.topologyEpoch && p.process == o.process &&
		slices.Equal(p.tags, o.tags)
}

func sameEndpoint(a, b *Endpoint) bool { return a == b || a != nil && b != nil && *a == *b }

// The approximate memory of the parts of a group, without names.
const (
	indexesBytes  = 1500
	memberBytes   = 700
	targetBytes   = 32  // also of a reported offset
	heldBytes     = 200 // with its entries in the counters
	endpointBytes = 100
	inputBytes    = 48 // of a topic at an endpoint
)

func (p *profile) memory() int {
	n := len(p.instance) + len(p.rack) + len(p.clientID) + len(p.clientHost) + len(p.process) + keyValuesMemory(p.tags)
	if p.endpoint != nil {
		n += len(p.endpoint.Host)
	}
	return n
}

func (m *member) memory() int {
	return memberBytes + len(m.id) + m.profile.memory() + (len(m.assigned)+len(m.revoking))*heldBytes +
		(len(m.target)+len(m.offsets)+len(m.endOffsets))*targetBytes
}

func (k *kind) newGroup(id string) *Group {
	g := &Group{kind: k, id: id, epoch: group.InitialEpoch, assignmentEpoch: group.InitialEpoch, assignedAt: -1,
		basis: basis{validated: notValidated}}
	g.reset()
	return g
}

// reset forgets what only a group with members needs. An empty one may stay for days, and a map does not shrink.
func (g *Group) reset() {
	g.Roster = epochs.NewRoster[*member](g.Host, group.Streams, g.id)
	g.runners, g.copies = map[Task]int{}, map[directory]int{}
	g.mostTasks, g.shutdownBy, g.errands, g.endpoints = 0, "", errands{}, endpointList{}
}

// install makes the group the membership of its id.
func (g *Group) install() {
	g.home = g.Open(g.id)
	g.home.SetMembers(g)
}

// add enters a member in the group and its indexes. It writes no record.
func (g *Group) add(m *member) {
	g.Members[m.id] = m
	g.count(m, 1)
}

// remove takes a member out of the group, and writes its tombstones.
func (g *Group) remove(m *member) {
	g.home.NoteGone(m.Reader())
	g.home.Write(g.memberTombstones(m.id)...)
	delete(g.Members, m.id)
	g.count(m, -1)
	g.moveEndpoint(m)
	g.noteLeaver(m.id)
}

// count adds a member to the indexes (by is 1), or takes it out (-1). Each change of a member is between the two.
func (g *Group) count(m *member, by int) {
	g.CountStatic(m, by)
	g.bytes += by * m.memory()
	g.targets, g.taken = g.targets+by*len(m.target), g.taken+by*(len(m.assigned)+len(m.revoking))
	g.endpoints.touch(m)
	if g.isBehind(m) {
		g.behind += by
	}
	if m.epoch == epochs.Pause {
		g.paused += by
	}
	for _, tasks := range [][]held{m.assigned, m.revoking} {
		for _, h := range tasks {
			epochs.Count(g.copies, directory{m.process, h.Task}, by)
			if h.role == Active {
				epochs.Count(g.runners, h.Task, by)
			}
		}
	}
}

func (g *Group) isBehind(m *member) bool { return m.state != stable || m.epoch != g.assignmentEpoch }

// isStopped reports whether no member runs. Static ones may still have their places.
func (g *Group) isStopped() bool { return g.paused == len(g.Members) }

func (g *Group) settings() Settings { return g.cfg.Settings(g.id) }

func (g *Group) state() group.State {
	switch {
	case len(g.Members) == 0:
		return group.Empty
	case g.basis.validated == notValidated:
		return group.NotReady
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
		g.Emit(group.StateChange{Group: g.id, Type: group.Streams, From: g.reported, To: now, Generation: g.epoch,
			Members: len(g.Members), Reason: reason})
		g.reported = now
	}
}

// Status implements group.Membership.
func (g *Group) Status() group.Status {
	s := group.Status{Type: group.Streams, ProtocolType: protocolType, State: g.state(), Since: g.assignedAt,
		Epoch: g.epoch, Members: len(g.Members)}
	if g.topology != nil { // a load may not have reached it
		s.Kept = g.topology.bytes
	}
	return s
}

// Memory implements group.Membership. It includes the tasks that members have yet to take, which nothing can refuse.
func (g *Group) Memory() int {
	return indexesBytes + g.bytes + max(g.targets-g.taken, 0)*heldBytes + g.endpoints.bytes + len(g.shutdownBy) + len(g.refusal)
}

// Close implements group.Membership. No request waits in a streams group.
func (g *Group) Close(cluster.ErrorCode) {}
