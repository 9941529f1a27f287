package consumer

import (
	"slices"

	"klamm/internal/broker/group"
	"klamm/internal/broker/group/assign"
	"klamm/internal/broker/group/epochs"
	"klamm/internal/protocol/cluster"
)

// leave handles a heartbeat with LeaveEpoch or PauseEpoch.
func (k *kind) leave(e *Heartbeat) (HeartbeatResult, *cluster.APIError) {
	g := k.find(e.Group)
	// franz-go does not repeat its instance id here.
	if e.Epoch == PauseEpoch && e.InstanceID == nil && (g == nil || g.Members[e.MemberID] == nil || g.Members[e.MemberID].instance == "") {
		return HeartbeatResult{}, epochs.Invalid("InstanceId can't be null.")
	}
	if g == nil {
		return HeartbeatResult{}, k.notFound(e.Group)
	}
	m, err := g.Identify(e.MemberID, e.instance())
	if err != nil {
		return HeartbeatResult{}, err
	}
	switch g.rememberLeaver(m); {
	case e.Epoch == LeaveEpoch:
		g.dismiss("member "+m.id+" left", m)
	case m.epoch != PauseEpoch:
		g.setProgress(m, m.paused(PauseEpoch))
		m.DueAt = 0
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
	if len(g.Members) == 0 {
		g.reset()
		g.assignTargets() // its record has the time from which the offsets expire
	}
	g.report(reason)
	g.home.MaybeForget()
}

// keepAlive starts the session of a member again.
func (g *Group) keepAlive(m *member) {
	timeout := int64(m.sessionTimeoutMs)
	if !m.isClassic() {
		timeout = g.cfg.Settings(g.id).SessionTimeoutMs
	}
	g.KeepAlive(m, timeout)
}

// setDue gives a member its rebalance timeout for what it must do next.
func (g *Group) setDue(m *member) { g.SetDue(m, m.rebalanceTimeoutMs) }

// Timer implements group.Membership.
func (g *Group) Timer(t group.Timer) {
	if m, reason := g.Expired(t); reason != "" {
		g.dismiss(reason, m)
	}
}
