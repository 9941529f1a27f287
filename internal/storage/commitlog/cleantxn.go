package commitlog

import (
	"cmp"
	"slices"

	"klamm/internal/protocol/record"
	"klamm/internal/storage/producer"
)

// cleanTxns tracks transactions during compaction. Batches of aborted transactions are dropped, and a marker is dropped
// when no record of its transaction is left (Kafka: CleanedTransactionMetadata).
type cleanTxns struct {
	pending   []producer.Abort       // not begun yet, by first offset
	aborted   map[int64]*abortedOpen // begun, by producer
	committed map[int64]bool         // producers with records of a committed transaction since their last marker
	out       *txnIndex              // of the compacted segment; nil while the offset map is built
}

type abortedOpen struct {
	producer.Abort
	seen bool // the log still has a batch of it
}

// init sets the aborted transactions that end at or after the first observed batch.
func (t *cleanTxns) init(aborted []producer.Abort) {
	t.aborted, t.committed, t.pending = map[int64]*abortedOpen{}, map[int64]bool{}, aborted
	slices.SortStableFunc(t.pending, func(a, b producer.Abort) int { return cmp.Compare(a.First, b.First) })
}

// observe records a batch and reports whether it can be discarded. A marker can only be discarded after its delete
// horizon.
func (t *cleanTxns) observe(b record.Batch) (discard bool, err error) {
	for len(t.pending) > 0 && t.pending[0].First <= b.LastOffset() {
		t.aborted[t.pending[0].ProducerID] = &abortedOpen{Abort: t.pending[0]}
		t.pending = t.pending[1:]
	}
	if b.IsControl() {
		return t.observeMarker(b)
	}
	if !b.IsTransactional() {
		return false, nil
	}
	if a, ok := t.aborted[b.ProducerID]; ok {
		a.seen = true
		return true, nil
	}
	t.committed[b.ProducerID] = true
	return false, nil
}

func (t *cleanTxns) observeMarker(b record.Batch) (discard bool, err error) {
	if b.NumRecords == 0 { // emptied before, and only kept for the producer's state
		return true, nil
	}
	m, err := record.ParseEndTxnMarker(b)
	if err != nil {
		return false, err
	}
	if m.Type == record.Commit {
		had := t.committed[b.ProducerID]
		delete(t.committed, b.ProducerID)
		return !had, nil
	}
	a, ok := t.aborted[b.ProducerID]
	if !ok || a.Last > b.LastOffset() {
		return true, nil
	}
	delete(t.aborted, b.ProducerID)
	if !a.seen {
		return true, nil
	}
	if t.out != nil {
		// This round removes the batches, but readers of the old segment may still hold some of them. So keep the entry
		// once more.
		return false, t.out.append(a.Abort)
	}
	return false, nil
}
