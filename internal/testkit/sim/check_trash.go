package sim

import (
	"slices"

	"klamm/internal/controller"
	"klamm/internal/protocol/cluster"
)

// A deleted topic can be restored: before the first of its logs is deleted the store has a record of the topic, with
// the partition states from before the deletion.

// recorded compares a new record with the states in the store, which the deletion must not have changed yet.
func (k *checks) recorded(t controller.DeletedTopic) {
	node := k.w.store.topics[t.Name]
	if node == nil || node.id != t.ID {
		k.w.failf("topic %s is recorded as deleted with an id that it does not have", t.Name)
		return
	}
	if t.Until-t.At != controller.Time(k.w.trashRetention(t.Name, t.ID)) {
		k.w.failf("topic %s can be restored for %d ms", t.Name, t.Until-t.At)
	}
	for _, p := range t.Partitions {
		s, has := node.states[p.Partition]
		if first, restored := node.first[p.Partition]; restored && !has {
			s, has = first, true
		}
		if !has {
			s.Leader = cluster.NoBroker
		}
		if p.Leader != s.Leader || p.LeaderEpoch != s.LeaderEpoch || !slices.Equal(p.ISR, s.ISR) || !slices.Equal(p.Replicas, node.partitions[p.Partition].Replicas) {
			k.w.failf("%s-%d is recorded as %+v, the store has {%s}", t.Name, p.Partition, p.DeletedPartition, s)
		}
	}
}

// recordedBefore is called for every log of a deleted topic that a broker deletes.
func (k *checks) recordedBefore(n *Node, tp cluster.TopicPartition, id cluster.TopicID) {
	if _, ok := k.w.store.trash[id]; !ok && k.w.trashRetention(tp.Topic, id) > 0 && !id.IsZero() {
		k.w.failf("broker %d deletes %s before the topic is recorded", n.id, tp)
	}
}
