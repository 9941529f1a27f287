package sim

import (
	"maps"
	"slices"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// StoreCopy is a backup of the coordination store's partition states.
type StoreCopy map[string]topicNode

// raised is the increase of the epochs in a store that was put back. It is higher than any number of elections since
// the backup.
const raised = 1_000_000

// CopyStore returns a backup of the coordination store.
func (w *World) CopyStore() StoreCopy {
	out := StoreCopy{}
	for name, t := range w.store.topics {
		out[name] = topicNode{id: t.id, states: maps.Clone(t.states)}
	}
	return out
}

// PutStoreBack restores the partition states of topics that still exist. Then it does the same as a broker that notices
// the restoration: it raises the epochs, marks the ISRs as unknown and ends the controller's term.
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
			old = old.Clone()
			old.LeaderEpoch, old.Restored = max(old.LeaderEpoch, now.LeaderEpoch)+raised, true
			s.putState(cluster.TopicPartition{Topic: name, Partition: p}, old) // in a real store the version may fall; no writer expects either
		}
	}
	s.put(coord.ControllerEpochPath, coord.EncodeControllerEpoch(s.epoch+raised))
	s.remove(coord.ControllerPath)
}

// everybody returns the ids of all brokers.
func (w *World) everybody() []cluster.BrokerID {
	ids := make([]cluster.BrokerID, len(w.sorted))
	for i, n := range w.sorted {
		ids[i] = n.id
	}
	return ids
}
