package streams

import (
	"klamm/internal/broker/group"
	"klamm/internal/broker/group/epochs"
	"klamm/internal/protocol/cluster"
)

// leave handles a heartbeat with the epoch Leave or Pause.
func (k *kind) leave(e *Heartbeat) (HeartbeatResult, *cluster.APIError) {
	g := k.find(e.Group)
	if g == nil {
		return HeartbeatResult{}, k.notFound(e.Group)
	}
	m, err := g.Identify(e.MemberID, e.instance())
	if err != nil {
		return HeartbeatResult{}, err
	}
	if e.Shutdown {
		g.shutdownBy = m.id
	}
	switch {
	case e.Epoch == epochs.Leave:
		g.dismiss("member "+m.id+" left", m)
	case m.epoch != epochs.Pause:
		g.setProgress(m, m.paused(epochs.Pause))
		m.DueAt = 0
		g.prove(m)
		g.keepAlive(m)
		g.report("")
	}
	g.endShutdown()
	return HeartbeatResult{MemberID: e.MemberID, Epoch: e.Epoch}, nil
}

// endShutdown forgets a request to stop once no member runs. Static members that restart would get it again otherwise,
// and keep each other's sessions alive.
func (g *Group) endShutdown() {
	if g.isStopped() {
		g.shutdownBy = ""
	}
}

// removeByRequest serves an operator's LeaveGroup.
func (g *Group) removeByRequest(e group.Leave) group.LeaveResult {
	leaving, r := g.Leaving(e)
	if len(leaving) > 0 {
		g.dismiss("member "+leaving[0].id+" was removed by request", leaving...)
	}
	return r
}

// dismiss removes members. The others get their tasks with their next heartbeats.
func (g *Group) dismiss(reason string, members ...*member) {
	for _, m := range members {
		g.remove(m)
	}
	g.nextEpoch()
	if len(g.Members) == 0 {
		g.assignTargets() // its record has the time from which the offsets expire
		g.reset()
	}
	g.endShutdown()
	g.report(reason)
	g.home.MaybeForget()
}

func (g *Group) keepAlive(m *member) { g.KeepAlive(m, g.settings().SessionTimeoutMs) }

// Timer implements group.Membership.
func (g *Group) Timer(t group.Timer) {
	if m, reason := g.Expired(t); reason != "" {
		g.dismiss(reason, m)
	}
}
