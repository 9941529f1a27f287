package sim

import (
	"context"
	"maps"
	"slices"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// StoreCopy is a backup of the metadata store's partition states.
type StoreCopy map[string]topicNode

// raised is the increase of the epochs in a store that was put back. It is higher than any number of elections since
// the backup.
const raised = 1_000_000

// CopyStore returns a backup of the metadata store.
func (w *World) CopyStore() StoreCopy {
	out := StoreCopy{}
	for name, t := range w.store.topics {
		out[name] = topicNode{id: t.id, partitions: maps.Clone(t.partitions), states: maps.Clone(t.states)}
	}
	return out
}

// PutStoreBack restores the partition states of topics that still exist or are in the trash.
// Then it does the same as a broker that notices the restoration: it raises the epochs, marks the ISRs as unknown and
// ends the controller's term.
func (w *World) PutStoreBack(c StoreCopy) {
	w.tracef(nil, "the store is put back to an earlier state")
	s := w.store
	for _, name := range slices.Sorted(maps.Keys(c)) {
		t := s.topics[name]
		if t == nil || t.id != c[name].id {
			continue
		}
		for p, old := range c[name].states {
			now, ok := t.states[p]
			if !ok {
				continue
			}
			if !t.partitions[p].Equal(c[name].partitions[p]) {
				old = now // assignments are not put back
			}
			old = old.Clone()
			old.LeaderEpoch, old.Restored = max(old.LeaderEpoch, now.LeaderEpoch)+raised, true
			s.putState(cluster.TopicPartition{Topic: name, Partition: p}, old) // in a real store the version may fall; no writer expects either
		}
	}
	for _, t := range w.inTrash() {
		w.putRecordBack(t.ID, c[t.Name])
	}
	s.put(coord.ControllerEpochPath, coord.EncodeControllerEpoch(s.epoch+raised))
	s.remove(coord.ControllerPath)
}

// putRecordBack gives a topic in the trash the states of a backup, as if it had been deleted at that time.
func (w *World) putRecordBack(id cluster.TopicID, old topicNode) {
	path := coord.TrashedTopicPath(id)
	record := decoded(coord.DecodeTrashedTopic(decoded(w.store.tree.Get(context.Background(), path)).Data))
	var known coord.InLogs
	for n, p := range record.Partitions {
		known.LeaderEpoch = max(known.LeaderEpoch, p.LeaderEpoch)
		if s, ok := old.states[n]; ok && old.id == id && slices.Equal(old.partitions[n].Replicas, p.Replicas) {
			record.Partitions[n] = p.With(s)
		}
	}
	w.store.put(path, coord.EncodeTrashedTopic(coord.PutBackTrashed(record, int64(w.now), known)))
}

// everybody returns the ids of all brokers.
func (w *World) everybody() []cluster.BrokerID {
	ids := make([]cluster.BrokerID, len(w.sorted))
	for i, n := range w.sorted {
		ids[i] = n.id
	}
	return ids
}
