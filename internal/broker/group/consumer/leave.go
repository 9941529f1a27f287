package consumer

import (
	"slices"

	"klamm/internal/broker/group"
	"klamm/internal/broker/group/assign"
	"klamm/internal/protocol/cluster"
)

// leave handles a heartbeat with LeaveEpoch or PauseEpoch.
func (k *kind) leave(e *Heartbeat) (HeartbeatResult, *cluster.APIError) {
	g := k.find(e.Group)
	// franz-go does not repeat its instance id here.
	if e.Epoch == PauseEpoch && e.InstanceID == nil && (g == nil || g.members[e.MemberID] == nil || g.members[e.MemberID].instance == "") {
		return HeartbeatResult{}, invalid("InstanceId can't be null.")
	}
	if g == nil {
		return HeartbeatResult{}, k.notFound(e.Group)
	}
	m, err := g.identify(e.MemberID, e.instance())
	if err != nil {
		return HeartbeatResult{}, err
	}
	switch g.rememberLeaver(m); {
	case e.Epoch == LeaveEpoch:
		g.dismiss("member "+m.id+" left", m)
	case m.epoch != PauseEpoch:
		g.setProgress(m, m.paused(PauseEpoch))
		m.dueAt = 0
		g.prove(m)
		g.keepAlive(m)
		g.report("")
	}
	return HeartbeatResult{MemberID: e.MemberID, Epoch: e.Epoch}, nil
}

// leaver has what a member that has just left need not repeat.
type leaver struct {
	id, instance, rack, assignor string
	rebalanceTimeoutMs           int32
}

// The limits for the leavers of a group, whose memory is not counted.
const leaversMax, leaverBytesMax = 8, 256

func (g *Group) rememberLeaver(m *member) {
	if len(m.id)+len(m.instance)+len(m.rack) <= leaverBytesMax {
		g.leavers = slices.Insert(g.leavers[:min(len(g.leavers), leaversMax-1)], 0, leaver{m.id, m.instance, m.rack, m.assignor, m.rebalanceTimeoutMs})
	}
}

// completeReturn fills in the join of a member that has just left. If librdkafka subscribes while its leave is under
// way, it joins with nothing but the subscription. INVALID_REQUEST would end that client.
func (k *kind) completeReturn(e *Heartbeat) {
	if e.Epoch != JoinEpoch || e.RebalanceTimeoutMs != -1 || e.Owned != nil {
		return
	}
	g := k.find(e.Group)
	if g == nil {
		return
	}
	orElse := func(given *string, before string) *string {
		if given == nil && before != "" {
			return &before
		}
		return given
	}
	if i := slices.IndexFunc(g.leavers, func(l leaver) bool { return l.id == e.MemberID }); i >= 0 {
		l := g.leavers[i]
		e.RebalanceTimeoutMs, e.Owned = l.rebalanceTimeoutMs, []assign.Partition{}
		e.InstanceID, e.Rack, e.Assignor = orElse(e.InstanceID, l.instance), orElse(e.Rack, l.rack), orElse(e.Assignor, l.assignor)
	}
}

// dismiss removes members. The others get their partitions with their next heartbeats.
func (g *Group) dismiss(reason string, members ...*member) {
	for _, m := range members {
		g.remove(m)
	}
	if g.downgrade(reason) {
		return
	}
	g.nextEpoch()
	if len(g.members) == 0 {
		g.reset()
		g.assignTargets() // its record has the time from which the offsets expire
	}
	g.report(reason)
	g.home.MaybeForget()
}

// keepAlive starts the session of a member again. A running timer checks the new deadline when it fires, so a heartbeat
// needs no timer.
func (g *Group) keepAlive(m *member) {
	timeout := int64(m.sessionTimeoutMs)
	if !m.isClassic() {
		timeout = g.cfg.Settings(g.id).SessionTimeoutMs
	}
	at := g.Now() + group.Time(timeout)
	if m.deadline == 0 || m.deadline > at {
		g.startTimer(group.TimerMember, m, at)
	}
	m.deadline = at
}

// setDue gives a member its rebalance timeout for what it must do next.
func (g *Group) setDue(m *member) {
	m.dueAt = g.Now() + group.Time(max(m.rebalanceTimeoutMs, 1))
	g.startTimer(group.TimerRebalance, m, m.dueAt)
}

func (g *Group) startTimer(kind group.TimerKind, m *member, at group.Time) {
	g.Emit(group.StartTimer{Timer: group.Timer{Kind: kind, Group: g.id, Member: m.id}, At: at})
}

// Timer implements group.Membership.
func (g *Group) Timer(t group.Timer) {
	if !g.Needs(t) {
		return
	}
	m := g.members[t.Member]
	at, reason := m.deadline, "the session of member "+m.id+" has expired"
	if t.Kind == group.TimerRebalance {
		at, reason = m.dueAt, "member "+m.id+" did not follow the assignment within its rebalance timeout (max.poll.interval.ms)"
	}
	if g.Now() < at {
		g.startTimer(t.Kind, m, at)
		return
	}
	g.dismiss(reason, m)
}

// Needs implements group.Membership.
func (g *Group) Needs(t group.Timer) bool {
	m := g.members[t.Member]
	return m != nil && (t.Kind == group.TimerMember || t.Kind == group.TimerRebalance && m.dueAt != 0)
}
