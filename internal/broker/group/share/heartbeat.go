package share

import (
	"encoding/binary"
	"hash/fnv"
	"math"
	"slices"
	"strings"

	"klamm/internal/broker/group"
	"klamm/internal/protocol/cluster"
)

const (
	joinEpoch  = 0
	leaveEpoch = -1
	// eagerIntervalMs is the longest heartbeat interval while partitions wait for their state.
	eagerIntervalMs = 500
)

// check follows Kafka's throwIfShareGroupHeartbeatRequestIsInvalid.
func (e *Heartbeat) check() cluster.APIError {
	blank := func(s string) bool { return strings.TrimSpace(s) == "" }
	problem := ""
	switch {
	case blank(e.MemberID):
		problem = "MemberId can't be empty."
	case blank(e.Group):
		problem = "GroupId can't be empty."
	case e.Rack != nil && blank(*e.Rack):
		problem = "RackId can't be empty."
	case e.Epoch == joinEpoch && len(e.Topics) == 0:
		problem = "SubscribedTopicNames must be set in first request."
	case e.Epoch < leaveEpoch:
		problem = "MemberEpoch is invalid."
	case len(e.MemberID) > math.MaxInt16, len(e.Group) > math.MaxInt16, e.Rack != nil && len(*e.Rack) > math.MaxInt16,
		slices.ContainsFunc(e.Topics, func(name string) bool { return len(name) > math.MaxInt16 }):
		problem = "A name is longer than 32767 bytes."
	default:
		return cluster.APIError{}
	}
	return cluster.APIError{Code: cluster.InvalidRequest, Message: problem}
}

func (k *kind) heartbeat(e Heartbeat) {
	if err := e.check(); err.Failed() {
		k.Reply(e.Token, HeartbeatResult{Err: err})
		return
	}
	g := k.find(e.Group)
	var m *member
	if g != nil {
		m = g.members[e.MemberID]
	}
	if code := k.Stalled(e.Group); code != cluster.None {
		if m != nil && m.checkEpoch(e.Epoch).Code == cluster.None {
			g.keepAlive(m)
		}
		k.refuse(e, code)
		return
	}
	if g != nil && e.Epoch == joinEpoch && g.job != nil && g.job.request != nil {
		g.await(e) // an operator is changing the offsets
		return
	}
	if err := k.admit(g, m, &e); err.Failed() {
		k.Answer(e, HeartbeatResult{Err: err})
		return
	}
	switch {
	case e.Epoch == leaveEpoch:
		g.remove(m, "member "+m.id+" has left")
		k.Answer(e, HeartbeatResult{Epoch: leaveEpoch})
		return
	case g == nil:
		g = k.begin(e.Group)
	}
	m = g.update(m, &e)
	g.dropHeld(m, cluster.CoordinatorLoadInProgress) // its sender has given it up
	g.keepAlive(m)
	if g.advance(); g.job != nil && g.Now() < g.job.holdsUntil {
		m.held = &e
		return
	}
	g.answer(m, &e)
}

// admit decides whether a heartbeat may change a group. g and m are nil if they do not exist.
func (k *kind) admit(g *Group, m *member, e *Heartbeat) cluster.APIError {
	switch other := k.Find(e.Group).Members(); {
	case g == nil && other != nil:
		return cluster.Errorf(cluster.GroupIDNotFound, "Group %s is not a share group. It is a %s group: delete that, or choose another group.id.",
			e.Group, other.Status().Type)
	case g == nil && e.Epoch != joinEpoch:
		return cluster.Errorf(cluster.GroupIDNotFound, "Share group %s not found.", e.Group)
	case m == nil && e.Epoch != joinEpoch:
		return cluster.Errorf(cluster.UnknownMemberID, "Member %s is not a member of group %s.", e.MemberID, e.Group)
	case e.Epoch == leaveEpoch:
		return cluster.APIError{}
	case m == nil && g != nil && len(g.members) >= k.cfg.MaxSize:
		return cluster.Errorf(cluster.GroupMaxSizeReached, "The share group has reached its maximum capacity of %d members.", k.cfg.MaxSize)
	case m == nil && !k.HasRoom(group.NewMember):
		return noRoom
	case m == nil:
		m = &member{id: e.MemberID}
	}
	if err := m.checkEpoch(e.Epoch); err.Failed() {
		return err
	}
	next, changed := m.with(e)
	if !changed {
		return cluster.APIError{}
	}
	if r := memberRecord(e.Group, &next); len(r.Key)+len(r.Value) > k.RecordBytesMax() || !k.stateFits(e.Group, g, k.existing(next.topics)) {
		return cluster.APIError{Code: cluster.UnknownServerError, Message: tooLarge}
	}
	if m.topics != nil && next.topicBytes > m.topicBytes && !k.HasRoom(group.LargerMember) {
		return noRoom
	}
	return cluster.APIError{}
}

const tooLarge = "The topics of the group do not fit into a record of __consumer_offsets; see its max.message.bytes."

// checkEpoch accepts the previous epoch, too, because the answer with the present one may have been lost.
func (m *member) checkEpoch(epoch int32) cluster.APIError {
	if epoch <= joinEpoch || epoch == m.epoch || epoch == m.previousEpoch {
		return cluster.APIError{}
	}
	return cluster.Errorf(cluster.FencedMemberEpoch,
		"The share group member has the epoch %d, but the group coordinator knows %d. The member must abandon all its partitions and rejoin.", epoch, m.epoch)
}

// with returns the member with the fields of a heartbeat, and whether they differ.
func (m *member) with(e *Heartbeat) (next member, changed bool) {
	next, changed = *m, m.clientID != e.ClientID || m.clientHost != e.ClientHost
	next.clientID, next.clientHost = e.ClientID, e.ClientHost
	if e.Rack != nil && (m.rack == nil || *m.rack != *e.Rack) {
		next.rack, changed = e.Rack, true
	}
	if e.Topics != nil && !slices.Equal(e.Topics, m.topics) {
		next.subscribe(e.Topics)
		changed = true
	}
	return next, changed
}

// update applies the fields of a heartbeat to its member, which it adds if m is nil.
func (g *Group) update(m *member, e *Heartbeat) *member {
	before, isNew := g.state(), m == nil
	if isNew {
		m = &member{id: e.MemberID}
		g.members[m.id] = m
	}
	next, changed := m.with(e)
	if !changed {
		return m
	}
	resubscribed := !slices.Equal(m.topics, next.topics)
	if *m = next; resubscribed {
		g.seenTopics = 0
		g.hash = g.survey()
		g.nextEpoch() // first, so that a log that ends here has no target for a subscription that it lacks
	}
	g.write(memberRecord(g.id, m))
	if isNew {
		g.noteState(before, "member "+m.id+" has joined")
	}
	return m
}

func (g *Group) nextEpoch() {
	g.epoch++
	g.write(g.epochRecord())
}

// remove takes a member out. The next heartbeat gives its partitions to the others.
func (g *Group) remove(m *member, reason string) {
	g.dropHeld(m, cluster.UnknownMemberID)
	delete(g.members, m.id)
	g.seenTopics = 0
	g.nextEpoch()
	g.write(memberTombstones(g.id, m.id)...)
	g.noteState(group.Stable, reason)
	if len(g.members) > 0 {
		return
	}
	g.emptySince, g.readable = g.Now(), nil
	g.assign()
	for _, t := range g.topics {
		t.confirmed = false
	}
	g.home.MaybeForget()
}

// advance brings the target up to date with the members and the topics, and starts a job if partitions need one.
func (g *Group) advance() {
	if g.seenTopics != g.Topics().Version() {
		if hash := g.survey(); hash != g.hash || g.epoch == 0 {
			g.hash = hash
			g.nextEpoch()
		}
	}
	if g.assignmentEpoch < g.epoch {
		g.assign()
	}
	if g.wantsState && g.job == nil && g.Now() >= g.retryAt {
		g.prepareState()
	}
}

// existing returns those of the named topics that exist.
func (k *kind) existing(names []string) (found []group.Topic) {
	for _, name := range names {
		if t, exists := k.Topics().ByName(name); exists {
			found = append(found, t)
		}
	}
	return found
}

// survey finds the topics that the members subscribe to. It returns a hash of the partitions that can be assigned.
func (g *Group) survey() int64 {
	var names, last []string
	for _, m := range g.members {
		if !slices.Equal(m.topics, last) { // most groups have one subscription
			names, last = append(names, m.topics...), m.topics
		}
	}
	slices.Sort(names)
	g.readable, g.seenTopics, g.wantsState = g.existing(slices.Compact(names)), g.Topics().Version(), false
	h := fnv.New64a()
	for _, t := range g.readable {
		ready := g.assignable(t)
		g.wantsState = g.wantsState || len(ready) < int(t.Partitions) || !g.topics[t.ID].confirmed
		if len(ready) > 0 {
			_, _ = h.Write(binary.BigEndian.AppendUint32(append(t.ID[:], t.Name...), uint32(len(ready)))) // never fails
		}
	}
	return int64(h.Sum64())
}

// assignable returns the partitions of a topic that have state.
func (g *Group) assignable(of group.Topic) indexes {
	if t := g.topics[of.ID]; t != nil && !t.deleting {
		return t.initialized.below(of.Partitions)
	}
	return nil
}

// assign computes the target for the present epoch.
func (g *Group) assign() {
	members := g.inOrder()
	subscribers := make([]subscriber, len(members))
	for i, m := range members {
		subscribers[i] = subscriber{m.topics, m.target}
	}
	var topics []NamedPartitions
	for _, t := range g.readable {
		topics = append(topics, NamedPartitions{t.Name, Partitions{t.ID, g.assignable(t)}})
	}
	var records []group.Record
	for i, target := range simple(subscribers, topics) {
		if m := members[i]; m.target == nil || !target.equal(m.target) {
			m.target = target
			records = append(records, targetRecord(g.id, m))
		}
	}
	g.assignmentEpoch = g.epoch
	g.write(append(records, g.assignmentEpochRecord())...)
}

// answer moves a member to its target, and answers its heartbeat. Partitions are shared, so no member waits for
// another.
func (g *Group) answer(m *member, e *Heartbeat) {
	tells := e.Topics != nil || e.Epoch != m.epoch || !m.assigned.equal(m.target)
	if m.epoch != g.assignmentEpoch {
		if e.Epoch == joinEpoch || e.Epoch == m.epoch { // otherwise the member still has the previous one
			m.previousEpoch = m.epoch
		}
		m.epoch, m.assigned = g.assignmentEpoch, m.target
		g.write(currentRecord(g.id, m))
	}
	r := HeartbeatResult{Epoch: m.epoch, IntervalMs: g.cfg.Timing(g.id).HeartbeatIntervalMs}
	if tells {
		r.Assignment = append(Assignment{}, m.assigned...)
	}
	if g.lacksState() {
		r.IntervalMs = min(r.IntervalMs, eagerIntervalMs)
	}
	g.Answer(*e, r)
}

// lacksState reports whether partitions that the members subscribe to cannot be assigned yet.
func (g *Group) lacksState() bool {
	return g.wantsState && slices.ContainsFunc(g.readable, func(t group.Topic) bool { return len(g.assignable(t)) < int(t.Partitions) })
}

// release answers the heartbeats that wait for a job.
func (g *Group) release() {
	members := g.inOrder()
	if !slices.ContainsFunc(members, func(m *member) bool { return m.held != nil }) {
		return
	}
	if g.advance(); g.job != nil && g.Now() < g.job.holdsUntil {
		return // a deletion has ended, and the initialization follows
	}
	for _, m := range members {
		if e := m.held; e != nil { // a job that ended at once may have answered it
			m.held = nil
			g.keepAlive(m)
			g.answer(m, e)
		}
	}
}

func (g *Group) dropHeld(m *member, code cluster.ErrorCode) {
	if e := m.held; e != nil {
		m.held = nil
		g.refuse(*e, code)
	}
}
