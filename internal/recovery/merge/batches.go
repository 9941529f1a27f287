package merge

import (
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"math"
	"slices"

	"klamm/internal/coord"
	"klamm/internal/protocol/record"
)

// position is the place of a record in the stand-in. A partition gets records in the order of their positions.
//
// An appended batch has the position of its last record as its producer epoch and its last sequence number. So the
// producer state of each replica tells how far the copy has come. It changes together with the records, also in a crash
// or a truncation, and is valid for any replica of the stand-in.
type position struct {
	Partition int16
	Offset    int32
}

// nowhere is before all records.
var nowhere = position{-1, -1}

func (p position) isAfter(q position) bool {
	return cmp.Or(cmp.Compare(p.Partition, q.Partition), cmp.Compare(p.Offset, q.Offset)) > 0
}

// batchBytes limits the records of a batch that is rebuilt, before compression, unless it has only one.
const batchBytes = 512 << 10

// A batcher turns the batches of a stand-in into those for one partition of the restored topic. It does no IO.
type batcher struct {
	plan *coord.MergePlan
	// send appends batches if the partition is at a position, and returns when its ISR has them.
	send func(after position, batches []byte) error

	sent, at  position        // of the partition, and of the last record that was added
	ready     []byte          // complete batches that wait for flush
	open      *record.Builder // the batch after them; may be nil
	openBytes int
	records   int64 // including those that an earlier attempt has copied

	source  int32    // the present partition of the stand-in
	retried []string // the fingerprints in the plan that it has not had yet
}

// begin starts the next partition of the stand-in.
func (r *batcher) begin(source int32) {
	r.source, r.retried = source, slices.Clone(r.plan.Retried[source])
}

func (r *batcher) positionOf(offset int64) position { return position{int16(r.source), int32(offset)} }

// add sends committed batches, without their records before the log start offset. After an error the batcher must not
// be used.
func (r *batcher) add(batches []byte, start int64) error {
	for len(batches) > 0 {
		b, rest, err := record.NextBatch(batches)
		if err != nil {
			return err
		}
		batches = rest
		if b.LastOffset() > math.MaxInt32 {
			return fmt.Errorf("partition %d of the newer topic has more than %d records", r.source, math.MaxInt32)
		}
		if r.isRepeated(&b) {
			continue
		}
		if err := r.addBatch(b, start); err != nil {
			return err
		}
	}
	if err := r.closeBatch(); err != nil {
		return err
	}
	return r.flush()
}

func (r *batcher) addBatch(b record.Batch, start int64) error {
	first, last := r.positionOf(b.BaseOffset), r.positionOf(b.LastOffset())
	switch {
	case b.BaseOffset >= start && !last.isAfter(r.at):
		r.records += int64(b.NumRecords)
		return nil
	case b.BaseOffset >= start && first.isAfter(r.at) && b.CanMove():
		if err := r.closeBatch(); err != nil {
			return err
		}
		r.ready = record.AppendMoved(r.ready, b, r.plan.ProducerID, first.Partition, first.Offset)
		r.at, r.records = last, r.records+int64(b.NumRecords)
		return nil
	}
	return b.ForEach(0, func(rec *record.Record) error {
		if rec.Offset < start {
			return nil
		}
		return r.addRecord(rec, b.Codec())
	})
}

// isRepeated reports whether the restored topic gets a batch in another way.
//
// A deletion fails the requests that wait for followers, although their batches are in the leader's log. Producers
// send them again, to the next topic of the name, whose log cannot recognize them. So the stand-in can begin with
// batches that the restored topic has already, and end with some that their producers are about to send to it.
func (r *batcher) isRepeated(b *record.Batch) bool {
	if !isRetriable(b) {
		return false
	}
	if from, known := r.plan.Unacked[r.source]; known && b.BaseOffset >= from {
		return true
	}
	if len(r.retried) == 0 {
		return false
	}
	at := slices.Index(r.retried, fingerprint(b))
	if at >= 0 {
		r.retried = slices.Delete(r.retried, at, at+1)
	}
	return at >= 0
}

// isRetriable reports whether a batch is from an idempotent producer, which always waits for the ISR. Other batches may
// have been acknowledged with acks=1. Those of a transaction count only if it commits.
func isRetriable(b *record.Batch) bool { return b.HasProducerID() && !b.IsTransactional() }

// fingerprint identifies a batch in any log. It leaves out what a producer may change for a retry, which are its epoch
// and sequence numbers, and what the settings of a topic may change: the codec and the last timestamp.
func fingerprint(b *record.Batch) string {
	h := sha256.New()
	fmt.Fprintln(h, b.ProducerID, b.BaseTimestamp, b.NumRecords)
	if b.CopyRecords(h) != nil {
		h.Write(b.Raw[record.HeaderSize:])
	}
	return base64.RawURLEncoding.EncodeToString(h.Sum(nil)[:16])
}

func (r *batcher) addRecord(rec *record.Record, codec record.Codec) error {
	r.records++
	at := r.positionOf(rec.Offset)
	if !at.isAfter(r.at) {
		return nil
	}
	headers, err := rec.Headers()
	if err != nil {
		return err
	}
	if r.openBytes+rec.Size > batchBytes {
		if err := r.closeBatch(); err != nil {
			return err
		}
	}
	if r.open == nil {
		r.open = record.NewBuilder(record.BuilderOptions{Compression: record.Compression{Codec: codec},
			Idempotent: true, ProducerID: r.plan.ProducerID, ProducerEpoch: at.Partition})
	}
	r.open.Append(rec.Timestamp, rec.Key, rec.Value, headers...)
	r.at, r.openBytes = at, r.openBytes+rec.Size
	return nil
}

func (r *batcher) closeBatch() error {
	if r.open == nil {
		return nil
	}
	r.open.SetLastSequence(r.at.Offset)
	batch, err := r.open.Build()
	if err != nil {
		return err
	}
	r.ready, r.open, r.openBytes = append(r.ready, batch...), nil, 0
	if len(r.ready) >= readBytes {
		return r.flush()
	}
	return nil
}

// flush sends the complete batches. No batch may be open.
func (r *batcher) flush() error {
	if len(r.ready) == 0 {
		return nil
	}
	err := r.send(r.sent, r.ready)
	r.sent, r.ready = r.at, r.ready[:0]
	return err
}
