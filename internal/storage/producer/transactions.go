package producer

import (
	"cmp"
	"slices"
	"time"
)

// txn is a transaction with records in the log. last is the offset of its marker, or -1 while it is undecided.
type txn struct {
	producerID  int64
	first, last int64
}

// endedTxn is a transaction whose marker is in the present append.
type endedTxn struct {
	txn
	aborted bool
}

// Abort is an aborted transaction, as a transaction index lists it (Kafka: AbortedTxn).
type Abort struct {
	ProducerID int64
	First      int64 // offset of its first record
	Last       int64 // offset of its marker
	LastStable int64 // the last stable offset after the abort
}

// Aborts reports whether the present append aborts a transaction.
func (t *Table) Aborts() bool {
	return slices.ContainsFunc(t.ended, func(x endedTxn) bool { return x.aborted })
}

// EndTxns ends the transactions whose markers are in the append that was just committed. It first passes each aborted
// one to index, and stops at its error. So a transaction is not decided before readers can learn of its abort.
func (t *Table) EndTxns(index func(Abort) error) error {
	for _, x := range t.ended {
		if x.aborted {
			if err := index(Abort{x.producerID, x.first, x.last, t.stableAfter(x.txn)}); err != nil {
				return err
			}
		}
		t.ongoing = slices.DeleteFunc(t.ongoing, func(open txn) bool { return open.first == x.first })
		t.unreplicated = insertTxn(t.unreplicated, x.txn)
	}
	return nil
}

// stableAfter returns the last stable offset after a transaction has ended. That is the start of the next undecided
// transaction of another producer, or the offset after the marker.
func (t *Table) stableAfter(ended txn) int64 {
	for _, x := range t.ongoing {
		if x.producerID != ended.producerID {
			return x.first
		}
	}
	return ended.last + 1
}

func insertTxn(list []txn, x txn) []txn {
	i, _ := slices.BinarySearchFunc(list, x, func(a, b txn) int { return cmp.Compare(a.first, b.first) })
	return slices.Insert(list, i, x)
}

// Replicated forgets the decided transactions whose marker is below an offset.
func (t *Table) Replicated(offset int64) {
	if len(t.unreplicated) > 0 {
		t.unreplicated = slices.DeleteFunc(t.unreplicated, func(x txn) bool { return x.last < offset })
	}
}

// FirstUnstable returns the first offset of any transaction that is undecided or whose marker is not replicated. It
// returns -1 if there is none.
func (t *Table) FirstUnstable() int64 {
	first := int64(-1)
	for _, list := range [][]txn{t.ongoing, t.unreplicated} {
		if len(list) > 0 && (first < 0 || list[0].first < first) {
			first = list[0].first
		}
	}
	return first
}

// OpenTxn is a transaction with records in the log but without a marker.
type OpenTxn struct {
	// TransactionalID is empty if this broker has not led the partition since the transaction began.
	TransactionalID string
	ProducerID      int64
	ProducerEpoch   int16
	FirstOffset     int64
	// Age is the time since the transaction began in this log. After a restart it is computed from the producer's
	// timestamps: from the first batch, or from the last one if the state comes from a snapshot.
	Age time.Duration
}

// OldestOpenTxn returns the open transaction with the lowest offset, with its age at a time of the monotonic clock. ok
// is false if no transaction is open.
func (t *Table) OldestOpenTxn(monotonicMs int64) (oldest OpenTxn, ok bool) {
	if len(t.ongoing) == 0 {
		return oldest, false
	}
	return t.describeTxn(t.ongoing[0], monotonicMs), true
}

// OpenTxns returns all open transactions, the oldest first, with their ages at a time of the monotonic clock.
func (t *Table) OpenTxns(monotonicMs int64) (all []OpenTxn) {
	for _, x := range t.ongoing {
		all = append(all, t.describeTxn(x, monotonicMs))
	}
	return all
}

func (t *Table) describeTxn(x txn, monotonicMs int64) OpenTxn {
	e := t.entries[x.producerID]
	return OpenTxn{e.txnID, e.id, e.epoch, x.first, time.Duration(monotonicMs-e.txnSinceMs) * time.Millisecond}
}
