package replica

import "klamm/internal/protocol/cluster"

// A write to a disk that hangs holds its partition's lock. The request of the controller that names the next leader
// then waits for that lock, and all later ones wait behind it. So this broker has to send clients away without them.

// Withdraw refuses all requests for partitions with other replicas, except for those that this broker still leads.
func (m *Manager) Withdraw(led []cluster.TopicPartition) {
	kept := make(map[cluster.TopicPartition]bool, len(led))
	for _, tp := range led {
		kept[tp] = true
	}
	m.withdrawn.Store(&kept)
}

// EndWithdrawal takes Withdraw and HandOver back.
func (m *Manager) EndWithdrawal() {
	m.withdrawn.Store(nil)
	m.env.handsOverAll.Store(m.isStopping.Load())
}

func (m *Manager) hasWithdrawnFrom(tp cluster.TopicPartition) bool {
	kept := m.withdrawn.Load()
	if kept == nil || (*kept)[tp] {
		return false
	}
	p, known := m.metadata.Image().Partition(tp)
	return !known || len(p.Replicas) > 1
}

// HasStaleMetadata reports whether the broker has withdrawn, and cannot learn who leads now.
func (m *Manager) HasStaleMetadata() bool {
	if m.withdrawn.Load() == nil {
		return false
	}
	if !m.registered() || !m.control.TryLock() {
		return true
	}
	m.control.Unlock()
	return false
}
