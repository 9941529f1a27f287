package lag

import (
	"context"
	"slices"

	"klamm/internal/broker/group"
	"klamm/internal/broker/group/streams"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

const (
	unreadyMax     = 100 // groups whose reasons are looked up
	topicsNamedMax = 10
)

// unready is a streams group whose members have no tasks.
type unready struct {
	name    string
	members int
	topics  []string // of its topology, any of which the reason may name
	reason  *klammapi.NotReady
}

func (u unready) seenBy(seesGroup, seesTopic func(string) bool) bool {
	return seesGroup(u.name) && !slices.ContainsFunc(u.topics, func(topic string) bool { return !seesTopic(topic) })
}

// unready returns those of the listed groups that are not ready.
func (r Reader) unready(ctx context.Context, listed []group.Overview) (out []unready) {
	var answers []<-chan any
	for _, g := range listed {
		if g.State == group.NotReady.String() && len(answers) < unreadyMax {
			answers = append(answers, r.ask(streams.Describe{Group: g.Group}))
		}
	}
	for _, answer := range answers {
		d, _ := await(ctx, answer).(streams.Description)
		if d.State == group.NotReady && len(d.Statuses) > 0 { // a new coordinator has no status before a heartbeat
			out = append(out, unready{d.Group, len(d.Members), d.Topology.Topics(), reasonOf(&d)})
		}
	}
	return out
}

func reasonOf(d *streams.Description) *klammapi.NotReady {
	n := &klammapi.NotReady{Cause: klammapi.Preparing, Detail: d.Statuses[0].Detail}
	for _, s := range d.Statuses {
		switch {
		case s.Code == streams.AssignmentDelayed && len(d.InTrash) > 0:
			n.Cause, n.Detail, n.Topics = klammapi.TopicInTrash, s.Detail, d.InTrash[:min(len(d.InTrash), topicsNamedMax)]
		case s.Code == streams.MissingSourceTopics:
			n.Cause, n.Detail = klammapi.SourceMissing, s.Detail
		case s.Code == streams.IncorrectlyPartitionedTopics:
			n.Cause, n.Detail = klammapi.WrongPartitions, s.Detail
		case s.IsRefusal():
			n.Cause, n.Detail = klammapi.CreationRefused, s.Detail
		case s.Code == streams.MissingInternalTopics:
			n.Detail = s.Detail
		}
	}
	return n
}

// taskOwners returns the member whose active task reads each of some offsets, or nil if no task is active.
func taskOwners(d *streams.Description, offsets []Offset) (owners map[cluster.TopicPartition]string) {
	readers, runners := map[string]string{}, map[streams.Task]string{}
	for _, s := range d.Topology.Subtopologies {
		for _, topic := range s.Sources {
			readers[topic] = s.ID
		}
		for _, topic := range s.RepartitionSources {
			readers[topic.Name] = s.ID
		}
	}
	for _, m := range d.Members {
		for _, tasks := range m.Assigned[streams.Active] {
			for _, p := range tasks.Partitions {
				runners[streams.Task{Subtopology: tasks.Subtopology, Partition: p}] = m.MemberID
			}
		}
	}
	if len(runners) == 0 {
		return nil
	}
	owners = map[cluster.TopicPartition]string{}
	for _, o := range offsets {
		subtopology, isRead := readers[o.Topic]
		if member := runners[streams.Task{Subtopology: subtopology, Partition: o.Partition}]; isRead && member != "" {
			owners[o.TopicPartition] = member
		}
	}
	return owners
}
