package streams

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"klamm/internal/broker/group"
	"klamm/internal/broker/group/assign"
)

// planFor returns the plan of a topology for the present topics. Only requests may call it; see group.Topics. continues
// is set unless an application starts.
func (g *Group) planFor(t *topology, continues bool) *plan {
	view := g.Topics()
	switch {
	case !continues:
		return newPlan(t, view, g.RecordBytesMax())
	case g.plan != nil && (view.Version() == g.version || t.hashIn(view) == g.plan.hash):
		return g.plan
	}
	return g.guard(newPlan(t, view, g.RecordBytesMax()))
}

// nextEpoch begins a group epoch.
func (g *Group) nextEpoch() {
	g.epoch++
	g.home.Write(g.epochRecord())
}

// advance begins a group epoch if there is a reason, or if the topics or the settings have changed. Then it computes
// the target assignment if that is due. It returns the reason for a new epoch, or "".
func (g *Group) advance(reason string) string {
	s := g.settings()
	now := basis{g.plan.hash, notValidated, strconv.Itoa(s.Standbys), strings.Join(s.RequiredTags, ",")}
	if g.plan.isReady() {
		now.validated = max(g.topology.Epoch, 0)
	}
	switch {
	case now.hash != g.basis.hash || now.validated != g.basis.validated:
		reason = cmp.Or(reason, "the topics of its topology have changed")
		g.moveEndpoints()
	case now != g.basis:
		reason = cmp.Or(reason, "its settings have changed")
	}
	if reason != "" {
		g.basis = now
		g.nextEpoch()
	}
	if g.epoch > g.assignmentEpoch && g.Now() >= g.startsAt && !g.isInPause() && g.hasRoomForTasks() {
		g.assignTargets()
	}
	return reason
}

// isInPause reports whether the last assignment is too recent for another one. The pause lets many joins share one. A
// member that is alone need not wait for others.
func (g *Group) isInPause() bool {
	since := g.Now() - g.assignedAt
	return len(g.Members) > 1 && g.assignedAt >= 0 && since >= 0 && since < group.Time(g.settings().AssignmentIntervalMs)
}

// hasRoomForTasks reports whether the next assignment is no larger than an earlier one, or finds memory.
func (g *Group) hasRoomForTasks() bool {
	if !g.plan.isReady() {
		return true
	}
	processes := map[string]bool{}
	for _, m := range g.Members {
		processes[m.process] = true
	}
	needed := g.plan.total
	for i, s := range g.topology.sorted {
		if len(s.Changelogs) > 0 {
			needed += int(g.plan.tasks[i]) * min(g.settings().Standbys, len(processes)-1)
		}
	}
	g.lacksRoom = needed > g.mostTasks && !g.Reserve((needed-g.targets)*(targetBytes+heldBytes))
	return !g.lacksRoom
}

// delay returns the reason why the target assignment is not that of the group epoch.
func (g *Group) delay() string {
	switch {
	case g.Now() < g.startsAt:
		return "Assignment delayed due to the configured initial rebalance delay."
	case g.lacksRoom:
		return "Assignment delayed, because the broker has no memory for more tasks; see klamm.state.memory.max."
	}
	return "Assignment delayed due to the configured assignment interval."
}

// assignTargets computes the target assignment for the group epoch, and writes what has changed.
func (g *Group) assignTargets() {
	members := g.Sorted()
	shares := make([]assign.Tasks, len(members))
	if len(members) > 0 && g.plan.isReady() {
		shares = assign.Sticky(g.input(members))
	}
	tasks := 0
	for i, m := range members {
		target := g.targetOf(shares[i])
		tasks += len(target)
		if !slices.Equal(m.target, target) {
			g.bytes += (len(target) - len(m.target)) * targetBytes
			m.target = target
			g.home.Write(g.targetRecord(m))
		}
	}
	g.targets, g.mostTasks, g.lacksRoom = tasks, max(g.mostTasks, tasks), false
	g.assignmentEpoch, g.assignedAt, g.behind = g.epoch, g.Now(), len(members)
	g.home.Write(g.assignmentRecord())
}

// input describes the group to the assignor.
func (g *Group) input(members []*member) *assign.Application {
	in := &assign.Application{Standbys: g.settings().Standbys, Members: make([]assign.Thread, len(members))}
	for i, s := range g.topology.sorted {
		in.Subtopologies = append(in.Subtopologies, assign.Subtopology{Tasks: g.plan.tasks[i], HasState: len(s.Changelogs) > 0})
	}
	indexed := func(t Task) assign.Task {
		i, isKnown := g.topology.index[t.Subtopology]
		if !isKnown {
			i = -1
		}
		return assign.Task{Subtopology: i, Partition: t.Partition}
	}
	for i, m := range members {
		thread := &in.Members[i]
		thread.Process = m.process
		for _, h := range m.target {
			if h.role == Active {
				thread.Current.Active = append(thread.Current.Active, indexed(h.Task))
			} else {
				thread.Current.Standby = append(thread.Current.Standby, indexed(h.Task))
			}
		}
		for _, o := range m.offsets {
			thread.Offsets = append(thread.Offsets, assign.TaskOffset{Task: indexed(o.Task), Offset: o.Offset})
		}
	}
	return in
}

func (g *Group) targetOf(share assign.Tasks) []held {
	target := slices.Grow([]held(nil), len(share.Active)+len(share.Standby))
	for role, tasks := range [][]assign.Task{Active: share.Active, Standby: share.Standby} {
		for _, t := range tasks {
			target = append(target, held{Task: Task{g.topology.sorted[t.Subtopology].ID, t.Partition}, role: Role(role)})
		}
	}
	return sortHeld(target)
}
