package api

import (
	"sync/atomic"

	"klamm/internal/broker/txn"
	"klamm/internal/protocol/cluster"
)

// TransactionCoordinator is this broker's transaction coordinator; txn/coordinator.Coordinator implements it. Functions
// named done are called exactly once, on any goroutine.
type TransactionCoordinator interface {
	// PartitionFor returns the partition of __transaction_state that holds a transactional id.
	PartitionFor(transactionalID string) int32
	// Ask sends a request about one transactional id. done gets a result of the type that the request's comment names.
	Ask(client string, r txn.Request, done func(result any))
	// List returns the transactional ids led here.
	List(r txn.List, done func(txn.ListResult))
}

// transactionCode converts a code to one that the version of a request has. fenced is the first version with
// PRODUCER_FENCED, abortable the first with TRANSACTION_ABORTABLE; -1 for none.
func transactionCode(code cluster.ErrorCode, version, fenced, abortable int16) int16 {
	switch {
	case code == cluster.ProducerFenced && version < fenced:
		code = cluster.InvalidProducerEpoch
	case code == cluster.TransactionAbortable && (abortable < 0 || version < abortable):
		code = cluster.InvalidTxnState
	}
	return int16(code)
}

// txnPartition returns a partition with its topic's id, as this broker knows it. Without the id, the coordinator could
// not save the transaction's marker if the topic is deleted.
func (h *Handlers) txnPartition(tp cluster.TopicPartition) txn.Partition {
	return txn.Partition{TopicPartition: tp, TopicID: h.d.Replicas.IDOfTopic(h.d.Cache.Image(), tp.Topic)}
}

// afterAll returns a function whose nth call calls done. If n is 0, afterAll itself calls done.
func afterAll(n int, done func()) (one func()) {
	var left atomic.Int64
	left.Store(int64(n) + 1)
	one = func() {
		if left.Add(-1) == 0 {
			done()
		}
	}
	one()
	return one
}
