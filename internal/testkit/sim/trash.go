package sim

import (
	"context"
	"maps"
	"slices"

	"klamm/internal/controller"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/integrity"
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

// trashState is the state of the trash beside the records.
type trashState struct {
	reports  map[cluster.TopicID]map[cluster.BrokerID]coord.TrashReport
	restored map[cluster.TopicID]bool // since the topic's record was written
	purged   map[cluster.TopicID]bool
}

func newTrashState() trashState {
	return trashState{map[cluster.TopicID]map[cluster.BrokerID]coord.TrashReport{}, map[cluster.TopicID]bool{}, map[cluster.TopicID]bool{}}
}

// topicByID returns the existing topic with an id, or nil.
func (s *store) topicByID(id cluster.TopicID) (string, *topicNode) {
	for name, t := range s.topics {
		if t.id == id {
			return name, t
		}
	}
	return "", nil
}

// inTrash returns the topics whose deletion has ended, and that can be restored, in the order of their ids.
func (w *World) inTrash() (topics []controller.DeletedTopic) {
	for id, t := range w.store.trash {
		if _, exists := w.store.topicByID(id); exists == nil && !w.trash.restored[id] {
			topics = append(topics, t)
		}
	}
	slices.SortFunc(topics, func(a, b controller.DeletedTopic) int { return slices.Compare(a.ID[:], b.ID[:]) })
	return topics
}

// lookAtTrash makes a broker report its replicas of deleted topics, and remove those that no restoration can need.
func (n *Node) lookAtTrash() {
	if !n.up || n.paused || n.frozen || n.session == 0 || n.isKafka() {
		return
	}
	for at, log := range n.held {
		var d cluster.HeldDir
		if _, t := n.w.store.topicByID(at.id); t != nil {
			d.Assigned = slices.Contains(t.partitions[at.tp.Partition].Replicas, n.id)
		} else if record, ok := n.w.store.trash[at.id]; ok {
			d.Assigned = slices.ContainsFunc(record.Partitions, func(p controller.DeletedPartition) bool {
				return p.Partition == at.tp.Partition && slices.Contains(p.Replicas, n.id)
			})
		}
		if d.Unknown = n.badDirs[log.dir]; d.Fate() == cluster.DirGoes {
			delete(n.held, at)
		}
	}
	for _, t := range n.w.inTrash() {
		if !slices.ContainsFunc(slices.Collect(maps.Values(n.logs)), func(l diskLog) bool { return l.id == t.ID && !n.badDirs[l.dir] }) {
			n.w.storeReport(t.ID, n.id, n.describe(t).After(n.w.trash.reports[t.ID][n.id]))
		}
	}
}

func (w *World) storeReport(id cluster.TopicID, of cluster.BrokerID, r coord.TrashReport) {
	if w.trash.reports[id] == nil {
		w.trash.reports[id] = map[cluster.BrokerID]coord.TrashReport{}
	}
	w.trash.reports[id][of] = r
}

// describe returns the broker's report about a deleted topic.
func (n *Node) describe(t controller.DeletedTopic) coord.TrashReport {
	r := coord.TrashReport{Marker: t.Marker, Registration: n.epoch, Whole: n.badDirs == [2]bool{}, Partitions: map[int32]int64{}, Logs: map[int32]cluster.ReplicaLog{}}
	for _, p := range t.Partitions {
		log, there := n.held[heldAs(t.ID, cluster.TopicPartition{Partition: p.Partition})]
		if there && n.badDirs[log.dir] || !there && !r.Whole {
			continue
		}
		if !there {
			log.missing = integrity.Judge(n.disk.untraced).Missing
		}
		described := cluster.ReplicaLog{Missing: log.missing, Epoch: cluster.NoLeaderEpoch, End: int64(len(log.records))}
		if len(log.records) > 0 {
			described.Epoch = log.records[len(log.records)-1]
			acked := n.w.checks.members.acked[stray{n.id, cluster.TopicPartition{Topic: t.Name, Partition: p.Partition}, t.ID}]
			r.Partitions[p.Partition] = min(described.End, int64(len(acked)))
		}
		r.Logs[p.Partition] = described
	}
	return r
}

// trashFormerNames moves logs to the trash whose topic is there, or has another name now.
func (n *Node) trashFormerNames(of func(cluster.TopicID) bool) {
	for _, tp := range sortedPartitions(n.logs) {
		log := n.logs[tp]
		if t := n.w.store.topics[tp.Topic]; n.isKafka() || log.id.IsZero() || !of(log.id) || n.badDirs[log.dir] || t != nil && t.id == log.id {
			continue
		}
		n.w.tracef(n, "= moves %s to the trash", tp)
		n.hold(tp, log)
		delete(n.logs, tp)
		delete(n.hosted, tp)
	}
}

// Purge removes a topic from the trash.
func (w *World) Purge(id cluster.TopicID) {
	w.tracef(nil, "topic %s is purged", w.store.trash[id].Name)
	w.trash.purged[id] = true
	ctx := context.Background()
	for _, t := range decoded(coord.ReadTrashNodes(ctx, w.store.tree, id.String())) {
		decoded(coord.PurgeTrash(ctx, w.store.tree, t))
	}
}

// ForgetInTrash notes in all deleted topics that a broker will not return.
func (w *World) ForgetInTrash(id cluster.BrokerID) {
	for _, t := range w.inTrash() {
		r := w.trash.reports[t.ID][id]
		if r.Marker != t.Marker {
			r = coord.TrashReport{Marker: t.Marker}
		}
		r.Forgotten = true
		w.storeReport(t.ID, id, r)
	}
}

// RestoreTopic restores a deleted topic under a name with one write, as the CreateTopics handler does. It returns false
// if that is not possible now.
func (w *World) RestoreTopic(id cluster.TopicID, name string) bool {
	t := w.store.trash[id]
	_, marked := w.store.markers[name]
	if marked || w.store.topics[name] != nil || !slices.ContainsFunc(w.inTrash(), func(t controller.DeletedTopic) bool { return t.ID == id }) {
		return false
	}
	for _, n := range w.sorted {
		n.lookAtTrash()
	}
	partitions, states := map[int32]cluster.ReplicaAssignment{}, map[int32]cluster.LeaderAndISR{}
	outcomes := make([]controller.Restoration, len(t.Partitions))
	for i, p := range t.Partitions {
		r := controller.RestorePartition(p.DeletedPartition, func(b cluster.BrokerID) cluster.HeldReplica {
			report, registration := w.trash.reports[id][b], cluster.NoBrokerEpoch
			if report.Marker != t.Marker {
				report = coord.TrashReport{}
			}
			if live, ok := w.store.brokers[b]; ok {
				registration = live.Epoch
			}
			return report.Replica(p.Partition, registration)
		}, 0, slices.Sorted(maps.Keys(w.store.brokers)))
		if len(r.Silent)+len(r.Away) > 0 || len(r.Replicas) == 0 {
			return false
		}
		partitions[p.Partition], outcomes[i] = r.Assignment(p.DeletedPartition, nil, nil), r
		if len(r.State.ISR) > 0 {
			states[p.Partition] = r.State
		}
	}
	w.tracef(nil, "topic %s is restored as %s: %v", t.Name, name, outcomes)
	w.checks.restoring(t, name, outcomes)
	w.trash.restored[id] = true
	w.store.createTopic(name, id, partitions)
	node := w.store.topics[name]
	if w.opts.RestoreInPieces {
		w.store.put(coord.PartitionsPath(name), coord.EncodeFirstStates(coord.FirstStates{TopicID: id, States: states}))
		states = nil
	}
	for _, p := range slices.Sorted(maps.Keys(states)) {
		w.store.putState(cluster.TopicPartition{Topic: name, Partition: p}, states[p])
	}
	for _, n := range w.sorted {
		l, left := w.store.leftovers[n.id][id]
		if !left || name != t.Name {
			continue
		}
		stored := coord.Leftover{Topic: l.Name, TopicID: id, Partitions: l.Partitions, TimestampMs: int64(l.At)}
		rest := stored.Unassigned(n.id, partitions)
		if len(rest.Partitions) == 0 {
			w.store.remove(coord.LeftoverPath(n.id, id))
		} else {
			w.store.put(coord.LeftoverPath(n.id, id), coord.EncodeLeftover(rest))
		}
	}
	w.checks.created(name, node)
	return true
}
