package producer

import (
	"math"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
)

// Guard allows a producer to begin its transaction in a log. The broker gets a guard for the producer's first
// transactional batch before it asks the transaction coordinator whether the partition belongs to the transaction. The
// append only succeeds if the guard is still valid.
//
// Without it a late batch could open a transaction that never ends: the coordinator confirms the partition, the
// transaction is aborted, and only then the append arrives (KIP-890). With the zero Guard no transaction can begin.
type Guard struct {
	id      uint64
	topicID cluster.TopicID
}

// TopicID returns the topic of the log in which the guard is valid.
func (g Guard) TopicID() cluster.TopicID { return g.topicID }

// Unverified is a guard that is always valid, for appends without a coordinator to ask.
var Unverified = Guard{id: math.MaxUint64}

// guardState is the guard of one producer until its transaction begins in this log or a marker arrives.
type guardState struct {
	Guard
	transactionalID string
	epoch           int16
	lowestSequence  int32 // lowest first sequence of the batches that requested the guard in this epoch
	seenMs          int64 // time of the last request
}

// GuardRequest describes a transactional batch that may need a Guard.
type GuardRequest struct {
	TopicID         cluster.TopicID // of the log
	TransactionalID string
	ProducerID      int64
	ProducerEpoch   int16
	FirstSequence   int32
}

// Guard returns the guard for a batch. needed is false if the producer's transaction is already open in this log
// (Kafka: maybeStartTransactionVerification).
func (t *Table) Guard(r GuardRequest, nowMs int64) (guard Guard, needed bool) {
	if t.hasOpenTxn(r.ProducerID, r.ProducerEpoch) {
		return Guard{}, false
	}
	g := t.guards[r.ProducerID]
	if g == nil {
		if t.guards == nil {
			t.guards = map[int64]*guardState{}
		}
		t.lastGuard++
		g = &guardState{Guard: Guard{t.lastGuard, r.TopicID}, transactionalID: r.TransactionalID,
			epoch: r.ProducerEpoch, lowestSequence: r.FirstSequence}
		t.guards[r.ProducerID] = g
	}
	g.seenMs = nowMs
	if r.ProducerEpoch > g.epoch || r.ProducerEpoch == g.epoch && sequenceBefore(r.FirstSequence, g.lowestSequence) {
		g.epoch, g.lowestSequence = r.ProducerEpoch, r.FirstSequence
	}
	return g.Guard, true
}

func (t *Table) hasOpenTxn(producerID int64, epoch int16) bool {
	e, ok := t.entries[producerID]
	return ok && e.txnFirst >= 0 && e.epoch == epoch
}

// checkGuard refuses a batch that would begin a transaction without confirmation by the coordinator.
func (t *Table) checkGuard(h *record.BatchHeader, o *CheckOptions) error {
	if !h.IsTransactional() || h.IsControl() || o.Guard == Unverified || t.hasOpenTxn(h.ProducerID, h.ProducerEpoch) {
		return nil
	}
	g := t.guards[h.ProducerID]
	if g == nil || g.Guard != o.Guard {
		return refuse(cluster.InvalidTxnState,
			"Record of producer %d with epoch %d was not part of an ongoing transaction in partition %s",
			h.ProducerID, h.ProducerEpoch, o.Partition)
	}
	// An earlier batch of the producer was refused because the coordinator could not be asked. The producer will repeat
	// it, and it must come first.
	if sequenceBefore(g.lowestSequence, h.BaseSequence) && g.epoch == h.ProducerEpoch {
		return refuse(cluster.OutOfOrderSequenceNumber,
			"Out of order sequence number for producer %d in partition %s: %d comes before %d was appended",
			h.ProducerID, o.Partition, h.BaseSequence, g.lowestSequence)
	}
	return nil
}

// sequenceBefore reports whether a comes before b. Sequence numbers continue at 0 after 2^31-1.
func sequenceBefore(a, b int32) bool {
	ahead := (b - a) & math.MaxInt32
	return ahead != 0 && ahead < 1<<30
}
