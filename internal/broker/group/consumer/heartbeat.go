package consumer

import (
	"cmp"
	"slices"

	"klamm/internal/broker/group"
	"klamm/internal/broker/group/assign"
	"klamm/internal/broker/group/classic"
	"klamm/internal/broker/group/epochs"
	"klamm/internal/protocol/cluster"
)

// heartbeat changes nothing if it returns an error.
func (k *kind) heartbeat(e *Heartbeat) HeartbeatResult {
	var r HeartbeatResult
	k.completeReturn(e)
	err := e.check(k.cfg.Assignors)
	switch {
	case err != nil:
	case e.Epoch < JoinEpoch:
		r, err = k.leave(e)
	default:
		r, err = k.stay(e)
	}
	if err != nil {
		return HeartbeatResult{Err: *err}
	}
	return r
}

// stay handles a heartbeat of a member that joins or stays (Kafka: consumerGroupHeartbeat).
func (k *kind) stay(e *Heartbeat) (HeartbeatResult, *cluster.APIError) {
	g, err := k.groupFor(e)
	if err != nil {
		return HeartbeatResult{}, err
	}
	slices.SortFunc(e.Owned, assign.Partition.Compare)
	m, err := g.Sender(e.MemberID, e.instance(), e.Epoch, func(m *member) bool { return m.hasAll(e.Owned) })
	if err != nil {
		return HeartbeatResult{}, err
	}
	if code := k.Stalled(g.id); code != cluster.None {
		if m != nil && m.id == e.MemberID && g.home != nil {
			g.keepAlive(m)
		}
		return HeartbeatResult{}, &cluster.APIError{Code: code}
	}
	if err := g.checkOwned(m, e.Owned); err != nil {
		return HeartbeatResult{}, err
	}
	a := arrival{id: e.MemberID, before: m, joins: e.Epoch == JoinEpoch, profile: e.profile(m), mayDescribe: e.MayDescribe}
	if err := g.check(&a); err != nil {
		return HeartbeatResult{}, err
	}
	isNew := g.home == nil
	if isNew {
		g.begin()
	}
	m, reason := g.admit(&a)
	if a.joins { // the protocol makes it drop all partitions first
		m.resets = classic.Progress{Proof: g.LatestReset()}
	}
	reason = g.advance(reason, isNew)
	// A member that has missed an answer first gets that again. One more step could leave it two epochs behind.
	missed := !a.joins && e.Epoch != m.epoch
	// As in Kafka, the topics of a pattern follow those that are named. librdkafka's tests rely on these two steps.
	m.namesFirst = a.joins && m.regex != "" && len(m.names) > 0
	changed := !missed && g.reconcile(m, e.Owned)
	g.keepAlive(m)
	g.report(reason)

	r := HeartbeatResult{MemberID: m.id, Epoch: m.epoch, IntervalMs: int32(k.cfg.Settings(g.id).HeartbeatIntervalMs)}
	if changed || missed || e.isFull() {
		r.Assignment = partitionsOf(m.assigned)
	}
	if m.state != unrevoked && (g.isBehind(m) || g.epoch > g.assignmentEpoch) {
		r.IntervalMs = min(r.IntervalMs, epochs.WaitingIntervalMs)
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
	case home == nil && e.Epoch != JoinEpoch, home != nil && home.Status().Type != group.Classic:
		return nil, k.notFound(e.Group)
	case e.Epoch != JoinEpoch:
		// The group may have become classic when this member's session ended. Kafka's GROUP_ID_NOT_FOUND would end the
		// client, whereas this makes it join again.
		return nil, epochs.UnknownMember(e.MemberID, e.Group)
	case home == nil || home.Status().State == group.Empty:
		g := k.newGroup(e.Group)
		if len(e.Topics) > 0 { // in Kafka, a first member that names no topics stays at the initial epoch
			g.epoch, g.assignmentEpoch = group.InitialEpoch, group.InitialEpoch
		}
		return g, nil
	}
	return k.upgraded(home)
}

// hasAll reports whether there is a list, and all of its partitions are assigned to the member.
func (m *member) hasAll(owned []assign.Partition) bool {
	return owned != nil && !slices.ContainsFunc(owned, func(p assign.Partition) bool {
		_, found := findHeld(m.assigned, p)
		return !found
	})
}

// profile returns the profile of the sender after the heartbeat. before may be nil.
func (e *Heartbeat) profile(before *member) (p profile) {
	if before != nil {
		p = before.profile
	}
	if e.Epoch == JoinEpoch { // it has told all that it wants, and may be another process
		p = profile{instance: p.instance}
	}
	p.instance, p.rack, p.regex, p.assignor = epochs.Or(e.InstanceID, p.instance), epochs.Or(e.Rack, p.rack), epochs.Or(e.Regex, p.regex), epochs.Or(e.Assignor, p.assignor)
	p.clientID, p.clientHost = e.ClientID, e.ClientHost
	if e.RebalanceTimeoutMs != -1 {
		p.rebalanceTimeoutMs = e.RebalanceTimeoutMs
	}
	if e.Topics != nil {
		p.names = sortNames(e.Topics)
	}
	return p
}

// arrival is a heartbeat or a classic join, as far as it changes its member.
type arrival struct {
	id     string
	before *member // the member with the id, or the static one that it replaces; nil for a new member
	joins  bool
	profile
	mayDescribe func(topic string) bool

	pattern *pattern // set by check
	differs bool     // the profile is new; set by check
}

// check decides whether the group can take an arrival.
func (g *Group) check(a *arrival) (err *cluster.APIError) {
	m := a.before
	if m == nil && len(g.Members) >= g.cfg.MaxSize {
		return epochs.Refuse(cluster.GroupMaxSizeReached, "The consumer group has reached its maximum capacity of %d members.", g.cfg.MaxSize)
	}
	if a.pattern, err = g.patternFor(a.regex); err != nil {
		return err
	}
	if a.differs = m == nil || m.id != a.id || !m.profile.equal(&a.profile); !a.differs {
		return nil
	}
	r := g.profileRecord(a.id, &a.profile)
	if size := len(r.Key) + len(r.Value); size > g.RecordBytesMax() {
		return epochs.Refuse(cluster.UnknownServerError, "The subscription has %d bytes, which is above max.message.bytes of topic %s. Subscribe with a pattern, or raise the setting.",
			size, cluster.GroupOffsetsTopic)
	}
	grows := m != nil && (a.memory()+namesMemory(a.names) > m.memory()+namesMemory(m.names) || a.regex != m.regex && a.regex != "")
	if m == nil && !g.HasRoom(group.NewMember) || grows && !g.HasRoom(group.LargerMember) {
		return epochs.NoRoom()
	}
	return nil
}

// admit applies an arrival. It returns the member, and the reason for a new group epoch or "".
func (g *Group) admit(a *arrival) (m *member, reason string) {
	m = a.before
	if !a.differs && !a.joins && m.mayDescribe != nil {
		return m, ""
	}
	assignor := g.assignor()
	g.acquirePattern(a.pattern) // before the former one is released, which may be the same
	if m == nil {
		m, reason = &member{id: a.id}, "new member "+a.id
		g.add(m)
	}
	replaced := m.id != a.id
	if replaced {
		g.rename(m, a.id)
	}
	regex, instance := m.regex, m.instance
	g.countProfile(m, -1)
	m.profile, m.mayDescribe = a.profile, a.mayDescribe
	g.countProfile(m, 1)
	if a.differs {
		g.home.Write(g.profileRecord(m.id, &m.profile))
	}
	if replaced {
		g.home.Write(g.targetRecord(m))
	}
	if replaced || m.epoch == PauseEpoch {
		g.setProgress(m, m.paused(JoinEpoch))
	}
	g.releasePattern(regex)
	if changed := g.follow(m, a.pattern); changed || regex != m.regex || instance != m.instance {
		reason = cmp.Or(reason, "member "+m.id+" changed its subscription")
	}
	if assignor != g.assignor() {
		reason = cmp.Or(reason, "the members prefer the assignor "+g.assignor())
	}
	return m, reason
}

// follow sets the topics of a member whose profile or rights are new. It reports whether any member's have changed.
func (g *Group) follow(m *member, p *pattern) bool {
	if m.mayDescribe == nil {
		m.mayDescribe = func(string) bool { return true }
	}
	if p == nil {
		return g.subscribe(m, nil)
	}
	changed, visible := g.refreshPattern(p), p.visibleTo(m)
	g.setPatternTopics(p, union(p.topics, visible))
	return g.subscribe(m, visible) || changed
}

// rename gives the place of a static member to its next process. The caller writes the new records.
func (g *Group) rename(m *member, id string) {
	g.home.Write(g.memberTombstones(m.id)...)
	g.Rename(m, id)
	g.bytes += len(id) - len(m.id)
	m.id = id
}
