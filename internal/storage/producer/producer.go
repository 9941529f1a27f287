// Package producer keeps what one log knows about its idempotent and transactional producers: their last batches, which
// show duplicates and gaps, and their open transactions. It has no IO and no clock. Times are in milliseconds.
//
// A Table changes in two steps, so that a refused or failed write leaves no trace. For each append, the log calls
//
//  1. Begin,
//  2. Check for each batch with a producer id, or Accept if a leader has checked it before,
//  3. Commit and EndTxns, after it has written the batches.
package producer

import (
	"math"
	"slices"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
)

// duplicateWindow is the number of a producer's last batches that are kept to detect duplicates.
const duplicateWindow = 5

// Batch describes one of a producer's last batches.
type Batch struct {
	lastSequence int32
	offsetDelta  int32 // last offset - first offset
	LastOffset   int64
	Timestamp    int64               // the largest one
	leaderEpoch  cluster.LeaderEpoch // NoLeaderEpoch if the batch was deleted before the log was loaded
}

func batchOf(h *record.BatchHeader) Batch {
	epoch := cluster.LeaderEpoch(h.PartitionLeaderEpoch)
	return Batch{h.LastSequence(), h.LastOffsetDelta, h.LastOffset(), h.MaxTimestamp, epoch}
}

// FirstOffset returns the base offset of the batch.
func (b Batch) FirstOffset() int64 { return b.LastOffset - int64(b.offsetDelta) }

// firstSequence returns the sequence number of the first record. Sequence numbers continue at 0 after 2^31-1 (Kafka:
// DefaultRecordBatch.decrementSequence).
func (b Batch) firstSequence() int32 {
	if b.lastSequence < b.offsetDelta {
		return math.MaxInt32 - (b.offsetDelta - b.lastSequence) + 1
	}
	return b.lastSequence - b.offsetDelta
}

// entry is the state of one producer id in one log (Kafka: ProducerStateEntry).
type entry struct {
	id               int64
	epoch            int16  // -1: unknown
	n                int16  // number of batches in use
	coordinatorEpoch int32  // of the last transaction marker; -1 if there was none
	lastTimestamp    int64  // producer's timestamp of its last batch
	seenMs           int64  // when that batch was written or read here; 0 if the entry comes from a snapshot without a time
	txnFirst         int64  // first offset of the open transaction; -1 if there is none
	txnSinceMs       int64  // when that transaction began, by the monotonic clock; by the wall clock until Commit
	txnID            string // transactional id of that transaction, if it began with a Guard of this table
	batches          [duplicateWindow]Batch
	stamp            cluster.MarkerStamp // of the last marker that had one; it is in no file
	markerOffset     int64               // of the last marker, or 0 if it is unknown; it is in no file
}

func newEntry(id int64) entry {
	return entry{id: id, epoch: record.NoProducerEpoch, coordinatorEpoch: -1, lastTimestamp: record.NoTimestamp,
		txnFirst: -1}
}

func (e *entry) lastSequence() int32 {
	if e.n == 0 {
		return record.NoSequence
	}
	return e.batches[e.n-1].lastSequence
}

// setEpoch sets the epoch. It removes the batches of another epoch.
func (e *entry) setEpoch(epoch int16) {
	if e.epoch != epoch {
		e.epoch, e.n = epoch, 0
	}
}

func (e *entry) addBatch(b Batch) {
	if e.n == duplicateWindow {
		copy(e.batches[:], e.batches[1:])
		e.n--
	}
	e.batches[e.n] = b
	e.n++
	e.lastTimestamp = b.Timestamp
}

// duplicateOf returns the last batch with the same sequence numbers, if there is one. After a restore a producer may
// use its numbers again, so the batch that is due next is always new.
func (e *entry) duplicateOf(h *record.BatchHeader) (Batch, bool) {
	if h.ProducerEpoch != e.epoch || h.BaseSequence == e.lastSequence()+1 {
		return Batch{}, false
	}
	for _, b := range slices.Backward(e.batches[:e.n]) {
		if b.firstSequence() == h.BaseSequence && b.lastSequence == h.LastSequence() {
			return b, true
		}
	}
	return Batch{}, false
}

// State describes an active producer of a log (DescribeProducers).
type State struct {
	ProducerID            int64
	ProducerEpoch         int16
	LastSequence          int32
	LastTimestamp         int64
	CoordinatorEpoch      int32 // -1 if there was none
	CurrentTxnStartOffset int64 // -1 if there is none
}

func (e *entry) describe() State {
	return State{
		ProducerID: e.id, ProducerEpoch: e.epoch, LastSequence: e.lastSequence(), LastTimestamp: e.lastTimestamp,
		CoordinatorEpoch: e.coordinatorEpoch, CurrentTxnStartOffset: e.txnFirst,
	}
}
