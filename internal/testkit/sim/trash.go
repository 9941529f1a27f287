package sim

import (
	"maps"
	"slices"

	"klamm/internal/controller"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// The functions in this file keep and restore deleted topics.

func heldAs(id cluster.TopicID, tp cluster.TopicPartition) stray {
	return stray{id: id, tp: cluster.TopicPartition{Partition: tp.Partition}}
}

// hold keeps the log of a deleted topic while the store has a record of the topic.
func (n *Node) hold(tp cluster.TopicPartition, log diskLog) {
	if _, recorded := n.w.store.trash[log.id]; !recorded {
		return
	}
	if n.held == nil {
		n.held = map[stray]diskLog{}
	}
	n.held[heldAs(log.id, tp)] = log
}

// copyOf returns a broker's log of a topic's partition, even if it is only kept for a restoration.
func (n *Node) copyOf(at stray) (diskLog, bool) {
	if log, ok := n.logs[at.tp]; ok && log.id == at.id {
		return log, true
	}
	log, ok := n.held[heldAs(at.id, at.tp)]
	return log, ok
}

// SetTrashRetention changes log.trash.retention.ms on all brokers, including those that start later.
func (w *World) SetTrashRetention(ms int64) {
	w.tracef(nil, "log.trash.retention.ms is %d", ms)
	w.opts.TrashRetentionMs = ms
	for _, n := range w.Nodes() {
		if n.up {
			n.enqueue(controller.TrashRetention{Ms: ms})
		}
	}
}

// SetTopicTrash sets trash.retention.ms of the present topic of a name.
func (w *World) SetTopicTrash(name string, ms int64) {
	w.store.putTopicTrash(name, w.TopicID(name), ms)
}

// trashRetention returns how long a topic can be restored if its deletion begins now.
func (w *World) trashRetention(name string, id cluster.TopicID) int64 {
	if own := w.store.topicTrash[name]; own != nil && own.ID == id {
		return own.Ms
	}
	return w.opts.TrashRetentionMs
}

// Deleted returns the id of the last deleted topic of a name.
func (w *World) Deleted(name string) (id cluster.TopicID) {
	last := controller.Time(-1)
	for _, t := range w.store.trash {
		if t.Name == name && t.At > last {
			id, last = t.ID, t.At
		}
	}
	return id
}

// RestoreTopic restores a deleted topic under a name with one write, as the CreateTopics handler does. It returns false
// if that is not possible now.
func (w *World) RestoreTopic(id cluster.TopicID, name string) bool {
	t, ok := w.store.trash[id]
	if _, marked := w.store.markers[name]; !ok || marked || w.store.topics[name] != nil || w.store.topics[t.Name] != nil && w.store.topics[t.Name].id == id {
		return false
	}
	partitions, states := map[int32]cluster.ReplicaAssignment{}, map[int32]cluster.LeaderAndISR{}
	for _, p := range t.Partitions {
		r := p.RestoredState(func(b cluster.BrokerID) cluster.HeldReplica {
			n := w.nodes[b]
			log, there := n.held[heldAs(id, cluster.TopicPartition{Partition: p.Partition})]
			there = there && !n.badDirs[log.dir]
			_, live := w.store.brokers[b]
			// A broker that is away has only reported if it has deleted its replica before.
			missed := !live && n.logs[cluster.TopicPartition{Topic: t.Name, Partition: p.Partition}].id == id
			return cluster.HeldReplica{Live: live, Known: !missed && (there || n.badDirs == [2]bool{}),
				HasRecords: there && len(log.records) > 0, HighWatermark: int64(len(log.records))}
		})
		if len(r.Silent)+len(r.Away) > 0 {
			return false
		}
		partitions[p.Partition] = cluster.ReplicaAssignment{Replicas: p.Replicas}
		if len(r.State.ISR) > 0 {
			states[p.Partition] = r.State
		}
	}
	w.tracef(nil, "topic %s is restored as %s", t.Name, name)
	w.store.createTopic(name, id, partitions)
	node := w.store.topics[name]
	if w.opts.RestoreInPieces {
		w.store.put(coord.PartitionsPath(name), coord.EncodeFirstStates(coord.FirstStates{TopicID: id, States: states}))
		states = nil
	}
	for _, p := range slices.Sorted(maps.Keys(states)) {
		w.store.putState(cluster.TopicPartition{Topic: name, Partition: p}, states[p])
	}
	w.checks.created(name, node)
	return true
}
