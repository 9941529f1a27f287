package classic

import (
	"strings"

	"klamm/internal/broker/group"
	"klamm/internal/protocol/cluster"
)

func (c *kind) answerSync(m *member, r group.SyncResult) {
	if m.sync == nil {
		return
	}
	token := m.sync.Token
	m.sync = nil
	c.Reply(token, r)
}

// handleSync follows Kafka's GroupCoordinator.doSyncGroup.
func (c *kind) handleSync(e group.Sync) {
	g := c.find(e.Group)
	if g == nil {
		c.Reply(e.Token, group.SyncResult{Err: cluster.UnknownMemberID})
		return
	}
	m, code := g.inGeneration(e.MemberID, e.InstanceID, e.Generation)
	switch {
	case code != cluster.None:
	case e.ProtocolType != "" && e.ProtocolType != g.protocolType, e.ProtocolName != "" && e.ProtocolName != g.protocol:
		code = cluster.InconsistentGroupProtocol
	case g.state == group.PreparingRebalance:
		code = cluster.RebalanceInProgress
	}
	if code != cluster.None {
		c.Reply(e.Token, group.SyncResult{Err: code})
		return
	}
	delete(g.pendingSync, m.id)
	if g.state == group.Stable {
		c.keepAlive(g, m, m.sessionTimeoutMs)
		c.Reply(e.Token, g.sync(m))
		return
	}
	c.answerSync(m, group.SyncResult{Err: cluster.RebalanceInProgress}) // an older sync of the same member
	m.sync = &e
	if m.id == g.leader && !g.storing { // a leader that repeats its request waits for the first one to be stored
		c.storeAssignment(g, e)
	}
}

// inGeneration returns the member that sent a request, after checking the generation.
func (g *Group) inGeneration(memberID, instanceID string, generation int32) (*member, cluster.ErrorCode) {
	m, code := g.current(memberID, instanceID)
	switch {
	case code != cluster.None:
		return nil, code
	case generation != g.generation:
		return nil, cluster.IllegalGeneration
	case g.is(group.Empty, group.Dead):
		return nil, cluster.UnknownMemberID
	}
	return m, cluster.None
}

// sync returns the assignment that a member is about to get.
func (g *Group) sync(m *member) group.SyncResult {
	m.resets.Synced(g.assignedAfter)
	return group.SyncResult{ProtocolType: g.protocolType, ProtocolName: g.protocol, Assignment: m.assignment}
}

// assignments returns the present assignments of the members, for storing.
func (g *Group) assignments() map[string][]byte {
	out := map[string][]byte{}
	for id, m := range g.members {
		out[id] = m.assignment
	}
	return out
}

// storeAssignment writes the leader's assignment. Members receive it when it is stored.
func (c *kind) storeAssignment(g *Group, e group.Sync) {
	given := map[string][]byte{}
	size := 0
	for _, a := range e.Assignments {
		given[a.MemberID] = a.Data
		size += len(a.Data)
	}
	if size > g.assignedBytes && !c.HasRoom(group.LargerMember) {
		c.failSyncs(g, cluster.PolicyViolation)
		c.maybeRebalance(g, "no memory for a larger assignment")
		return
	}
	generation := g.generation
	g.storing, g.provisional, g.assignedAfter = true, g.withhold(given), c.LatestReset()
	g.home.Append([]group.Record{groupRecord(g, given, c.Shift())}, func(code cluster.ErrorCode) {
		if g.state != group.CompletingRebalance || g.generation != generation {
			return // another rebalance has started and replied to the waiting syncs
		}
		g.storing = false
		if code != cluster.None {
			c.failSyncs(g, group.AppendError(code))
			c.maybeRebalance(g, "cannot store the assignment: "+code.String())
			return
		}
		c.transition(g, group.Stable, "")
		g.assignedBytes = size
		for _, m := range g.inOrder() {
			m.assignment = given[m.id]
			if m.sync != nil {
				c.answerSync(m, g.sync(m))
				c.keepAlive(g, m, m.sessionTimeoutMs)
			}
		}
	})
}

// failSyncs replies to all waiting syncs with an error and removes the assignments.
func (c *kind) failSyncs(g *Group, code cluster.ErrorCode) {
	for _, m := range g.inOrder() {
		m.assignment = nil
		if m.sync != nil {
			c.answerSync(m, group.SyncResult{Err: code})
			c.keepAlive(g, m, m.sessionTimeoutMs)
		}
	}
}

func (c *kind) endSyncPhase(g *Group) {
	clear(g.pendingSync)
	g.syncDeadline, g.storing = 0, false
}

// syncTimer removes members that joined a generation but did not request its assignment (see KAFKA-10284).
func (c *kind) syncTimer(g *Group) {
	if !g.is(group.CompletingRebalance, group.Stable) || g.syncDeadline == 0 || c.Now() < g.syncDeadline {
		return
	}
	g.syncDeadline = 0
	var late []string
	for _, m := range g.inOrder() {
		if g.pendingSync[m.id] {
			late = append(late, m.id)
			c.answerSync(m, group.SyncResult{Err: cluster.UnknownMemberID})
			g.remove(m)
		}
	}
	clear(g.pendingSync)
	if late != nil {
		c.maybeRebalance(g, "no SyncGroup request in time from "+strings.Join(late, ", "))
		c.maybeCompleteJoin(g)
	}
}
