package classic

import (
	"slices"

	"klamm/internal/broker/group"
	"klamm/internal/protocol/cluster"
)

// keepAlive extends the member's session to ms from now. A running timer checks the new deadline when it fires, so a
// heartbeat needs no timer.
func (c *kind) keepAlive(g *Group, m *member, ms int64) {
	at := c.Now() + group.Time(ms)
	armed := m.deadline != 0 && m.deadline <= at
	m.deadline = at
	if !armed {
		c.startTimer(g, group.TimerMember, m.id, at)
	}
}

// memberTimer removes a member whose session has expired, unless it is waiting for a reply.
func (c *kind) memberTimer(g *Group, id string) {
	if until, ok := g.pending[id]; ok {
		if c.Now() < until {
			c.startTimer(g, group.TimerMember, id, until)
			return
		}
		delete(g.pending, id)
		c.maybeCompleteJoin(g)
		g.home.MaybeForget()
		return
	}
	m := g.members[id]
	if m == nil {
		return
	}
	if c.Now() < m.deadline {
		c.startTimer(g, group.TimerMember, id, m.deadline)
		return
	}
	if waits := m.join != nil && !m.isNew || m.sync != nil; waits {
		c.keepAlive(g, m, m.sessionTimeoutMs)
		c.startTimer(g, group.TimerMember, id, m.deadline)
		return
	}
	c.drop(g, m, "the session of member "+m.id+" has expired")
}

// drop removes a member, and continues the rebalance of the others (Kafka: removeMemberAndUpdateGroup).
func (c *kind) drop(g *Group, m *member, reason string) {
	c.dismiss(g, m)
	switch g.state {
	case group.Stable, group.CompletingRebalance:
		c.maybeRebalance(g, reason)
		c.maybeCompleteJoin(g)
	case group.PreparingRebalance:
		c.maybeCompleteJoin(g)
	}
}

func (c *kind) heartbeat(e group.Heartbeat) cluster.ErrorCode {
	g := c.find(e.Group)
	if g == nil {
		return cluster.UnknownMemberID
	}
	m, code := g.inGeneration(e.MemberID, e.InstanceID, e.Generation)
	if code != cluster.None {
		return code
	}
	c.keepAlive(g, m, m.sessionTimeoutMs)
	m.resets.Heartbeat()
	c.maybeReturnPartitions(g)
	if g.state == group.PreparingRebalance {
		return cluster.RebalanceInProgress
	}
	return cluster.None
}

func (c *kind) handleLeave(e group.Leave) {
	r := group.LeaveResult{Members: make([]cluster.ErrorCode, len(e.Members))}
	g := c.find(e.Group)
	if g == nil {
		r.Members = slices.Repeat([]cluster.ErrorCode{cluster.UnknownMemberID}, len(e.Members))
	} else {
		for i, who := range e.Members {
			r.Members[i] = c.leave(g, who)
		}
	}
	c.Reply(e.Token, r)
	if g != nil {
		g.home.MaybeForget()
	}
}

func (c *kind) leave(g *Group, who group.MemberIdentity) cluster.ErrorCode {
	if who.MemberID == "" && who.InstanceID != "" {
		// An operator removes a static member with its instance id alone (KIP-345).
		who.MemberID = g.static[who.InstanceID]
	}
	if _, ok := g.pending[who.MemberID]; ok {
		delete(g.pending, who.MemberID)
		c.maybeCompleteJoin(g)
		return cluster.None
	}
	m, code := g.current(who.MemberID, who.InstanceID)
	if code != cluster.None {
		return code
	}
	c.drop(g, m, because("member "+m.id+" left", who.Reason))
	return cluster.None
}

// dismiss removes a member, and answers its waiting requests.
func (c *kind) dismiss(g *Group, m *member) {
	c.answerJoin(g, m, joinError(cluster.UnknownMemberID, ""))
	c.answerSync(m, group.SyncResult{Err: cluster.UnknownMemberID})
	g.remove(m)
}
