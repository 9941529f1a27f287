package streams

import "slices"

// progress is how far a member has come on the way to its target.
type progress struct {
	epoch, previousEpoch int32
	state                memberState
	assigned, revoking   []held
}

// memberState has the values of Kafka's MemberState for streams groups, which differ from those for consumer groups.
type memberState int8

const (
	stable     memberState = 1
	unrevoked  memberState = 2 // it must give up tasks before it gets the next epoch
	unreleased memberState = 3 // it waits for tasks that others have not given up yet
)

// find returns a task that the member has or revokes.
func (p *progress) find(t Task) (held, bool) {
	if h, found := findHeld(p.assigned, t); found {
		return h, true
	}
	return findHeld(p.revoking, t)
}

// holds reports whether a member, which may be nil, has or revokes a task.
func (m *member) holds(t Task) bool {
	if m == nil {
		return false
	}
	_, found := m.find(t)
	return found
}

// ownsAny reports whether a member's list has one of the tasks, in any role. A member without a list may own any.
func ownsAny(owned, of []held) bool {
	return slices.ContainsFunc(of, func(h held) bool {
		_, found := findHeld(owned, h.Task)
		return found || owned == nil
	})
}

// wanted returns the target of a member without tasks that the plan lacks. The target can be older.
func (g *Group) wanted(m *member) []held {
	if !g.plan.isReady() {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(m.target), func(h held) bool {
		i, isKnown := g.topology.index[h.Subtopology]
		return !isKnown || h.Partition < 0 || h.Partition >= g.plan.tasks[i]
	})
}

// split divides what a member has by what it should have. A standby that is to become active is kept.
func split(has, wanted []held) (keep, revoke []held) {
	for _, h := range has {
		if w, found := findHeld(wanted, h.Task); found && (h.role != Active || w.role == Active) {
			keep = append(keep, h)
		} else {
			revoke = append(revoke, h)
		}
	}
	return keep, revoke
}

// isFree reports whether a member can take a task in a role: no other member of its process has the directory, and for
// an active one, no other member runs it.
func (g *Group) isFree(w held, m *member) bool {
	copies, runners := g.copies[directory{m.process, w.Task}], g.runners[w.Task]
	if own, found := m.find(w.Task); found {
		copies--
		if own.role == Active {
			runners--
		}
	}
	return copies == 0 && (w.role != Active || runners == 0)
}

// reconcile takes a member one step towards its target (Kafka: CurrentAssignmentBuilder). owned is the list of its
// request, or nil. It reports whether the assigned tasks have changed.
func (g *Group) reconcile(m *member, owned []held) bool {
	g.prove(m)
	isSettled := m.settledAt == g.epoch && !g.isBehind(m) && !g.home.Owes(m.proof)
	if isSettled || ownsAny(owned, m.revoking) {
		return false
	}
	wanted, isAll := g.available(m, g.wanted(m))
	keep, revoke := split(m.assigned, wanted)
	if ownsAny(owned, revoke) {
		g.setProgress(m, progress{m.epoch, m.previousEpoch, unrevoked, keep, revoke})
		g.SetDue(m, m.rebalanceTimeoutMs)
		return true
	}
	next := progress{epoch: g.assignmentEpoch, previousEpoch: m.previousEpoch, state: stable}
	if next.epoch != m.epoch {
		next.previousEpoch = m.epoch
	}
	for _, w := range wanted {
		h, isKept := findHeld(keep, w.Task)
		if h.role != w.role || !isKept {
			switch {
			case !g.isFree(w, m):
				isAll = false
			case w.role == Active:
				h, isKept = held{w.Task, Active, next.epoch}, true
			default:
				h, isKept = w, true
			}
		}
		if isKept {
			next.assigned = append(next.assigned, h)
		}
	}
	if !isAll {
		next.state = unreleased
	}
	changed := !sameTasks(m.assigned, next.assigned)
	if changed || next.epoch != m.epoch || next.state != m.state || len(m.revoking) > 0 {
		g.setProgress(m, next)
	}
	m.settledAt, m.DueAt = g.epoch, 0
	return changed
}

// setProgress replaces the progress of a member, and writes it.
func (g *Group) setProgress(m *member, next progress) {
	if !sameTasks(m.assigned, next.assigned) {
		g.moveEndpoint(m)
	}
	g.count(m, -1)
	m.progress = next
	m.mayHaveMore = m.mayHaveMore && next.state != stable
	g.count(m, 1)
	g.home.Write(g.progressRecord(m))
}

// paused returns the progress of a static member whose process has stopped. The next one has revoked nothing, and may
// commit for its tasks at any of its epochs.
func (p *progress) paused(epoch int32) progress {
	next := progress{epoch: epoch, previousEpoch: p.previousEpoch, state: stable, assigned: slices.Clone(p.assigned)}
	for i := range next.assigned {
		next.assigned[i].since = 0
	}
	return next
}
