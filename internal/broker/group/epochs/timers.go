package epochs

import "klamm/internal/broker/group"

// Deadlines are the times at which a member is removed.
type Deadlines struct {
	SessionEnd group.Time
	DueAt      group.Time // when it must have revoked, or have joined or synced again; 0 if it owes nothing
}

// Times implements that method of Member.
func (d *Deadlines) Times() *Deadlines { return d }

// KeepAlive starts the session of a member again. A running timer checks the new deadline when it fires, so a heartbeat
// needs no timer.
func (r *Roster[M]) KeepAlive(m M, timeoutMs int64) {
	d, at := m.Times(), r.host.Now()+group.Time(timeoutMs)
	if d.SessionEnd == 0 || d.SessionEnd > at {
		r.startTimer(group.TimerMember, m, at)
	}
	d.SessionEnd = at
}

// SetDue gives a member its rebalance timeout for what it must do next.
func (r *Roster[M]) SetDue(m M, timeoutMs int32) {
	d := m.Times()
	d.DueAt = r.host.Now() + group.Time(max(timeoutMs, 1))
	r.startTimer(group.TimerRebalance, m, d.DueAt)
}

func (r *Roster[M]) startTimer(kind group.TimerKind, m M, at group.Time) {
	r.host.Emit(group.StartTimer{Timer: group.Timer{Kind: kind, Group: r.groupID, Member: m.Standing().ID}, At: at})
}

// Expired processes a timer. If a deadline has passed, it returns the member to remove and the reason, or else "".
func (r *Roster[M]) Expired(t group.Timer) (m M, reason string) {
	if !r.Needs(t) {
		return m, ""
	}
	m = r.Members[t.Member]
	at, reason := m.Times().SessionEnd, "the session of member "+t.Member+" has expired"
	if t.Kind == group.TimerRebalance {
		at = m.Times().DueAt
		reason = "member " + t.Member + " did not follow the assignment within its rebalance timeout (max.poll.interval.ms)"
	}
	if r.host.Now() < at {
		r.startTimer(t.Kind, m, at)
		return m, ""
	}
	return m, reason
}

// Needs implements that method of group.Membership.
func (r *Roster[M]) Needs(t group.Timer) bool {
	m, found := r.Members[t.Member]
	return found && (t.Kind == group.TimerMember || t.Kind == group.TimerRebalance && m.Times().DueAt != 0)
}
