package sim

import (
	"maps"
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
		if p.Restored != s.Restored || p.Leader != s.Leader || p.LeaderEpoch != s.LeaderEpoch || !slices.Equal(p.ISR, s.ISR) || !slices.Equal(p.Replicas, node.partitions[p.Partition].Replicas) {
			k.w.failf("%s-%d is recorded as %+v, the store has {%s}", t.Name, p.Partition, p.DeletedPartition, s)
		}
	}
}

// recordedBefore is called for every log of a deleted topic that a broker deletes.
func (k *checks) recordedBefore(n *Node, tp cluster.TopicPartition, id cluster.TopicID) {
	if _, ok := k.w.store.trash[id]; !ok && !k.w.trash.purged[id] && k.w.trashRetention(tp.Topic, id) > 0 && !id.IsZero() {
		k.w.failf("broker %d deletes %s before the topic is recorded", n.id, tp)
	}
}

// A restoration loses no acknowledged record of which a replica has a complete copy, and names the partitions that
// return without their records.

// restoring checks the leaders of a topic that is restored under a name, and demands its records under that name.
func (k *checks) restoring(t controller.DeletedTopic, name string, outcomes []controller.Restoration) {
	for i, p := range t.Partitions {
		at, r := stray{tp: cluster.TopicPartition{Topic: t.Name, Partition: p.Partition}, id: t.ID}, outcomes[i]
		acked, demanded := k.acked[at]
		leader := k.w.nodes[r.State.Leader]
		if demanded && k.givenUp(at.tp) {
			delete(k.acked, at)
		} else if demanded && leader != nil && leader.up {
			// A leader that knows of a loss refuses to lead, and the logs are compared again.
			if log, _ := leader.copyOf(at); !hasAll(log.records, acked) && (log.missing == cluster.NothingMissing || r.State.Recovery == cluster.Recovering) {
				k.w.failf("%s is restored with leader %d, which has %v; acknowledged were %v", at.tp, leader.id, log.records, acked)
			}
		}
		if r.State.LeaderEpoch <= p.LeaderEpoch && len(p.ISR) > 0 {
			k.w.failf("%s is restored with {%s} after leader epoch %d", at.tp, r.State, p.LeaderEpoch)
		}
	}
	rename(k.acked, t.ID, name)
	rename(k.members.acked, t.ID, name)
	rename(k.members.until, t.ID, name)
}

// rename changes the name of a topic in the keys of a map.
func rename[V any](m map[stray]V, id cluster.TopicID, name string) {
	for at, v := range maps.Clone(m) {
		if at.id == id {
			delete(m, at)
			at.tp.Topic = name
			m[at] = v
		}
	}
}

// recordsInTrash checks that at the end a replica of each restorable partition has all acknowledged records.
func (k *checks) recordsInTrash() {
	for _, t := range k.w.inTrash() {
		for _, p := range t.Partitions {
			at := stray{tp: cluster.TopicPartition{Topic: t.Name, Partition: p.Partition}, id: t.ID}
			complete := func(id cluster.BrokerID) bool {
				log, _ := k.w.nodes[id].copyOf(at)
				return hasAll(log.records, k.acked[at])
			}
			if !k.givenUp(at.tp) && !slices.ContainsFunc(p.Replicas, complete) {
				k.w.failf("no replica of the deleted %s has its acknowledged records %v", at.tp, k.acked[at])
			}
		}
	}
}

// No directory outlives the purge of its topic, or the move of its restored partition, under any name.

func (k *checks) trashDirs(n *Node) {
	n.lookAtTrash()
	for at := range n.held {
		if _, t := k.w.store.topicByID(at.id); k.w.trash.purged[at.id] || t != nil && !slices.Contains(t.partitions[at.tp.Partition].Replicas, n.id) {
			k.w.failf("broker %d has partition %d of topic %s in its trash, which nobody can restore", n.id, at.tp.Partition, at.id)
		}
	}
	for tp, log := range n.logs {
		if at := (stray{n.id, tp, log.id}); k.w.trash.purged[log.id] && !k.strays[at] && !k.restored[at] {
			k.w.failf("broker %d has %s of a purged topic", n.id, tp)
		}
	}
}
