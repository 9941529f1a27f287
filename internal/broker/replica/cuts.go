package replica

import (
	"slices"
	"sync"
	"time"

	"klamm/internal/protocol/cluster"
)

// A reassignment can remove a former leader before it has compared its log with the new one, or before its broker has
// reported what it has set aside. The evidence goes with the directory, so it stays in memory for a while.

// removedCutsFor is more than enough to store a loss.
const removedCutsFor = time.Hour

// removedCuts has the losses of replicas that this broker no longer has.
type removedCuts struct {
	mu   sync.Mutex // guards the fields below; a leaf lock
	list []cluster.LostEnd
	at   []time.Time // parallel to list
}

// noteRemoval precedes the deletion of replicas whose partitions go on elsewhere.
func (m *Manager) noteRemoval(tps []cluster.TopicPartition) {
	cuts := slices.DeleteFunc(m.logs.AcknowledgedCuts(), func(c cluster.LostEnd) bool {
		return !slices.Contains(tps, c.TopicPartition)
	})
	for _, tp := range tps {
		log, ok := m.logs.Get(tp)
		if !ok {
			continue
		}
		if end, has := log.UnreplicatedAcks(); has {
			cuts = append(cuts, end)
		}
	}
	r := &m.removedCuts
	r.mu.Lock()
	defer r.mu.Unlock()
	r.list, r.at = append(r.list, cuts...), append(r.at, slices.Repeat([]time.Time{time.Now()}, len(cuts))...)
}

// Cuts describes the records that this broker has acknowledged, and that later leaders lack or may lack.
func (m *Manager) Cuts() []cluster.LostEnd {
	cuts, r := m.logs.AcknowledgedCuts(), &m.removedCuts
	r.mu.Lock()
	defer r.mu.Unlock()
	for len(r.at) > 0 && time.Since(r.at[0]) > removedCutsFor {
		r.list, r.at = r.list[1:], r.at[1:]
	}
	return append(cuts, r.list...)
}
