package groups

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Subtopology is a part of a Kafka Streams application. It has a task for each partition of its largest input.
type Subtopology struct {
	ID         string
	Inputs     []string // its sources and repartition topics
	Changelogs []string
}

// Tasks are some tasks of a subtopology.
type Tasks = kmsg.TaskIDs

func ofStreams(d kmsg.StreamsGroupDescribeResponseGroup) Group {
	g := Group{Name: d.Group, Type: Streams, State: d.State, ProtocolType: "streams", Epoch: d.Epoch,
		TargetEpoch: d.AssignmentEpoch, Err: kerr.ErrorForCode(d.ErrorCode)}
	if d.AssignorName != nil {
		g.Assignor = *d.AssignorName
	}
	if d.Topology != nil {
		for _, s := range d.Topology.Subtopologies {
			g.Topology = append(g.Topology, Subtopology{ID: s.SubtopologyID,
				Inputs: slices.Concat(s.SourceTopics, namesOf(s.RepartitionSourceTopics)), Changelogs: namesOf(s.StateChangelogTopics)})
		}
	}
	for _, m := range d.Members {
		g.Members = append(g.Members, Member{ID: m.MemberID, InstanceID: m.InstanceID, ClientID: m.ClientID, Host: m.ClientHost,
			Process: m.ProcessID, Active: m.Assignment.ActiveTasks, Standby: m.Assignment.StandbyTasks})
	}
	return g
}

func namesOf(topics []kmsg.TopicInfo) (names []string) {
	for _, t := range topics {
		names = append(names, t.Topic)
	}
	return names
}

// Inputs returns the topics that the members of a streams group read. They have no subscriptions of their own.
func (g Group) Inputs() (topics []string) {
	if len(g.Members) == 0 {
		return nil
	}
	for _, s := range g.Topology {
		topics = append(topics, s.Inputs...)
	}
	return topics
}

// assignInputs gives the members the partitions of their active tasks. The description does not tell which of them a
// smaller input lacks.
func (g Group) assignInputs(ctx context.Context, client *kgo.Client) error {
	if !slices.ContainsFunc(g.Members, func(m Member) bool { return len(m.Active) > 0 }) {
		return nil
	}
	sizes, err := countPartitions(ctx, client, g.Inputs())
	if err != nil {
		return err
	}
	inputs := map[string][]string{}
	for _, s := range g.Topology {
		inputs[s.ID] = s.Inputs
	}
	for i, m := range g.Members {
		for _, tasks := range m.Active {
			slices.Sort(tasks.Partitions)
			for _, topic := range inputs[tasks.SubtopologyID] {
				if n, _ := slices.BinarySearch(tasks.Partitions, sizes[topic]); n > 0 {
					g.Members[i].Assigned = append(g.Members[i].Assigned, Partitions{Topic: topic, Partitions: tasks.Partitions[:n:n]})
				}
			}
		}
	}
	return nil
}

func countPartitions(ctx context.Context, client *kgo.Client, topics []string) (map[string]int32, error) {
	req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}
	for _, name := range topics {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	sizes := map[string]int32{}
	for _, t := range resp.Topics {
		if t.Topic != nil {
			sizes[*t.Topic] = int32(len(t.Partitions))
		}
	}
	return sizes, nil
}
