package sim

import (
	"maps"
	"slices"

	"klamm/internal/controller"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// hasLeftovers reports whether there is a record of replicas that the broker must remove, and the broker can handle it
// now.
func (n *Node) hasLeftovers() bool {
	return len(n.w.store.leftovers[n.id]) > 0 && slices.ContainsFunc(n.leftovers(), n.canRemove)
}

// leftovers returns the records for the broker. Only klamm's brokers with a session read them.
func (n *Node) leftovers() []controller.Leftover {
	if !n.up || n.session == 0 || n.frozen || n.isKafka() {
		return nil
	}
	records := n.w.store.leftovers[n.id]
	ids := slices.SortedFunc(maps.Keys(records), func(a, b cluster.TopicID) int { return slices.Compare(a[:], b[:]) })
	out := make([]controller.Leftover, len(ids))
	for i, id := range ids {
		out[i] = records[id]
	}
	return out
}

// canRemove reports whether each replica of a record is in a working dir or certainly not on this broker. While the
// topic exists, replicas that are in use or assigned to this broker stay: the deletion has not ended yet, or the
// replica was assigned again.
func (n *Node) canRemove(l controller.Leftover) bool {
	t := n.w.store.topics[l.Name]
	exists := t != nil && t.id == l.ID
	for _, p := range l.Partitions {
		if exists && (n.hosted[cluster.TopicPartition{Topic: l.Name, Partition: p}] != nil || slices.Contains(t.partitions[p].Replicas, n.id)) {
			return false
		}
		log, onDisk := n.logs[cluster.TopicPartition{Topic: l.Name, Partition: p}]
		if onDisk && n.badDirs[log.dir] || !onDisk && (n.badDirs[0] || n.badDirs[1]) {
			return false
		}
	}
	return true
}

// removeLeftovers removes the replicas in the records, identified by topic id, and then the records.
func (n *Node) removeLeftovers() {
	for _, l := range n.leftovers() {
		if !n.canRemove(l) {
			continue
		}
		n.w.tracef(n, "= removes what the deletion of %s left %v", l.Name, l.Partitions)
		for _, p := range l.Partitions {
			tp := cluster.TopicPartition{Topic: l.Name, Partition: p}
			if log, onDisk := n.logs[tp]; onDisk && log.id == l.ID {
				if name, _ := n.w.store.topicByID(l.ID); name == "" || name == l.Name { // otherwise it is taken back
					n.w.checks.logDeleted(n, tp, log.id)
				}
				if t := n.w.store.topics[l.Name]; t == nil || t.id != l.ID {
					n.hold(tp, log)
				}
				delete(n.logs, tp)
			}
			if h := n.hosted[tp]; h != nil && h.id == l.ID {
				delete(n.hosted, tp)
			}
		}
		n.trashFormerNames(func(id cluster.TopicID) bool { return id == l.ID })
		n.w.store.remove(coord.LeftoverPath(n.id, l.ID))
	}
}

// isLeft reports whether a record asks the broker to remove the replica.
func (s *store) isLeft(id cluster.BrokerID, tp cluster.TopicPartition, topic cluster.TopicID) bool {
	l, ok := s.leftovers[id][topic]
	return ok && slices.Contains(l.Partitions, tp.Partition)
}

// Leftovers returns the records of replicas that absent brokers must remove, by broker and topic id.
func (w *World) Leftovers() []controller.Leftover {
	var out []controller.Leftover
	for _, id := range slices.Sorted(maps.Keys(w.store.leftovers)) {
		for _, topic := range slices.SortedFunc(maps.Keys(w.store.leftovers[id]), func(a, b cluster.TopicID) int { return slices.Compare(a[:], b[:]) }) {
			out = append(out, w.store.leftovers[id][topic])
		}
	}
	return out
}

// isKafka reports whether the broker runs Kafka.
func (n *Node) isKafka() bool { return slices.Contains(n.w.opts.Kafka, n.id) }

// removeUnassigned removes replicas that are no longer assigned to this broker, if their topic exists with the same id.
// klamm's brokers do so at start, before the first request of a controller.
func (n *Node) removeUnassigned() {
	if n.isKafka() {
		return
	}
	for _, tp := range sortedPartitions(n.logs) {
		log, t := n.logs[tp], n.w.store.topics[tp.Topic]
		if t == nil || log.id.IsZero() || log.id != t.id || n.badDirs[log.dir] {
			continue
		}
		if a, exists := t.partitions[tp.Partition]; exists && !slices.Contains(a.Replicas, n.id) {
			n.w.tracef(n, "= removes %s, which is on %v", tp, a.Replicas)
			delete(n.logs, tp)
		}
	}
}
