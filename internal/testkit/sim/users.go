package sim

import (
	"maps"
	"slices"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// The functions in this file change topics as users and their tools do.

// CreateTopic creates a topic as the CreateTopics handler does. It returns false if the name is taken.
func (w *World) CreateTopic(name string, assignment ...[]cluster.BrokerID) bool {
	if _, marked := w.store.markers[name]; marked || w.store.topics[name] != nil {
		return false
	}
	w.createNode(name, w.newTopicID(), assignment)
	return true
}

// CreateByHand creates a topic's node without a check for a deletion marker.
func (w *World) CreateByHand(name string, assignment ...[]cluster.BrokerID) {
	w.createNode(name, w.newTopicID(), assignment)
}

func (w *World) createNode(name string, id cluster.TopicID, assignment [][]cluster.BrokerID) {
	ps := map[int32]cluster.ReplicaAssignment{}
	for i, replicas := range assignment {
		ps[int32(i)] = cluster.ReplicaAssignment{Replicas: slices.Clone(replicas)}
	}
	w.tracef(nil, "topic %s is created %v", name, assignment)
	w.store.createTopic(name, id, ps)
	w.checks.created(name, w.store.topics[name])
}

// DeleteTopic marks a topic for deletion as the DeleteTopics handler does.
func (w *World) DeleteTopic(name string) bool {
	t := w.store.topics[name]
	if t == nil {
		return false
	}
	w.tracef(nil, "topic %s is marked for deletion", name)
	if _, marked := w.store.markers[name]; marked {
		return true
	}
	w.checks.unwanted(t)
	w.store.createMarker(name)
	return true
}

// MarkForDeletion writes a deletion marker, whether or not the topic exists.
func (w *World) MarkForDeletion(name string) {
	w.tracef(nil, "topic %s is marked for deletion", name)
	w.store.createMarker(name)
}

// AddPartition adds one partition to a topic, even if the topic is marked, because an admin request can race with a
// deletion.
func (w *World) AddPartition(name string, replicas []cluster.BrokerID) {
	t := w.store.topics[name]
	w.tracef(nil, "topic %s gets a partition on %v", name, replicas)
	partitions := maps.Clone(t.partitions)
	partitions[int32(len(partitions))] = cluster.ReplicaAssignment{Replicas: replicas}
	w.store.putTopic(name, t.id, partitions)
}

// RemoveByHand removes a topic's nodes outside of the protocol.
func (w *World) RemoveByHand(name string) {
	w.tracef(nil, "topic %s is removed by hand", name)
	w.checks.removedByHand(name, w.store.topics[name])
	w.store.remove(coord.TopicPath(name))
}
