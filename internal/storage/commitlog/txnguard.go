package commitlog

import (
	"math"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
)

// TxnGuard allows a producer to begin its transaction in a log. The broker gets a guard for the producer's first
// transactional batch before it asks the transaction coordinator whether the partition belongs to the transaction. The
// append only succeeds if the guard is still valid.
//
// Without it a late batch could open a transaction that never ends: the coordinator confirms the partition, the
// transaction is aborted, and only then the append arrives (KIP-890). With the zero TxnGuard no transaction can begin.
type TxnGuard struct {
	id      uint64
	topicID cluster.TopicID
}

// TopicID returns the topic of the log in which the guard is valid.
func (g TxnGuard) TopicID() cluster.TopicID { return g.topicID }

// Unverified is a guard that is always valid, for appends without a coordinator to ask.
var Unverified = TxnGuard{id: math.MaxUint64}

// txnGuard is the guard of one producer until its transaction begins in this log or a marker arrives.
type txnGuard struct {
	TxnGuard
	transactionalID string
	epoch           int16
	lowestSequence  int32 // lowest first sequence of the batches that requested the guard in this epoch
	seenMs          int64
}

// GuardTxn returns the guard for a producer's transactional batch with this epoch and first sequence number. needed is
// false if the producer's transaction is already open in this log (Kafka: maybeStartTransactionVerification).
func (l *Log) GuardTxn(transactionalID string, producerID int64, epoch int16, firstSequence int32, nowMs int64) (guard TxnGuard, needed bool) {
	topicID := l.TopicID()
	l.mu.Lock()
	defer l.mu.Unlock()
	p := &l.producers
	if p.hasOpenTxn(producerID, epoch) {
		return TxnGuard{}, false
	}
	g := p.guards[producerID]
	if g == nil {
		if p.guards == nil {
			p.guards = map[int64]*txnGuard{}
		}
		p.lastGuard++
		g = &txnGuard{TxnGuard: TxnGuard{p.lastGuard, topicID}, transactionalID: transactionalID, epoch: epoch, lowestSequence: firstSequence}
		p.guards[producerID] = g
	}
	g.seenMs = nowMs
	if epoch > g.epoch || epoch == g.epoch && sequenceBefore(firstSequence, g.lowestSequence) {
		g.epoch, g.lowestSequence = epoch, firstSequence
	}
	return g.TxnGuard, true
}

func (p *producerState) hasOpenTxn(producerID int64, epoch int16) bool {
	e, ok := p.entries[producerID]
	return ok && e.txnFirst >= 0 && e.epoch == epoch
}

// checkGuard refuses a batch that would begin a transaction without confirmation by the coordinator.
func (p *producerState) checkGuard(tp cluster.TopicPartition, h *record.BatchHeader, guard TxnGuard) error {
	if !h.IsTransactional() || h.IsControl() || guard == Unverified || p.hasOpenTxn(h.ProducerID, h.ProducerEpoch) {
		return nil
	}
	g := p.guards[h.ProducerID]
	if g == nil || g.TxnGuard != guard {
		return refuse(cluster.InvalidTxnState, "Record of producer %d with epoch %d was not part of an ongoing transaction in partition %s",
			h.ProducerID, h.ProducerEpoch, tp)
	}
	// An earlier batch of the producer was refused because the coordinator could not be asked. The producer will repeat
	// it, and it must come first.
	if sequenceBefore(g.lowestSequence, h.BaseSequence) && g.epoch == h.ProducerEpoch {
		return refuse(cluster.OutOfOrderSequenceNumber, "Out of order sequence number for producer %d in partition %s: %d comes before %d was appended",
			h.ProducerID, tp, h.BaseSequence, g.lowestSequence)
	}
	return nil
}

// sequenceBefore reports whether a comes before b. Sequence numbers continue at 0 after 2^31-1.
func sequenceBefore(a, b int32) bool {
	ahead := (b - a) & math.MaxInt32
	return ahead != 0 && ahead < 1<<30
}
