package consumer

import (
	"slices"

	"klamm/internal/broker/group/assign"
)

// progress is how far a member has come on the way to its target.
type progress struct {
	epoch, previousEpoch int32
	state                memberState
	assigned, revoking   []held // sorted, and never changed
}

// memberState has the values of Kafka's MemberState.
type memberState int8

const (
	stable     memberState = 0
	unrevoked  memberState = 1 // it must give up partitions before it gets the next epoch
	unreleased memberState = 2 // it waits for partitions that others have not given up yet
)

// held is a partition of a member.
type held struct {
	assign.Partition
	since int32 // the epoch at which the member got it
}

func findHeld(in []held, p assign.Partition) (held, bool) {
	i, found := slices.BinarySearchFunc(in, p, held.Compare)
	if !found {
		return held{}, false
	}
	return in[i], true
}

// partitionsOf never returns nil.
func partitionsOf(all []held) []assign.Partition {
	out := make([]assign.Partition, len(all))
	for i, h := range all {
		out[i] = h.Partition
	}
	return out
}

// ownsAny reports whether a member's sorted list has one of the partitions. A member without a list may own any.
func ownsAny(owned []assign.Partition, of []held) bool {
	return slices.ContainsFunc(of, func(h held) bool {
		_, found := slices.BinarySearchFunc(owned, h.Partition, assign.Partition.Compare)
		return found || owned == nil
	})
}

// wanted returns the target of a member without topics that it has left, or that are gone. The target can be older.
func (g *Group) wanted(m *member) []assign.Partition {
	out, subscribed := make([]assign.Partition, 0, len(m.target)), false
	for i, p := range m.target {
		if i == 0 || p.Topic != m.target[i-1].Topic {
			t := g.topicIDs[p.Topic]
			subscribed = t != nil && m.topics.has(t.Name)
		}
		if subscribed {
			out = append(out, p)
		}
	}
	return out
}

// differences compares what a member has with what it should have.
func differences(has []held, wanted []assign.Partition) (keep, revoke []held, add []assign.Partition) {
	keep = make([]held, 0, len(wanted))
	for _, h := range has {
		for len(wanted) > 0 && wanted[0].Compare(h.Partition) < 0 {
			add, wanted = append(add, wanted[0]), wanted[1:]
		}
		if len(wanted) > 0 && wanted[0] == h.Partition {
			keep, wanted = append(keep, h), wanted[1:]
		} else {
			revoke = append(revoke, h)
		}
	}
	return keep, revoke, append(add, wanted...)
}

// isFree reports whether no other member holds a partition that is not assigned to m.
func (g *Group) isFree(p assign.Partition, m *member) bool {
	holders := g.holders[p]
	if _, own := findHeld(m.revoking, p); own {
		holders--
	}
	return holders == 0
}

func (p *profile) hasName(topic string) bool {
	_, found := slices.BinarySearch(p.names, topic)
	return found
}

// reconcile takes a member one step towards its target (Kafka: CurrentAssignmentBuilder). owned is the sorted list of
// its request, or nil. It reports whether the assigned partitions have changed.
func (g *Group) reconcile(m *member, owned []assign.Partition) bool {
	g.prove(m)
	isSettled := m.settledAt == g.epoch && !g.isBehind(m) && !g.home.Owes(m.resets.Proof)
	if isSettled || ownsAny(owned, m.revoking) {
		return false
	}
	wanted, isAll := g.available(m, g.wanted(m))
	keep, revoke, add := differences(m.assigned, wanted)
	if ownsAny(owned, revoke) {
		g.setProgress(m, progress{m.epoch, m.previousEpoch, unrevoked, keep, revoke})
		g.setDue(m)
		return true
	}
	next := progress{epoch: g.assignmentEpoch, previousEpoch: m.previousEpoch, assigned: keep}
	if next.epoch != m.epoch {
		next.previousEpoch = m.epoch
	}
	if !isAll {
		next.state = unreleased
	}
	for _, p := range add {
		if g.isFree(p, m) && (!m.namesFirst || m.hasName(g.topicIDs[p.Topic].Name)) {
			next.assigned = append(next.assigned, held{p, next.epoch})
		} else {
			next.state = unreleased
		}
	}
	changed := len(revoke) > 0 || len(next.assigned) > len(keep)
	if changed {
		slices.SortFunc(next.assigned, func(a, b held) int { return a.Compare(b.Partition) })
	}
	if changed || next.epoch != m.epoch || next.state != m.state || len(m.revoking) > 0 {
		g.setProgress(m, next)
	}
	m.settledAt, m.DueAt = g.epoch, 0
	return changed
}

// setProgress replaces the progress of a member, and writes it.
func (g *Group) setProgress(m *member, next progress) {
	if !slices.Equal(m.assigned, next.assigned) || !slices.Equal(m.revoking, next.revoking) {
		g.hold(&next, 1)
		g.hold(&m.progress, -1)
	}
	g.countProgress(m, -1)
	m.progress = next
	m.mayHaveMore = m.mayHaveMore && next.state != stable
	g.countProgress(m, 1)
	g.home.Write(g.progressRecord(m))
}

// paused returns the progress of a static member whose process has stopped. The next one has revoked nothing, and may
// commit for its partitions at any of its epochs.
func (p *progress) paused(epoch int32) progress {
	next := progress{epoch: epoch, previousEpoch: p.previousEpoch, assigned: slices.Clone(p.assigned)}
	for i := range next.assigned {
		next.assigned[i].since = 0
	}
	return next
}
