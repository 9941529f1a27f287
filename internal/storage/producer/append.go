package producer

import (
	"math"

	"klamm/internal/protocol/record"
)

// prepared is the state that a producer will have after the present append.
type prepared struct {
	entry
	isNew   bool  // there was no state before this append
	inTxn   bool  // this append has a transactional batch or a marker of the producer
	raised  bool  // that marker has a later epoch than its transaction
	started int64 // first offset of the transaction that this append begins; -1 if there is none
}

// Begin starts an append. It discards what an earlier one has prepared without a Commit.
func (t *Table) Begin() { t.prepared, t.ended = t.prepared[:0], t.ended[:0] }

// prepare returns the producer's state in the present append. It is valid until the next call.
func (t *Table) prepare(id int64) *prepared {
	for i := range t.prepared {
		if t.prepared[i].id == id {
			return &t.prepared[i]
		}
	}
	next := prepared{started: -1}
	if e, ok := t.entries[id]; ok {
		next.entry = *e
	} else {
		next.entry, next.isNew = newEntry(id), true
	}
	t.prepared = append(t.prepared, next)
	return &t.prepared[len(t.prepared)-1]
}

// Accept adds a batch that a leader has checked to the present append. A follower and a recovery must take all that the
// leader took, so it only fails for a marker that cannot be read.
func (t *Table) Accept(b record.Batch) error {
	p := t.prepare(b.ProducerID)
	p.inTxn = p.inTxn || b.IsTransactional()
	if !b.IsControl() {
		p.addRecords(&b.BatchHeader, b.MaxTimestamp) // the batch may be read long after it was written
		return nil
	}
	if b.NumRecords == 0 { // emptied by compaction
		return nil
	}
	marker, err := record.ParseEndTxnMarker(b)
	if err != nil {
		return err
	}
	t.addMarker(p, &b.BatchHeader, marker)
	return nil
}

// addRecords adds a batch that is no marker. writtenMs is negative if the batch is written at the time of the Commit.
func (p *prepared) addRecords(h *record.BatchHeader, writtenMs int64) {
	p.setEpoch(h.ProducerEpoch)
	p.addBatch(batchOf(h))
	if p.txnFirst < 0 && h.IsTransactional() {
		p.txnFirst, p.started, p.txnSinceMs = h.BaseOffset, h.BaseOffset, math.MaxInt64
		if writtenMs >= 0 {
			p.txnSinceMs = writtenMs
		}
	}
}

func (t *Table) addMarker(p *prepared, h *record.BatchHeader, marker record.EndTxnMarker) {
	if p.txnFirst >= 0 {
		t.ended = append(t.ended, endedTxn{txn{p.id, p.txnFirst, h.BaseOffset}, marker.Type == record.Abort})
	}
	p.setEpoch(h.ProducerEpoch)
	p.coordinatorEpoch, p.txnFirst, p.lastTimestamp = marker.CoordinatorEpoch, -1, marker.TimestampMs
	p.markerOffset = h.BaseOffset
}

// AddsProducer reports whether the present append, whose batches have one producer, would add it to the table.
func (t *Table) AddsProducer() bool { return len(t.prepared) > 0 && t.prepared[0].isNew }

// Commit adopts the state that the present append has prepared. nowMs is the time by which the producers expire.
// monotonic reads the clock for the age of transactions, and is only called if one begins.
func (t *Table) Commit(nowMs int64, monotonic func() int64) {
	for i := range t.prepared {
		p := &t.prepared[i]
		g := t.guards[p.id]
		p.seenMs = nowMs
		if p.started >= 0 {
			p.txnSinceMs, p.txnID = monotonic()-elapsed(p.txnSinceMs, nowMs), ""
			if g != nil {
				p.txnID = g.transactionalID
			}
			t.ongoing = insertTxn(t.ongoing, txn{p.id, p.started, -1})
		}
		if p.txnFirst < 0 {
			p.txnID = ""
		}
		// If a marker has raised the epoch, a guard with the new epoch belongs to the next transaction, which waits for
		// this marker.
		if g != nil && p.inTxn && !(p.raised && g.epoch >= p.epoch) {
			delete(t.guards, p.id)
		}
		t.put(&p.entry)
	}
}

// elapsed returns the time between two readings of the wall clock, or 0 if the first is in the future.
func elapsed(sinceMs, nowMs int64) int64 { return max(nowMs-min(sinceMs, nowMs), 0) }
