package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/replica"
	"klamm/internal/broker/txn/verifier"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/protocol/wire"
	"klamm/internal/storage/producer"
)

// TransactionVerifier asks transaction coordinators whether partitions belong to transactions; verifier.Verifier
// implements it.
type TransactionVerifier interface {
	// Ask calls done once, on any goroutine.
	Ask(q verifier.Question, done func(verifier.Answer))
}

// This file verifies transactional batches. A partition accepts the first batch of a transaction only after the
// transaction's coordinator has confirmed that the partition belongs to it (KIP-890). From v12 on the coordinator adds
// the partition; older clients add it themselves.
//
// The connection's reader waits for the coordinator, so the batches of a producer keep their order. Kafka has the same
// order, because it reads no request before it has answered the last one.

// txnBatch is a transactional batch of a produce request.
type txnBatch struct {
	record.BatchHeader
	at int // its index in the partitions to append
}

// transactionalBatches returns the transactional batches.
func transactionalBatches(parts []replica.AppendPartition) (out []txnBatch) {
	for i := range parts {
		if !record.IsTransactional(parts[i].Records) {
			continue
		}
		// Otherwise the log refuses the batch.
		if b, _, err := record.NextBatch(parts[i].Records); err == nil && b.HasProducerID() && !b.IsControl() {
			out = append(out, txnBatch{b.BatchHeader, i})
		}
	}
	return out
}

// isOneProducer reports whether all batches are from the same producer.
func isOneProducer(batches []txnBatch) bool {
	return !slices.ContainsFunc(batches, func(b txnBatch) bool {
		return b.ProducerID != batches[0].ProducerID || b.ProducerEpoch != batches[0].ProducerEpoch
	})
}

// verifyTransaction sets the guards of the partitions to append. It returns a code for each partition, None for those
// to append, or nil if all can be appended.
func (h *Handlers) verifyTransaction(ctx context.Context, r *wire.Request, req *kmsg.ProduceRequest, parts []replica.AppendPartition, batches []txnBatch) []cluster.ErrorCode {
	q := verifier.Question{TransactionalID: *req.TransactionID, ProducerID: batches[0].ProducerID, ProducerEpoch: batches[0].ProducerEpoch, Add: req.Version >= 12}
	if !q.Add && !h.d.Config.Broker().TransactionPartitionVerification {
		for _, b := range batches {
			parts[b.at].Guard = producer.Unverified
		}
		return nil
	}
	for _, b := range batches {
		if !h.admitGuard(r, parts[b.at].TP, q.TransactionalID, b.ProducerID) {
			return slices.Repeat([]cluster.ErrorCode{cluster.PolicyViolation}, len(parts))
		}
	}
	var asked []int // places of q.Partitions
	for _, b := range batches {
		part := &parts[b.at]
		guard, needed, code := h.d.Replicas.GuardTxn(part.TP, q.TransactionalID, b.ProducerID, b.ProducerEpoch, b.BaseSequence)
		if code == cluster.None && needed { // otherwise the append returns the error
			if q.TopicIDs == nil {
				q.TopicIDs = map[string]cluster.TopicID{}
			}
			part.Guard, q.TopicIDs[part.TP.Topic] = guard, guard.TopicID()
			q.Partitions = append(q.Partitions, part.TP)
			asked = append(asked, b.at)
		}
	}
	if len(asked) == 0 {
		return nil
	}
	resume := r.Work().Pause()
	answer := h.awaitVerification(ctx, q)
	resume()
	codes := make([]cluster.ErrorCode, len(parts))
	for i, at := range asked {
		switch {
		case !answer.Unsupported:
			codes[at] = produceCodes.unverified(answer.Codes[i], req.Version)
		case q.Add:
			codes[at] = produceCodes.unverified(cluster.InvalidTxnState, req.Version) // the partition was not added to the transaction
		default:
			parts[at].Guard = producer.Unverified
		}
	}
	return codes
}

func (h *Handlers) awaitVerification(ctx context.Context, q verifier.Question) verifier.Answer {
	answers := make(chan verifier.Answer, 1)
	h.d.Transactions.Ask(q, func(a verifier.Answer) { answers <- a })
	select {
	case a := <-answers:
		return a
	case <-ctx.Done(): // the client has disconnected: append nothing
		codes := make([]cluster.ErrorCode, len(q.Partitions))
		for i := range codes {
			codes[i] = cluster.CoordinatorNotAvailable
		}
		return verifier.Answer{Codes: codes}
	}
}

// verificationCodes are the codes with which a request reports that the coordinator did not confirm its transaction.
type verificationCodes struct {
	retry                 cluster.ErrorCode // a code that every client retries
	concurrent, abortable int16             // the first versions with CONCURRENT_TRANSACTIONS and TRANSACTION_ABORTABLE
}

var (
	// Clients retry after NOT_ENOUGH_REPLICAS without a new metadata request.
	produceCodes      = verificationCodes{retry: cluster.NotEnoughReplicas, concurrent: 12, abortable: 11}
	offsetCommitCodes = verificationCodes{retry: cluster.CoordinatorNotAvailable, concurrent: 5, abortable: 4}
)

// unverified converts the coordinator's code to one that clients of the request's version know.
func (c verificationCodes) unverified(code cluster.ErrorCode, version int16) cluster.ErrorCode {
	switch code {
	case cluster.ConcurrentTransactions:
		if version >= c.concurrent {
			return code
		}
		return c.retry
	case cluster.CoordinatorNotAvailable, cluster.CoordinatorLoadInProgress, cluster.NotCoordinator, cluster.OperationNotAttempted:
		return c.retry
	case cluster.ProducerFenced:
		return cluster.InvalidProducerEpoch
	case cluster.InvalidTxnState, cluster.TransactionAbortable:
		if version >= c.abortable {
			return cluster.TransactionAbortable
		}
		return cluster.InvalidTxnState
	}
	return code
}
