package classic

import (
	"klamm/internal/broker/group"
	"klamm/internal/protocol/cluster"
)

func joinError(code cluster.ErrorCode, memberID string) group.JoinResult {
	return group.JoinResult{Err: code, Generation: -1, MemberID: memberID}
}

func (c *kind) answerJoin(g *Group, m *member, r group.JoinResult) {
	if m.join == nil {
		return
	}
	token := m.join.Token
	g.setJoin(m, nil)
	c.Reply(token, r)
}

// handleJoin follows Kafka's GroupCoordinator.handleJoinGroup.
func (c *kind) handleJoin(e group.Join) {
	if e.SessionTimeoutMs < c.cfg.MinSessionTimeoutMs || e.SessionTimeoutMs > c.cfg.MaxSessionTimeoutMs {
		c.Reply(e.Token, joinError(cluster.InvalidSessionTimeout, e.MemberID))
		return
	}
	g := c.find(e.Group)
	if g == nil {
		if code := c.mayCreate(&e); code != cluster.None {
			c.Reply(e.Token, joinError(code, e.MemberID))
			return
		}
		g = c.create(e.Group)
	}
	switch {
	case c.isFull(g, e.MemberID):
		c.turnAway(g, e)
	case !g.supports(e.ProtocolType, e.Protocols):
		c.Reply(e.Token, joinError(cluster.InconsistentGroupProtocol, e.MemberID))
	case !c.hasRoomToJoin(g, &e):
		c.Reply(e.Token, joinError(cluster.PolicyViolation, e.MemberID))
	default:
		c.admit(g, e)
	}
	c.maybeCompleteJoin(g)
	g.home.MaybeForget()
}

// mayCreate checks the first join of a group id that has no classic group. An empty consumer group is replaced.
func (c *kind) mayCreate(e *group.Join) cluster.ErrorCode {
	home := c.Find(e.Group)
	switch {
	case home != nil && (home.Status().Type == group.Share || home.Status().State != group.Empty):
		return cluster.InconsistentGroupProtocol
	case e.MemberID != "":
		return cluster.UnknownMemberID
	case e.ProtocolType == "" || len(e.Protocols) == 0:
		return cluster.InconsistentGroupProtocol
	}
	return cluster.None
}

// admit handles a join if there is room for the member's metadata.
func (c *kind) admit(g *Group, e group.Join) {
	admitted, evicted := c.makeRoom(g, &e)
	size := g.size
	switch {
	case !admitted:
		c.refuseLarge(g, e)
	case e.MemberID == "":
		c.joinNew(g, e)
	default:
		c.joinKnown(g, e)
	}
	if evicted != nil && g.size > size { // a join that only gets an id, or is invalid, needs no room
		c.evict(g, evicted)
	}
}

// isFull reports whether the group has no room for the joining member (Kafka: acceptJoiningMember).
func (c *kind) isFull(g *Group, memberID string) bool {
	m := g.members[memberID]
	switch g.state {
	case group.PreparingRebalance:
		// Earlier members only count after they have rejoined. So if the limit was lowered, the last ones to rejoin are
		// removed.
		return (m == nil || m.join == nil) && g.awaitingJoin >= c.cfg.MaxSize
	case group.CompletingRebalance, group.Stable:
		return m == nil && len(g.members) >= c.cfg.MaxSize
	}
	return false
}

// turnAway refuses a joining member because the group is full, and removes it from the group.
func (c *kind) turnAway(g *Group, e group.Join) {
	delete(g.pending, e.MemberID)
	if m := g.members[e.MemberID]; m != nil {
		c.drop(g, m, "the group is full, removed member "+m.id)
	}
	c.Reply(e.Token, joinError(cluster.GroupMaxSizeReached, ""))
}

// joinNew handles the join of a member without an id.
func (c *kind) joinNew(g *Group, e group.Join) {
	switch old := g.static[e.InstanceID]; {
	case e.InstanceID != "" && old != "":
		c.replaceStatic(g, g.members[old], e)
	case e.InstanceID == "" && e.RequireKnownMember:
		g.pending[e.NewMemberID] = c.Now() + group.Time(e.SessionTimeoutMs)
		c.startTimer(g, group.TimerMember, e.NewMemberID, g.pending[e.NewMemberID])
		c.Reply(e.Token, joinError(cluster.MemberIDRequired, e.NewMemberID))
	default:
		c.addMember(g, e, e.NewMemberID)
	}
}

// joinKnown handles the join of a member with an id.
func (c *kind) joinKnown(g *Group, e group.Join) {
	if _, ok := g.pending[e.MemberID]; ok {
		if e.InstanceID != "" { // only dynamic members get an id in advance
			c.Reply(e.Token, joinError(cluster.UnknownMemberID, e.MemberID))
			return
		}
		c.addMember(g, e, e.MemberID)
		return
	}
	m, code := g.current(e.MemberID, e.InstanceID)
	if code != cluster.None {
		c.Reply(e.Token, joinError(code, e.MemberID))
		return
	}
	m.resets.Joined(g.home, e.Protocols)
	switch {
	case g.state == group.PreparingRebalance,
		g.state == group.CompletingRebalance && !m.sameProtocols(e.Protocols),
		g.state == group.Stable && (g.leader == m.id || !m.sameProtocols(e.Protocols)):
		// In Stable, the leader rejoins to force a rebalance, and a follower because its metadata has changed.
		c.rejoin(g, m, e)
	case g.state == group.CompletingRebalance:
		// The member did not receive the response to its join, so repeat it.
		c.Reply(e.Token, g.joined(m))
	default:
		r := g.joined(m)
		r.Members = nil
		c.Reply(e.Token, r)
	}
}

// current returns the member that sent a request (Kafka: validateCurrentMember).
func (g *Group) current(memberID, instanceID string) (*member, cluster.ErrorCode) {
	if instanceID != "" {
		switch id, ok := g.static[instanceID]; {
		case !ok:
			return nil, cluster.UnknownMemberID
		case id != memberID:
			return nil, cluster.FencedInstanceID
		}
	}
	m := g.members[memberID]
	if m == nil {
		return nil, cluster.UnknownMemberID
	}
	return m, cluster.None
}

// joined returns the result of a join for the present generation.
func (g *Group) joined(m *member) group.JoinResult {
	r := group.JoinResult{Generation: g.generation, ProtocolType: g.protocolType, ProtocolName: g.protocol, Leader: g.leader, MemberID: m.id}
	if g.leader == m.id {
		r.Members = g.joinMembers()
	}
	return r
}

func (g *Group) joinMembers() (ms []group.JoinMember) {
	for _, m := range g.inOrder() {
		ms = append(ms, group.JoinMember{MemberID: m.id, InstanceID: m.instance, Metadata: m.metadata(g.protocol)})
	}
	return ms
}

func (c *kind) addMember(g *Group, e group.Join, id string) {
	m := &member{id: id, instance: e.InstanceID, clientID: e.ClientID, clientHost: e.ClientHost, sessionTimeoutMs: e.SessionTimeoutMs,
		rebalanceTimeoutMs: e.RebalanceTimeoutMs, protocols: e.Protocols, isNew: true, join: &e}
	if g.state == group.PreparingRebalance && g.generation == 0 {
		g.newMemberAdded = true
	}
	first := len(g.members) == 0
	g.add(m)
	if first {
		g.protocolType = e.ProtocolType
	}
	// A client that has given up during a long rebalance must not remain a member.
	c.keepAlive(g, m, c.cfg.NewMemberJoinTimeout)
	c.maybeRebalance(g, because("new member "+m.id, e.Reason))
}

func (c *kind) rejoin(g *Group, m *member, e group.Join) {
	// The member has an older join, whose connection is closed or whose client has repeated the request. (Kafka never
	// responds to the older one.)
	c.answerJoin(g, m, joinError(cluster.RebalanceInProgress, m.id))
	why := "member " + m.id + " changed its metadata"
	if g.leader == m.id {
		why = "leader " + m.id + " rejoined"
	}
	g.update(m, e)
	g.setJoin(m, &e)
	c.maybeRebalance(g, because(why, e.Reason))
}

// because appends the client's reason to ours.
func because(why, client string) string {
	if client == "" {
		return why
	}
	return why + "; reason of the client: " + client
}

// update stores the member's fields of a join.
func (g *Group) update(m *member, e group.Join) {
	m.sessionTimeoutMs, m.rebalanceTimeoutMs = e.SessionTimeoutMs, e.RebalanceTimeoutMs
	m.clientID, m.clientHost = e.ClientID, e.ClientHost
	g.setProtocols(m, e.Protocols) // last, because it counts the names, too
}

// replaceStatic assigns the place of a static member to a new process with the same instance id (KIP-345).
func (c *kind) replaceStatic(g *Group, m *member, e group.Join) {
	c.answerJoin(g, m, joinError(cluster.FencedInstanceID, m.id))
	c.answerSync(m, group.SyncResult{Err: cluster.FencedInstanceID})
	before, wasLeader := *m, g.leader == m.id
	c.rename(g, m, e.NewMemberID)
	g.update(m, e)
	c.keepAlive(g, m, m.sessionTimeoutMs)
	if g.state != group.Stable || g.selectProtocol() != g.protocol {
		// In CompletingRebalance the leader may assign partitions to the old id, and the new one would get none. So
		// start another rebalance.
		g.setJoin(m, &e)
		c.maybeRebalance(g, because("static member "+m.instance+" came back as "+m.id, e.Reason))
		return
	}
	// The generation does not change. Only store the new id, and restore the old one if that fails.
	generation := g.generation
	g.home.Append([]group.Record{groupRecord(g, g.assignments(), c.Shift())}, func(code cluster.ErrorCode) {
		current := g.state != group.Dead && g.members[e.NewMemberID] == m
		switch {
		case code != cluster.None:
			if current {
				c.rename(g, m, before.id)
				m.sessionTimeoutMs, m.rebalanceTimeoutMs = before.sessionTimeoutMs, before.rebalanceTimeoutMs
				m.clientID, m.clientHost = before.clientID, before.clientHost
				g.setProtocols(m, before.protocols)
				c.keepAlive(g, m, m.sessionTimeoutMs)
			}
			c.Reply(e.Token, joinError(group.AppendError(code), ""))
		case g.static[e.InstanceID] != e.NewMemberID && g.static[e.InstanceID] != "":
			c.Reply(e.Token, joinError(cluster.FencedInstanceID, e.NewMemberID))
		case !current || g.generation != generation:
			c.Reply(e.Token, joinError(cluster.UnknownMemberID, e.NewMemberID))
		default:
			c.Reply(e.Token, g.staticReturned(m, wasLeader, before.id, e.SupportsSkippingAssignment))
		}
	})
}

// staticReturned returns the result for a static member that has returned to a stable generation. A leader that can
// skip the assignment (KIP-814) learns that it is the leader. An older client must not, because it would assign
// partitions again.
func (g *Group) staticReturned(m *member, wasLeader bool, oldID string, canSkip bool) group.JoinResult {
	r := group.JoinResult{Generation: g.generation, ProtocolType: g.protocolType, ProtocolName: g.protocol, Leader: g.leader, MemberID: m.id}
	switch {
	case wasLeader && canSkip:
		r.SkipAssignment, r.Members = true, g.joinMembers()
	case wasLeader:
		r.Leader = oldID
	}
	return r
}

// rename changes the id of a static member. It keeps its position and leadership.
func (c *kind) rename(g *Group, m *member, id string) {
	old := m.id
	delete(g.members, old)
	m.id = id
	m.deadline = 0 // the running timer has the old name
	g.members[id] = m
	if g.leader == old {
		g.leader = id
	}
	g.static[m.instance] = id
	if g.pendingSync[old] {
		delete(g.pendingSync, old)
		g.pendingSync[id] = true
	}
}

// maybeRebalance starts the join phase, unless that is already running.
func (c *kind) maybeRebalance(g *Group, reason string) {
	if !g.is(group.Stable, group.CompletingRebalance, group.Empty) {
		return
	}
	if g.state == group.CompletingRebalance {
		c.failSyncs(g, cluster.RebalanceInProgress)
	}
	c.endSyncPhase(g)
	g.newMemberAdded = false
	g.initialDelay = g.state == group.Empty
	g.joinDeadline = c.Now() + group.Time(g.rebalanceTimeout())
	if g.initialDelay {
		g.initialMaxEnd = g.joinDeadline
		g.joinDeadline = c.Now() + group.Time(c.cfg.InitialRebalanceMs)
	}
	c.transition(g, group.PreparingRebalance, reason)
	c.startTimer(g, group.TimerJoin, "", g.joinDeadline)
}

// maybeCompleteJoin ends the join phase when every member has rejoined. For a new group only the initial delay ends it.
func (c *kind) maybeCompleteJoin(g *Group) {
	if g.state == group.PreparingRebalance && !g.initialDelay && g.allJoined() {
		c.completeJoin(g)
	}
}

func (c *kind) joinTimer(g *Group) {
	if g.state != group.PreparingRebalance || c.Now() < g.joinDeadline {
		return
	}
	if left := g.initialMaxEnd - c.Now(); g.initialDelay && g.newMemberAdded && left > 0 {
		// More members have joined: wait for another delay, but not beyond the rebalance timeout.
		g.newMemberAdded = false
		g.joinDeadline = c.Now() + min(group.Time(c.cfg.InitialRebalanceMs), left)
		c.startTimer(g, group.TimerJoin, "", g.joinDeadline)
		return
	}
	c.completeJoin(g)
}

// rejoinWaitMinMs is the shortest time between two checks whether static members have rejoined. Members choose their
// rebalance timeout. With 0, the timer would fire again and again, and the coordinator would serve no request.
const rejoinWaitMinMs = 1000

// completeJoin starts the next generation with the members that have joined (Kafka: onCompleteJoin).
func (c *kind) completeJoin(g *Group) {
	for _, m := range g.inOrder() {
		if m.join == nil && (m.instance == "" || g.owes(m)) { // a static member must not hold up a reset for ever
			g.remove(m)
		}
	}
	g.initialDelay = false
	if len(g.members) > 0 && !g.electJoinedLeader() {
		// Only static members are left, and none has rejoined. Give them another rebalance timeout.
		g.joinDeadline = c.Now() + group.Time(max(g.rebalanceTimeout(), rejoinWaitMinMs))
		c.startTimer(g, group.TimerJoin, "", g.joinDeadline)
		return
	}
	g.joinDeadline = 0
	g.generation++
	if len(g.members) == 0 {
		g.protocol, g.leader, g.provisional = "", "", false
		g.subscribe(map[string]bool{})
		c.transition(g, group.Empty, "")
		// A failure is harmless: the next load restores the previous generation, and its members time out.
		g.home.Append([]group.Record{groupRecord(g, nil, c.Shift())}, func(cluster.ErrorCode) {})
		g.home.MaybeForget()
		return
	}
	g.protocol = g.selectProtocol()
	g.subscribe(g.subscribedTopics())
	c.transition(g, group.CompletingRebalance, "")
	for _, m := range g.inOrder() {
		m.isNew = false
		g.pendingSync[m.id] = true
		c.answerJoin(g, m, g.joined(m))
		c.keepAlive(g, m, m.sessionTimeoutMs)
	}
	g.syncDeadline = c.Now() + group.Time(g.rebalanceTimeout())
	c.startTimer(g, group.TimerSync, "", g.syncDeadline)
}

// electJoinedLeader keeps a leader that has rejoined. Otherwise it selects the first member that has.
func (g *Group) electJoinedLeader() bool {
	if m := g.members[g.leader]; m != nil && m.join != nil {
		return true
	}
	for _, m := range g.inOrder() {
		if m.join != nil {
			g.leader = m.id
			return true
		}
	}
	return false
}
