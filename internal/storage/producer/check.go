package producer

import (
	"fmt"
	"math"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
)

// CheckOptions describe an append by a leader.
type CheckOptions struct {
	Partition   cluster.TopicPartition // for the messages of errors
	LeaderEpoch cluster.LeaderEpoch
	// Origin is the source of the batch. Only the sequence numbers of a client are checked.
	Origin record.Origin
	// Guard is required for a batch that begins a transaction.
	Guard Guard
	// RaisesEpoch is set if a marker has a later epoch than the transaction that it ends.
	RaisesEpoch bool
	// Stamp, if set, refuses a marker that arrives late.
	Stamp cluster.MarkerStamp
	// OnlyTxnAt, if set, refuses a marker unless it ends the transaction with this first offset.
	OnlyTxnAt *int64
}

// Check validates a batch against its producer's state, and adds it to the present append. The batch must have its
// final offsets, and must not be a Duplicate. A refusal is a *record.ValidationError, after which the append must not
// be committed (Kafka: ProducerAppendInfo).
func (t *Table) Check(b record.Batch, o *CheckOptions, epochAt EpochAt) error {
	if err := t.checkGuard(&b.BatchHeader, o); err != nil {
		return err
	}
	p := t.prepare(b.ProducerID)
	if o.OnlyTxnAt != nil && p.txnFirst != *o.OnlyTxnAt {
		return refuse(cluster.InvalidTxnState, "The transaction at offset %d of %s has ended", *o.OnlyTxnAt, o.Partition)
	}
	p.inTxn = p.inTxn || b.IsTransactional()
	var err error
	if b.IsControl() {
		err = t.checkMarker(p, b, o)
	} else {
		err = p.checkRecords(&b.BatchHeader, o, epochAt)
	}
	if err != nil || o.Stamp.IsZero() {
		return err
	}
	return p.checkStamp(o)
}

func refuse(code cluster.ErrorCode, format string, args ...any) error {
	return &record.ValidationError{Code: code, Message: fmt.Sprintf(format, args...)}
}

// checkRecords validates and adds a batch that is no marker.
func (p *prepared) checkRecords(h *record.BatchHeader, o *CheckOptions, epochAt EpochAt) error {
	if err := p.checkEpoch(h, o); err != nil {
		return err
	}
	if p.txnFirst >= 0 && h.ProducerEpoch > p.epoch && h.IsTransactional() {
		// One marker would end both transactions. Producers retry after this code, and an abort ends the old one.
		return refuse(cluster.NotEnoughReplicas,
			"Producer %d has a transaction of its earlier epoch %d open in partition %s. Try again.",
			p.id, p.epoch, o.Partition)
	}
	if o.Origin == record.Client && !p.isRestoredSince(o.LeaderEpoch, epochAt) {
		if err := p.checkSequence(h, o); err != nil {
			return err
		}
	}
	if p.txnFirst >= 0 && !h.IsTransactional() {
		return refuse(cluster.InvalidTxnState, "Expected transactional write from producer %d at offset %d in partition %s",
			p.id, h.BaseOffset, o.Partition)
	}
	p.addRecords(h, record.NoTimestamp)
	return nil
}

func (p *prepared) checkEpoch(h *record.BatchHeader, o *CheckOptions) error {
	if h.ProducerEpoch >= p.epoch {
		return nil
	}
	return refuse(cluster.InvalidProducerEpoch,
		"Epoch of producer %d at offset %d in %s is %d, which is smaller than the last seen epoch %d",
		p.id, h.BaseOffset, o.Partition, h.ProducerEpoch, p.epoch)
}

// ChecksSequence reports whether the table knows the sequence number of a producer's next batch in a leader epoch.
// Otherwise it accepts any.
func (t *Table) ChecksSequence(producerID int64, now cluster.LeaderEpoch, epochAt EpochAt) bool {
	e := t.entries[producerID]
	return e != nil && e.epoch != record.NoProducerEpoch && !e.isRestoredSince(now, epochAt)
}

func (p *prepared) checkSequence(h *record.BatchHeader, o *CheckOptions) error {
	first := h.BaseSequence
	if h.ProducerEpoch != p.epoch {
		// KIP-360: a producer without state may start with any sequence number, since its state may have expired or
		// been deleted with its records. A new epoch of a known producer starts at 0.
		if first == 0 || p.epoch == record.NoProducerEpoch {
			return nil
		}
		return refuse(cluster.OutOfOrderSequenceNumber,
			"Invalid sequence number for new epoch of producer %d at offset %d in partition %s: "+
				"%d (request epoch), %d (seq. number), %d (current producer epoch)",
			p.id, h.BaseOffset, o.Partition, h.ProducerEpoch, first, p.epoch)
	}
	last := p.lastSequence()
	if p.isNew || int64(first) == int64(last)+1 || first == 0 && last == math.MaxInt32 {
		return nil
	}
	return refuse(cluster.OutOfOrderSequenceNumber,
		"Out of order sequence number for producer %d at offset %d in partition %s: "+
			"%d (incoming seq. number), %d (current end sequence number)",
		p.id, h.BaseOffset, o.Partition, first, last)
}

// checkMarker validates and adds a marker.
func (t *Table) checkMarker(p *prepared, b record.Batch, o *CheckOptions) error {
	if o.RaisesEpoch {
		if p.txnFirst >= 0 && p.epoch == b.ProducerEpoch { // a duplicate of the marker that ended the previous transaction
			return refuse(cluster.InvalidProducerEpoch,
				"The transaction marker for producer %d in partition %s has epoch %d, in which another transaction is open",
				p.id, o.Partition, b.ProducerEpoch)
		}
		p.raised = true
	}
	if b.NumRecords == 0 { // emptied by compaction
		return nil
	}
	marker, err := record.ParseEndTxnMarker(b)
	if err != nil {
		return err
	}
	if err := p.checkEpoch(&b.BatchHeader, o); err != nil {
		return err
	}
	if p.coordinatorEpoch > marker.CoordinatorEpoch {
		return refuse(cluster.TransactionCoordinatorFenced,
			"Invalid coordinator epoch for producerId %d at offset %d in partition %s: %d (zombie), %d (current)",
			p.id, b.BaseOffset, o.Partition, marker.CoordinatorEpoch, p.coordinatorEpoch)
	}
	t.addMarker(p, &b.BatchHeader, marker)
	return nil
}

// checkStamp refuses a marker that may belong to an earlier transaction of the producer. It does so without an open
// transaction, too: the marker would void the guard of the next one, or end its offsets in the group coordinator.
func (p *prepared) checkStamp(o *CheckOptions) error {
	switch {
	case o.Stamp.LeaderEpoch != o.LeaderEpoch:
		return refuse(cluster.NotLeaderOrFollower,
			"The transaction marker for producer %d is for leader epoch %d of partition %s, which has %d",
			p.id, o.Stamp.LeaderEpoch, o.Partition, o.LeaderEpoch)
	case o.Stamp.IsLate(p.stamp):
		return refuse(cluster.RequestTimedOut,
			"The transaction marker for producer %d in partition %s is late: it was written before", p.id, o.Partition)
	}
	p.stamp = o.Stamp
	return nil
}
