package sim

import (
	"klamm/internal/controller"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// RequestReassignment writes /admin/reassign_partitions, as old tools do. It returns false if the node exists.
func (w *World) RequestReassignment(targets ...controller.ReassignmentTarget) bool {
	if w.store.requests[coord.ReassignPartitionsPath] {
		return false
	}
	w.tracef(nil, "reassignments are written: %v", targets)
	byPartition := map[cluster.TopicPartition][]cluster.BrokerID{}
	for _, t := range targets {
		byPartition[t.TopicPartition] = t.Replicas
	}
	w.store.put(coord.ReassignPartitionsPath, coord.EncodeReassignment(byPartition))
	return true
}

// randomReassignment returns random targets for partitions that may exist.
func (w *World) randomReassignment() []controller.PartitionReassignment {
	var out []controller.PartitionReassignment
	for _, tp := range w.randomPartitions() {
		r := controller.PartitionReassignment{TopicPartition: tp}
		if w.rng.IntN(4) > 0 {
			r.Target = w.randomReplicas()
		}
		out = append(out, r)
	}
	return out
}

// requestRandomReassignment writes random targets as old tools do.
func (w *World) requestRandomReassignment() {
	targets := map[cluster.TopicPartition][]cluster.BrokerID{}
	for _, r := range w.randomReassignment() {
		targets[r.TopicPartition] = append([]cluster.BrokerID{}, r.Target...)
	}
	var out []controller.ReassignmentTarget
	for _, tp := range sortedPartitions(targets) {
		out = append(out, controller.ReassignmentTarget{TopicPartition: tp, Replicas: targets[tp]})
	}
	w.RequestReassignment(out...)
}
