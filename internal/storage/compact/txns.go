package compact

import (
	"cmp"
	"slices"

	"klamm/internal/protocol/record"
	"klamm/internal/storage/producer"
)

// Txns follows the transactions through the batches of a log. Batches of aborted transactions are not needed, and nor
// is a marker when no record of its transaction is left (Kafka: CleanedTransactionMetadata).
type Txns struct {
	pending   []producer.Abort        // not begun yet, by first offset
	aborted   map[int64]*begunAborted // by producer
	committed map[int64]bool          // producers with records of a committed transaction since their last marker
}

// begunAborted is an aborted transaction whose first offset was passed, but not its marker.
type begunAborted struct {
	producer.Abort
	seen bool // the log still has a batch of it
}

// NewTxns takes the aborted transactions that end at or after the first batch to be observed. It takes the slice over.
func NewTxns(aborts []producer.Abort) *Txns {
	slices.SortStableFunc(aborts, func(a, b producer.Abort) int { return cmp.Compare(a.First, b.First) })
	return &Txns{pending: aborts, aborted: map[int64]*begunAborted{}, committed: map[int64]bool{}}
}

// Observe notes the next batch of the log. It reports whether that belongs to an aborted transaction, or for a marker,
// whether no record of its transaction is left.
func (t *Txns) Observe(b record.Batch) (unneeded bool, err error) {
	unneeded, _, err = t.observe(b)
	return unneeded, err
}

// observe also returns the entry that a marker still needs in the transaction index, if any.
func (t *Txns) observe(b record.Batch) (unneeded bool, abort *producer.Abort, err error) {
	for len(t.pending) > 0 && t.pending[0].First <= b.LastOffset() {
		t.aborted[t.pending[0].ProducerID] = &begunAborted{Abort: t.pending[0]}
		t.pending = t.pending[1:]
	}
	if b.IsControl() {
		return t.observeMarker(b)
	}
	if !b.IsTransactional() {
		return false, nil, nil
	}
	if a, ok := t.aborted[b.ProducerID]; ok {
		a.seen = true
		return true, nil, nil
	}
	t.committed[b.ProducerID] = true
	return false, nil, nil
}

func (t *Txns) observeMarker(b record.Batch) (unneeded bool, abort *producer.Abort, err error) {
	if b.NumRecords == 0 { // emptied before, and only kept for the producer's state
		return true, nil, nil
	}
	m, err := record.ParseEndTxnMarker(b)
	if err != nil {
		return false, nil, err
	}
	if m.Type == record.Commit {
		had := t.committed[b.ProducerID]
		delete(t.committed, b.ProducerID)
		return !had, nil, nil
	}
	a, ok := t.aborted[b.ProducerID]
	if !ok || a.Last > b.LastOffset() {
		return true, nil, nil
	}
	delete(t.aborted, b.ProducerID)
	if !a.seen {
		return true, nil, nil
	}
	// This round removes the batches, but readers of the old segment may still hold some of them. So keep the entry once
	// more.
	return false, &a.Abort, nil
}
