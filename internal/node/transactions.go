package node

import "klamm/internal/broker/txn/version"

// changeTransactionVersion applies a new state of transaction.version. Producers only read the offered versions when
// they connect. So they must connect again in two cases. When a broker without support for version 2 joins, it would
// reject their records. When the last such broker has left, they must learn of version 2 before the level is 2.
func (b *coordinators) changeTransactionVersion(before, now version.State) {
	b.txns.SetVersion(now.Level)
	if before.Mixed != now.Mixed {
		b.later.reconnectProducers()
	}
}
