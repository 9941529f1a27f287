package consumer

import (
	"klamm/internal/broker/group"
	"klamm/internal/broker/group/assign"
	"klamm/internal/protocol/cluster"
)

// Description is the result of Describe.
type Description struct {
	Err                    cluster.APIError
	Group                  string
	State                  group.State
	Epoch, AssignmentEpoch int32
	Assignor               string
	Members                []MemberDescription // sorted by id
}

// MemberDescription is one member of a Description.
type MemberDescription struct {
	MemberID, InstanceID, Rack string
	ClientID, ClientHost       string
	Epoch                      int32
	Classic                    bool
	Topics                     []string // must not be changed
	Regex                      string
	Assigned, Target           []TopicPartitions
}

// TopicPartitions are some partitions of a topic.
type TopicPartitions struct {
	ID         cluster.TopicID
	Name       string
	Partitions []int32
}

func (k *kind) describe(id string) Description {
	g := k.find(id)
	if g == nil {
		return Description{Err: *k.notFound(id), Group: id}
	}
	d := Description{Group: id, State: g.state(), Epoch: g.epoch, AssignmentEpoch: g.assignmentEpoch, Assignor: g.assignor()}
	for _, m := range g.Sorted() {
		d.Members = append(d.Members, MemberDescription{MemberID: m.id, InstanceID: m.instance, Rack: m.rack,
			ClientID: m.clientID, ClientHost: m.clientHost, Epoch: m.epoch, Classic: m.isClassic(), Topics: m.names, Regex: m.regex,
			Assigned: k.named(partitionsOf(m.assigned)), Target: k.named(m.target)})
	}
	return d
}

// named groups sorted partitions by topic. It leaves out deleted topics.
func (k *kind) named(partitions []assign.Partition) (out []TopicPartitions) {
	for _, t := range ByTopic(partitions) {
		if topic, exists := k.Topics().ByID(t.ID); exists {
			t.Name = topic.Name
			out = append(out, t)
		}
	}
	return out
}

// ByTopic groups sorted partitions by topic, without names.
func ByTopic(partitions []assign.Partition) (out []TopicPartitions) {
	for _, p := range partitions {
		if len(out) == 0 || out[len(out)-1].ID != p.Topic {
			out = append(out, TopicPartitions{ID: p.Topic})
		}
		last := &out[len(out)-1]
		last.Partitions = append(last.Partitions, p.Index)
	}
	return out
}
