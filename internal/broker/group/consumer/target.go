package consumer

import (
	"bytes"
	"slices"

	"klamm/internal/broker/group"
	"klamm/internal/broker/group/assign"
)

// assignor returns the name of the assignor that most members prefer. In a tie, the first of the broker's list wins.
func (g *Group) assignor() string {
	best := g.cfg.Assignors[0]
	for _, name := range g.cfg.Assignors {
		if g.votes[name] > g.votes[best] {
			best = name
		}
	}
	return best
}

// nextEpoch begins a group epoch.
func (g *Group) nextEpoch() {
	g.epoch, g.epochHash = g.epoch+1, g.hash
	g.home.Write(g.epochRecord())
}

// advance begins a group epoch if there is a reason, or if the topics have changed. Then it computes the target
// assignment if that is due. It returns the reason for a new epoch, or "".
func (g *Group) advance(reason string, atOnce bool) string {
	if changed := g.refresh(); reason == "" && (changed || g.hash != g.epochHash) {
		reason = "the subscribed topics have changed"
	}
	if reason != "" {
		g.nextEpoch()
	}
	if g.epoch == g.assignmentEpoch {
		return reason
	}
	// The pause lets many joins share one assignment. A member that is alone need not wait for others.
	since := g.Now() - g.assignedAt
	if atOnce || len(g.Members) == 1 || since < 0 || since >= group.Time(g.cfg.Settings(g.id).AssignmentIntervalMs) {
		g.assignTargets()
	}
	return reason
}

// assignTargets computes the target assignment for the group epoch, and writes what has changed.
func (g *Group) assignTargets() {
	members := g.Sorted()
	for i, share := range assign.ByName[g.assignor()](g.input(members)) {
		if m := members[i]; !slices.Equal(m.target, share) {
			g.bytes += (len(share) - len(m.target)) * targetBytes
			m.target = slices.Clone(share)
			g.home.Write(g.targetRecord(m))
		}
	}
	g.assignmentEpoch, g.assignedAt, g.behind = g.epoch, g.Now(), len(members)
	g.home.Write(g.assignmentRecord())
}

// input describes the group to an assignor.
func (g *Group) input(members []*member) *assign.Group {
	in := &assign.Group{Topics: make([]assign.Topic, 0, len(g.topicIDs)), Members: make([]assign.Member, len(members))}
	for id, t := range g.topicIDs {
		in.Topics = append(in.Topics, assign.Topic{ID: id, Partitions: t.Partitions})
	}
	slices.SortFunc(in.Topics, func(a, b assign.Topic) int { return bytes.Compare(a.ID[:], b.ID[:]) })
	byName := make(map[string]int, len(in.Topics))
	for i, t := range in.Topics {
		byName[g.topicIDs[t.ID].Name] = i
	}
	indexes := make(map[*subscription]int, len(g.distinct))
	for i, m := range members {
		index, known := indexes[m.topics]
		if !known {
			var topics []int
			for _, name := range m.topics.names {
				if t, exists := byName[name]; exists {
					topics = append(topics, t)
				}
			}
			slices.Sort(topics)
			index, indexes[m.topics] = len(in.Subscriptions), len(in.Subscriptions)
			in.Subscriptions = append(in.Subscriptions, topics)
		}
		in.Members[i] = assign.Member{Instance: m.instance, Subscription: index, Current: m.target}
	}
	return in
}
