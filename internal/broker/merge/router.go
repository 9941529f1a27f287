package merge

import (
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"maps"
	"math"
	"slices"

	"klamm/internal/coord"
	"klamm/internal/protocol/record"
)

// position is the place of a record in the stand-in. Records are copied in the order of their positions.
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

// The sizes of records before compression: in one batch, unless it has only one, and in all that wait.
const (
	batchBytes   = 512 << 10
	pendingBytes = 4 << 20
)

// A router sorts the records of a stand-in into batches for the restored topic. It does no IO.
type router struct {
	plan       *coord.MergePlan
	place      partitioner // nil if records keep their partitions
	partitions int
	// send appends one batch to each of some partitions, and returns when their ISRs have them.
	send func([]outgoing) error

	positions map[int32]position // of each partition of the restored topic, without the pending records
	pending   map[int32]*pendingBatch
	bytes     int   // of the pending records
	records   int64 // including those that an earlier attempt has copied

	source  int32    // the present partition of the stand-in
	retried []string // the fingerprints in the plan that it has not had yet
}

type pendingBatch struct {
	*record.Builder
	last  position
	bytes int
}

// outgoing is a batch for a partition of the restored topic.
type outgoing struct {
	partition int32
	after     position
	batch     []byte
}

func newRouter(plan *coord.MergePlan, positions map[int32]position, send func([]outgoing) error) *router {
	return &router{plan: plan, place: partitionerNamed(plan.Partitioner), partitions: len(positions), send: send,
		positions: positions, pending: map[int32]*pendingBatch{}}
}

// begin starts the next partition of the stand-in. No records may be pending.
func (r *router) begin(source int32) {
	r.source, r.retried = source, slices.Clone(r.plan.Retried[source])
}

// add routes committed batches, without their records before the log start offset.
func (r *router) add(batches []byte, start int64) error {
	for len(batches) > 0 {
		b, rest, err := record.NextBatch(batches)
		if err != nil {
			return err
		}
		batches = rest
		if b.LastOffset() > math.MaxInt32 {
			return fmt.Errorf("partition %d of the auto-created topic has more than %d records", r.source, math.MaxInt32)
		}
		if r.isRepeated(&b) {
			continue
		}
		err = b.ForEach(0, func(rec *record.Record) error {
			if rec.Offset < start {
				return nil
			}
			return r.route(rec, b.Codec())
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// isRepeated reports whether the restored topic gets a batch in another way.
//
// A deletion fails the requests that wait for followers, although their batches are in the leader's log. Producers
// send them again, to the next topic of the name, whose log cannot recognize them. So the stand-in can begin with
// batches that the restored topic has already, and end with some that their producers are about to send to it.
func (r *router) isRepeated(b *record.Batch) bool {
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
	records, err := record.Decompress(nil, b.Raw[record.HeaderSize:], b.Codec(), 0)
	if err != nil {
		records = b.Raw[record.HeaderSize:]
	}
	h.Write(records)
	return base64.RawURLEncoding.EncodeToString(h.Sum(nil)[:16])
}

func (r *router) route(rec *record.Record, codec record.Codec) error {
	r.records++
	to := r.source % int32(r.partitions)
	if rec.Key != nil && r.place != nil {
		to = int32(r.place(rec.Key, r.partitions))
	}
	at := position{int16(r.source), int32(rec.Offset)}
	if !at.isAfter(r.positions[to]) {
		return nil
	}
	headers, err := rec.Headers()
	if err != nil {
		return err
	}
	if r.bytes+rec.Size > pendingBytes || r.pending[to] != nil && r.pending[to].bytes+rec.Size > batchBytes {
		if err := r.flush(); err != nil {
			return err
		}
	}
	b := r.pending[to]
	if b == nil {
		b = &pendingBatch{Builder: record.NewBuilder(record.BuilderOptions{Compression: record.Compression{Codec: codec},
			Idempotent: true, ProducerID: r.plan.ProducerID, ProducerEpoch: at.Partition})}
		r.pending[to] = b
	}
	b.Append(rec.Timestamp, rec.Key, rec.Value, headers...)
	b.last = at
	b.bytes += rec.Size
	r.bytes += rec.Size
	return nil
}

// flush sends the pending records. After an error the router must not be used.
func (r *router) flush() error {
	var all []outgoing
	for _, n := range slices.Sorted(maps.Keys(r.pending)) {
		b := r.pending[n]
		b.SetLastSequence(b.last.Offset)
		batch, err := b.Build()
		if err != nil {
			return err
		}
		all = append(all, outgoing{n, r.positions[n], batch})
		r.positions[n] = b.last
	}
	clear(r.pending)
	r.bytes = 0
	if len(all) == 0 {
		return nil
	}
	return r.send(all)
}
