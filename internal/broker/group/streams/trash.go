package streams

import (
	"hash/fnv"
	"slices"

	"klamm/internal/broker/group"
)

// With Kafka, an application ends if a source is deleted, and loses its state if a changelog is. Here the deletion can
// be undone. So if a running group loses a topic, it has no tasks and creates nothing until an errand has found that
// the topic is not in the trash. A topic that clients have auto-created in its place does not end the wait.

// history is what a group remembers of its topics.
type history struct {
	// lastReady is the last plan that was ready since an application has started in the empty group. People delete
	// topics to reset an application, so an earlier one does not count.
	lastReady *plan
	// isForgotten is set after a load, until the topics are known to be those of the group epoch or not in the trash.
	isForgotten bool
	// leavers are hashes of the ids of the last members. A thread that was fenced leaves and joins again at once.
	leavers [8]uint64
}

func hashOf(member string) uint64 {
	h := fnv.New64a()
	h.Write([]byte(member))
	return h.Sum64()
}

func (h *history) noteLeaver(member string) {
	copy(h.leavers[1:], h.leavers[:])
	h.leavers[0] = hashOf(member)
}

// continues reports whether an arrival belongs to an application that has been running in the group.
func (g *Group) continues(a *arrival) bool {
	return a.topology == g.topology && (!g.isStopped() || slices.Contains(g.leavers[:], hashOf(a.MemberID)))
}

// guard returns a plan without tasks in place of p, if a topic of the group may be in the trash.
func (g *Group) guard(p *plan) *plan {
	isUnchanged := p.hash == g.basis.hash && g.basis.validated != notValidated
	var doubted []Doubted
	for i, name := range g.topology.topics {
		if g.isForgotten && !isUnchanged || g.lastReady != nil && g.lastReady.ids[i] != p.ids[i] {
			d := Doubted{Name: name, Present: p.ids[i]}
			if g.lastReady != nil {
				d.Former = g.lastReady.ids[i]
			}
			doubted = append(doubted, d)
		}
	}
	if doubted == nil {
		return p
	}
	return &plan{hash: p.hash, doubted: doubted, otherwise: p,
		status: &Status{AssignmentDelayed, "Assignment delayed, because topics of the topology may have been deleted."}}
}

// takeLook applies what an errand has found in the trash.
func (g *Group) takeLook(e *Report) {
	switch {
	case g.plan == nil || g.plan.doubted == nil || g.plan.hash != e.Errand.hash, e.IsUnsettled:
		g.errandSoon()
	case len(e.InTrash) > 0:
		waiting := *g.plan
		waiting.inTrash = e.InTrash
		waiting.status = &Status{AssignmentDelayed, "Assignment delayed, because these topics were deleted: " +
			summary(e.InTrash) + ". Bring each back with 'klamm undo', or give it up with 'klamm trash purge'."}
		g.plan, g.errandAt = &waiting, g.Now()+group.Time(g.settings().HeartbeatIntervalMs)
	default:
		g.plan, g.lastReady, g.isForgotten, g.errandAt = g.plan.otherwise, nil, false, 0
	}
}

// isOfOtherTopic reports whether an offset is for another topic than the one from which the group has its state.
func (g *Group) isOfOtherTopic(o group.CommitOffset) bool {
	i, isKnown := slices.BinarySearch(g.topology.topics, o.Topic)
	return isKnown && g.lastReady != nil && !o.TopicID.IsZero() && o.TopicID != g.lastReady.ids[i]
}
