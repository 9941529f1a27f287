package share

import (
	"fmt"
	"maps"
	"slices"

	"klamm/internal/broker/group"
	"klamm/internal/protocol/cluster"
)

// Group is a share group. It implements group.Membership.
type Group struct {
	*kind
	home *group.Group
	id   string

	epoch           int32
	assignmentEpoch int32
	hash            int64 // of the partitions that could be assigned at the epoch
	members         map[string]*member
	topics          map[cluster.TopicID]*topic // that have state, also those in the trash

	// The rest is not stored.
	emptySince group.Time // negative if unknown
	seenTopics uint64     // the version of the topics that readable is for; 0 if it is out of date
	readable   []group.Topic
	wantsState bool // some of readable needs a job
	lastTopic  int  // see topic.order
	job        *job
	reading    map[group.Token]DescribeOffsets // wait for the share coordinators
	resetting  func(cluster.ErrorCode)         // answers a Reset that waits for them
	retryAt    group.Time                      // of a failed initialization
	bytes      int
	closed     bool
}

type member struct {
	id, clientID, clientHost string
	rack                     *string
	topics                   []string // sorted
	topicBytes               int
	epoch, previousEpoch     int32
	assigned, target         Assignment

	deadline group.Time
	held     *Heartbeat // waits for an initialization
}

// The approximate memory of the parts of a group, without names and partitions.
const (
	memberBytes    = 500
	topicBytes     = 200
	nameBytes      = 16
	partitionBytes = 4
)

func (m *member) subscribe(topics []string) {
	m.topics, m.topicBytes = topics, 0
	for _, name := range topics {
		m.topicBytes += nameBytes + len(name)
	}
}

// memory computes what Memory returns. Requests that change nothing do not need it.
func (g *Group) memory() (n int) {
	for _, m := range g.members {
		n += memberBytes + len(m.id) + len(m.clientID) + len(m.clientHost) + m.topicBytes + m.assigned.bytes() + m.target.bytes()
		if m.rack != nil {
			n += len(*m.rack)
		}
	}
	for _, t := range g.topics {
		n += topicBytes + len(t.name) + partitionBytes*(len(t.initializing)+len(t.initialized))
	}
	return n
}

// write stores records of changes that are applied.
func (g *Group) write(records ...group.Record) {
	g.home.Write(records...)
	g.bytes = g.memory()
}

func (g *Group) inOrder() []*member {
	out := make([]*member, 0, len(g.members))
	for _, id := range slices.Sorted(maps.Keys(g.members)) {
		out = append(out, g.members[id])
	}
	return out
}

func (g *Group) state() group.State {
	if len(g.members) == 0 {
		return group.Empty
	}
	return group.Stable
}

// noteState reports a change between Empty and Stable, or of the members.
func (g *Group) noteState(from group.State, reason string) {
	g.Emit(group.StateChange{Group: g.id, Type: group.Share, From: from, To: g.state(), Generation: g.epoch, Members: len(g.members), Reason: reason})
}

// protocolType is that of share groups in ListGroups.
const protocolType = "share"

// Status implements group.Membership. As in Kafka, a group that has state in partitions does not expire.
func (g *Group) Status() group.Status {
	return group.Status{Type: group.Share, ProtocolType: protocolType, State: g.state(), Since: g.emptySince, Epoch: g.epoch,
		Members: len(g.members), InUse: len(g.topics) > 0 || g.job != nil}
}

// Memory implements group.Membership.
func (g *Group) Memory() int { return g.bytes }

// Reads implements group.Membership. Share groups use no committed offsets.
func (g *Group) Reads(string) bool { return false }

// CheckCommit implements group.Membership.
func (g *Group) CheckCommit(*group.Commit) cluster.ErrorCode { return cluster.GroupIDNotFound }

// CheckFetch implements group.Membership. Offsets from before the share group stay readable.
func (g *Group) CheckFetch(*group.FetchOffsets) cluster.ErrorCode { return cluster.None }

// Loaded implements group.Membership. Members have the length of their session to send a heartbeat.
func (g *Group) Loaded() {
	for _, m := range g.inOrder() {
		g.keepAlive(m)
	}
	g.bytes = g.memory()
}

func (g *Group) keepAlive(m *member) {
	m.deadline = g.Now() + group.Time(g.cfg.Timing(g.id).SessionTimeoutMs)
	g.Emit(group.StartTimer{Timer: group.Timer{Kind: group.TimerMember, Group: g.id, Member: m.id}, At: m.deadline})
}

// Timer implements group.Membership.
func (g *Group) Timer(t group.Timer) {
	switch m := g.members[t.Member]; {
	case t.Kind == group.TimerMember && m != nil && m.held == nil && g.Now() >= m.deadline:
		g.remove(m, "the session of member "+m.id+" has timed out")
	case t.Kind == group.TimerRetry && g.job != nil && g.Now() >= g.job.holdsUntil:
		g.release()
	}
}

// Needs implements group.Membership.
func (g *Group) Needs(t group.Timer) bool {
	return t.Kind == group.TimerMember && g.members[t.Member] != nil || t.Kind == group.TimerRetry && g.job != nil
}

// Close implements group.Membership.
func (g *Group) Close(code cluster.ErrorCode) {
	g.closed = true
	for _, m := range g.inOrder() {
		g.dropHeld(m, code)
	}
	for _, token := range slices.Sorted(maps.Keys(g.reading)) {
		g.refuse(g.reading[token], cluster.NotCoordinator) // also if the group was deleted: the client asks again
	}
	if stored := g.resetting; stored != nil {
		g.resetting = nil
		stored(cluster.NotCoordinator)
	}
	if j := g.job; j != nil {
		if g.job = nil; j.request != nil {
			g.refuse(j.request, code)
		}
		for _, r := range j.waiting {
			g.refuse(r, code)
		}
	}
}

// Check returns an error if an invariant does not hold.
func (g *Group) Check() error {
	if g.assignmentEpoch > g.epoch {
		return fmt.Errorf("assignment epoch %d is above epoch %d", g.assignmentEpoch, g.epoch)
	}
	for _, m := range g.members {
		switch {
		case m.epoch > g.assignmentEpoch:
			return fmt.Errorf("member %s has epoch %d, above %d", m.id, m.epoch, g.assignmentEpoch)
		case m.held != nil && g.job == nil:
			return fmt.Errorf("member %s waits without a job", m.id)
		}
		for _, of := range m.target {
			t := g.topics[of.TopicID]
			if t != nil && (t.deleting || slices.ContainsFunc(of.Indexes, func(p int32) bool { return !t.initialized.has(p) })) {
				return fmt.Errorf("member %s is to get partitions of %s without state", m.id, t.name)
			}
		}
	}
	return nil
}

func (k *kind) describe(e Describe) {
	g := k.find(e.Group)
	if g == nil {
		k.Answer(e, Description{Err: k.notFound(e.Group)})
		return
	}
	d := Description{State: g.state(), Epoch: g.epoch, AssignmentEpoch: g.assignmentEpoch}
	for _, m := range g.inOrder() {
		md := MemberDescription{ID: m.id, ClientID: m.clientID, ClientHost: m.clientHost, Rack: m.rack, Epoch: m.epoch, Topics: m.topics}
		for _, of := range m.assigned {
			if t, exists := k.Topics().ByID(of.TopicID); exists {
				md.Assignment = append(md.Assignment, NamedPartitions{t.Name, of})
			}
		}
		d.Members = append(d.Members, md)
	}
	k.Answer(e, d)
}
