package streams

import (
	"cmp"
	"slices"

	"klamm/internal/broker/group"
	"klamm/internal/broker/group/epochs"
	"klamm/internal/protocol/cluster"
)

// heartbeat changes nothing if it returns an error.
func (k *kind) heartbeat(e *Heartbeat) HeartbeatResult {
	var r HeartbeatResult
	err := e.check()
	switch {
	case err != nil:
	case e.Epoch < epochs.Join:
		r, err = k.leave(e)
	default:
		r, err = k.stay(e)
	}
	if err != nil {
		return HeartbeatResult{Err: *err}
	}
	return r
}

// arrival is a heartbeat that may change its group.
type arrival struct {
	*Heartbeat
	owned  []held  // nil if the member has not told
	before *member // the member with the id, or the static one that it replaces; nil for a new member

	// Set by check:
	profile  profile
	differs  bool // the profile is new
	topology *topology
	plan     *plan
}

// stay handles a heartbeat of a member that joins or stays (Kafka: streamsGroupHeartbeat).
func (k *kind) stay(e *Heartbeat) (HeartbeatResult, *cluster.APIError) {
	g, err := k.groupFor(e)
	if err != nil {
		return HeartbeatResult{}, err
	}
	a := &arrival{Heartbeat: e, owned: e.Owned.list()}
	a.before, err = g.Sender(e.MemberID, e.instance(), e.Epoch, func(m *member) bool { return m.hasAll(a.owned) })
	if err != nil {
		return HeartbeatResult{}, err
	}
	if code := k.Stalled(g.id); code != cluster.None {
		if a.before != nil && a.before.id == e.MemberID {
			g.keepAlive(a.before)
		}
		return HeartbeatResult{}, &cluster.APIError{Code: code}
	}
	if err := g.checkOwned(a.before, a.owned); err != nil {
		return HeartbeatResult{}, err
	}
	if err := g.check(a); err != nil {
		return HeartbeatResult{}, err
	}
	g.takeTopology(a)
	m, reason := g.admit(a)
	g.takeOffsets(m, e)
	if e.Shutdown {
		g.shutdownBy = m.id
	}
	reason = g.advance(reason)
	// A member that has missed an answer first gets that again. One more step could leave it two epochs behind.
	missed := e.Epoch != epochs.Join && e.Epoch != m.epoch
	changed := !missed && g.reconcile(m, a.owned)
	g.keepAlive(m)
	g.report(reason)

	r := g.respond(m, e)
	if a.owned != nil { // after a lost response, a client tells its tasks once
		m.isMistaken = !sameTasks(a.owned, m.assigned)
	}
	if changed || missed || e.Epoch == epochs.Join || m.isMistaken && g.epoch == g.assignmentEpoch {
		r.Assignment, m.isMistaken = new(assignmentOf(m.assigned)), false
	}
	return r, nil
}

// groupFor returns the group of a heartbeat. For a join it may be a new one, which is not installed yet.
func (k *kind) groupFor(e *Heartbeat) (*Group, *cluster.APIError) {
	home := k.Find(e.Group)
	if g, ok := home.Members().(*Group); ok {
		return g, nil
	}
	switch {
	case home != nil && (home.Status().Type != group.Classic || home.Status().State != group.Empty):
		return nil, k.notFound(e.Group)
	case e.Epoch == epochs.Join:
		return k.newGroup(e.Group), nil
	case home != nil:
		// The log may have lost the group, but not its offsets. GROUP_ID_NOT_FOUND would end the application.
		return nil, epochs.UnknownMember(e.MemberID, e.Group)
	}
	return nil, k.notFound(e.Group)
}

// hasAll reports whether there is a list, and all of its tasks are assigned to the member.
func (m *member) hasAll(owned []held) bool {
	return owned != nil && !slices.ContainsFunc(owned, func(h held) bool {
		_, found := findHeld(m.assigned, h.Task)
		return !found
	})
}

// profileAfter returns the profile of the sender after the heartbeat. before may be nil.
func (e *Heartbeat) profileAfter(before *member) (p profile) {
	if before != nil {
		p = before.profile
	}
	if e.Epoch == epochs.Join {
		p.topologyEpoch, p.endpoint = e.Topology.Epoch, nil
	}
	p.instance, p.rack = epochs.Or(e.InstanceID, p.instance), epochs.Or(e.Rack, p.rack)
	p.process, p.endpoint = epochs.Or(e.Process, p.process), cmp.Or(e.Endpoint, p.endpoint)
	p.clientID, p.clientHost = e.ClientID, e.ClientHost
	if e.RebalanceTimeoutMs != -1 {
		p.rebalanceTimeoutMs = e.RebalanceTimeoutMs
	}
	if e.Tags != nil {
		slices.SortFunc(e.Tags, KeyValue.compare)
		p.tags = slices.CompactFunc(e.Tags, func(a, b KeyValue) bool { return a.Key == b.Key })
	}
	return p
}

// check decides whether the group can take an arrival.
func (g *Group) check(a *arrival) (err *cluster.APIError) {
	m := a.before
	if m == nil && len(g.Members) >= g.cfg.MaxSize {
		return epochs.Refuse(cluster.GroupMaxSizeReached, "The streams group has reached its maximum capacity of %d members.",
			g.cfg.MaxSize)
	}
	a.profile = a.profileAfter(m)
	a.differs = m == nil || m.id != a.MemberID || !m.profile.equal(&a.profile)
	if a.differs {
		err = g.checkSize("The description of the member", g.profileRecord(a.MemberID, &a.profile))
	}
	if err == nil {
		a.topology, err = g.topologyFor(a.Topology)
	}
	if err != nil {
		return err
	}
	isNew, grows := m == nil || a.topology != g.topology, m != nil && a.profile.memory() > m.profile.memory()
	if isNew && !g.HasRoom(group.NewMember) || grows && !g.HasRoom(group.LargerMember) {
		return epochs.NoRoom()
	}
	a.plan = g.planFor(a.topology, g.continues(a))
	if a.plan.err != nil {
		return a.plan.err
	}
	return a.checkTasks()
}

func (g *Group) checkSize(what string, r group.Record) *cluster.APIError {
	size := len(r.Key) + len(r.Value)
	if size <= g.RecordBytesMax() {
		return nil
	}
	return epochs.Refuse(cluster.UnknownServerError, "%s has %d bytes, which is above max.message.bytes of topic %s. "+
		"Raise that setting.", what, size, cluster.GroupOffsetsTopic)
}

// topologyFor returns the group's topology after a heartbeat. Java always sends the epoch 0, so the content decides.
func (g *Group) topologyFor(given *Topology) (*topology, *cluster.APIError) {
	if given == nil || !g.isStopped() && given.Epoch < g.topology.Epoch {
		return g.topology, nil
	}
	if err := g.checkSize("The topology", g.topologyRecord(given)); err != nil {
		return nil, err
	}
	t := newTopology(*given)
	switch {
	case g.topology != nil && t.fingerprint() == g.topology.fingerprint():
		return g.topology, nil
	case g.isStopped():
		return t, nil
	}
	return nil, epochs.Invalid("Topology updates are not supported yet. Stop all instances of the application before " +
		"you start one with another topology.")
}

// checkTasks refuses tasks that the topology does not have. A member may still have some of a larger, deleted topic.
func (a *arrival) checkTasks() *cluster.APIError {
	if !a.plan.isReady() {
		return nil
	}
	for _, h := range a.owned {
		switch i, isKnown := a.topology.index[h.Subtopology]; {
		case isKnown && h.Partition >= 0 && h.Partition < a.plan.tasks[i], a.before.holds(h.Task):
		case !isKnown:
			return epochs.Refuse(cluster.InvalidRequest, "Subtopology %s does not exist in the topology.", h.Subtopology)
		default:
			return epochs.Refuse(cluster.InvalidRequest, "Task %d for subtopology %s is invalid. Number of tasks for this "+
				"subtopology: %d", h.Partition, h.Subtopology, a.plan.tasks[i])
		}
	}
	return nil
}

// takeTopology applies the topology and the plan of an arrival, and installs a new group.
func (g *Group) takeTopology(a *arrival) {
	if g.home == nil {
		g.install()
	}
	if !g.continues(a) {
		g.history = history{}
	}
	if a.topology != g.topology {
		for _, m := range g.Sorted() { // they have paused, and their tasks mean something else now
			g.remove(m)
		}
		g.reset()
		g.topology, a.before, a.differs = a.topology, nil, true
		g.home.Write(g.topologyRecord(&g.topology.Topology))
	}
	if len(g.Members) == 0 {
		g.startsAt, g.assignedAt = g.Now()+group.Time(g.settings().InitialDelayMs), -1
	}
	g.plan, g.version = a.plan, g.Topics().Version()
	if g.plan.isReady() {
		g.lastReady, g.isForgotten = g.plan, false
	}
}

// admit applies the profile of an arrival. It returns the member, and the reason for a new group epoch or "".
func (g *Group) admit(a *arrival) (m *member, reason string) {
	m = a.before
	joins := a.Epoch == epochs.Join
	if !a.differs && !joins {
		return m, ""
	}
	switch {
	case m == nil:
		m, reason = &member{id: a.MemberID, progress: progress{state: stable}}, "new member "+a.MemberID
		g.add(m)
	case !m.assignsAlike(&a.profile), a.differs && m.instance == "":
		reason = "member " + a.MemberID + " has changed"
	}
	replaced, moved := m.id != a.MemberID, m.process != a.profile.process
	if !sameEndpoint(m.endpoint, a.profile.endpoint) {
		g.endpointEpoch++
	}
	g.count(m, -1)
	if replaced {
		g.home.Write(g.memberTombstones(m.id)...)
		g.Rename(m, a.MemberID)
		m.id, m.offsets, m.endOffsets, m.isSeen = a.MemberID, nil, nil, false
	}
	m.profile = a.profile
	restarts := a.before != nil && (replaced || m.epoch == epochs.Pause || joins && moved)
	if restarts {
		m.progress, m.settledAt = m.paused(epochs.Join), 0
		m.assigned = slices.DeleteFunc(m.assigned, func(h held) bool { return g.copies[directory{m.process, h.Task}] > 0 })
	}
	g.count(m, 1)
	if a.differs {
		g.home.Write(g.profileRecord(m.id, &m.profile))
	}
	if replaced {
		g.home.Write(g.targetRecord(m))
	}
	if restarts {
		g.home.Write(g.progressRecord(m))
	}
	if joins { // the protocol makes it drop all tasks first
		m.proof = g.LatestReset()
	}
	return m, reason
}

// takeOffsets keeps the offsets that a member reports. They only improve assignments, so they need not find room.
func (g *Group) takeOffsets(m *member, e *Heartbeat) {
	take := func(kept *[]TaskOffset, given []TaskOffset) {
		if given == nil || len(given) > len(*kept) && !g.HasRoom(group.LargerMember) {
			return
		}
		var all []TaskOffset
		for _, o := range given[:min(len(given), tasksMax)] {
			if i, isKnown := g.topology.index[o.Subtopology]; isKnown {
				all = append(all, TaskOffset{Task{g.topology.sorted[i].ID, o.Partition}, o.Offset})
			}
		}
		slices.SortStableFunc(all, func(a, b TaskOffset) int { return a.compare(b.Task) })
		all = slices.CompactFunc(all, func(a, b TaskOffset) bool { return a.Task == b.Task })
		g.bytes += (len(all) - len(*kept)) * targetBytes
		*kept = slices.Clone(all)
	}
	take(&m.offsets, e.Offsets)
	take(&m.endOffsets, e.EndOffsets)
}
