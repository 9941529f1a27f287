package api

import (
	"errors"

	"klamm/internal/base/budget"
	"klamm/internal/broker/replica"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/protocol/wire"
	"klamm/internal/storage/producer"
)

// take reserves n bytes for a part of an answer. If there are none now, it returns retry, a code after which clients
// ask again. If the answer can never fit, it returns a code that they report.
func take(r *wire.Request, n int, retry cluster.ErrorCode) cluster.ErrorCode {
	switch err := r.Work().Take(n); {
	case err == nil:
		return cluster.None
	case errors.Is(err, budget.ErrTooMuch):
		return cluster.PolicyViolation
	}
	return retry
}

// admitProducer reports whether a log may create the state of the producer of a batch. The logs report their size every
// few seconds, so the producer counts from now on.
func (h *Handlers) admitProducer(r *wire.Request, part *replica.AppendPartition) bool {
	b, _ := record.ParseHeader(part.Records) // the log has checked the batch
	return h.addProducer(r, b.BaseSequence > 0, producer.EntryBytes)
}

// admitGuard reports whether a log may keep the guard of a transaction. It does so as long as it keeps a producer, also
// if the coordinator does not confirm the transaction.
func (h *Handlers) admitGuard(r *wire.Request, tp cluster.TopicPartition, transactionalID string, producerID int64) bool {
	return h.d.Replicas.KnowsProducer(tp, producerID) || h.addProducer(r, true, len(transactionalID))
}

func (h *Handlers) addProducer(r *wire.Request, continues bool, bytes int) bool {
	if !h.d.State.Admits(r.Conn.Client(), budget.Producers, continues) {
		return false
	}
	h.d.State.Change(r.Conn.Client(), budget.Producers, int64(bytes))
	return true
}
