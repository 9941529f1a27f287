package replica

import (
	"cmp"
	"slices"

	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/producer"
)

// OpenTransaction is the oldest open transaction of a partition that this broker leads. Readers with read_committed
// wait for it.
type OpenTransaction struct {
	TP cluster.TopicPartition
	producer.OpenTxn
}

// OpenTransactions lists the led partitions with an open transaction, the oldest first.
func (m *Manager) OpenTransactions() []OpenTransaction {
	var out []OpenTransaction
	online, _ := m.online()
	for _, p := range online {
		p.mu.RLock()
		log, isLeader := p.mu.log, p.isLeaderLocked()
		p.mu.RUnlock()
		if !isLeader {
			continue
		}
		if txn, open := log.OldestOpenTxn(); open {
			out = append(out, OpenTransaction{p.tp, txn})
		}
	}
	slices.SortFunc(out, func(a, b OpenTransaction) int { return cmp.Or(cmp.Compare(b.Age, a.Age), a.TP.Compare(b.TP)) })
	return out
}
