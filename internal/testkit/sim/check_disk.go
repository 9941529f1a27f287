package sim

import (
	"slices"

	"klamm/internal/controller"
	"klamm/internal/protocol/cluster"
)

// Disks converge: at the end there are no replicas of deleted topics, and all assigned replicas exist. The exception is
// W20: replicas that a reassignment removed, and whose broker could not delete them or never got the request. A broker
// looks for them when it starts, as long as the topic exists. If the topic is deleted before that, they stay for good.

func (k *checks) disk(n *Node) {
	for _, tp := range sortedPartitions(n.logs) {
		id := n.logs[tp].id
		isKafka := slices.Contains(k.w.opts.Kafka, n.id) && k.w.store.isLeft(n.id, tp, id) // Kafka's brokers ignore the record
		if i := k.byID[id]; i != nil && i.removed && !i.byHand && !isKafka && !k.strays[stray{n.id, tp, id}] && !k.restored[stray{n.id, tp, id}] {
			k.w.failf("broker %d has %s of a deleted topic", n.id, tp)
		}
	}
	for name, t := range k.w.store.topics {
		for p, a := range t.partitions {
			tp := cluster.TopicPartition{Topic: name, Partition: p}
			if log, ok := n.logs[tp]; ok && log.id == t.id && !slices.Contains(a.Replicas, n.id) && !k.mayKeepStray(n, stray{n.id, tp, log.id}) {
				k.w.failf("broker %d has %s, which is on %v", n.id, tp, a.Replicas)
			}
			if log, ok := n.logs[tp]; slices.Contains(a.Replicas, n.id) && (!ok || log.id != t.id) {
				k.w.failf("broker %d has no log of %s", n.id, tp)
			}
		}
	}
	if n.hasLeftovers() {
		k.w.failf("broker %d has not removed the leftovers of deletions", n.id)
	}
}

// mayKeepStray reports whether a broker may still have a replica that a reassignment removed. That is so until its next
// start, if it could not delete the replica or if the controller's term ended before the deletion was confirmed.
// Kafka's brokers may keep it for ever.
func (k *checks) mayKeepStray(n *Node, s stray) bool {
	moved, ok := n.movedAway[s]
	if k.w.store.isLeft(s.broker, s.tp, s.id) && n.hosted[s.tp] != nil {
		return true // the broker removes it at its next start, never while it is in use
	}
	return k.w.deletionsFailed || slices.Contains(k.w.opts.Kafka, n.id) || ok && moved != k.w.store.epoch
}

// assignmentWritten records the replicas that an assignment moves away.
func (k *checks) assignmentWritten(name string, t *topicNode, to []controller.PartitionAssignment) {
	for _, pa := range to {
		for _, id := range t.partitions[pa.Partition].Replicas {
			if n := k.w.nodes[id]; n != nil && n.up && !slices.Contains(pa.Assignment.Replicas, id) {
				n.movedAway[stray{id, cluster.TopicPartition{Topic: name, Partition: pa.Partition}, t.id}] = k.w.store.epoch
			}
		}
	}
}
