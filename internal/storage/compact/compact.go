// Package compact decides which records of a compacted log stay (Kafka: Cleaner). It has no IO and no clock.
//
// A round of compaction reads the log twice. It first adds the batches that no round has seen to a Dirty, which learns
// the last offset of each key. It then passes all batches from the start of the log to Round.Filter, and writes the
// results in their place.
package compact

import (
	"fmt"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/producer"
)

// Config describes a round.
type Config struct {
	// Dirty has the keys that replace earlier records. The records from its end on stay.
	Dirty *Dirty
	// Aborts are the aborted transactions of the log. The round takes the slice over.
	Aborts []producer.Abort
	// Upper is the offset after the last batch that may be compacted. That batch stays, if necessary without records,
	// so that no offset is lost.
	Upper int64
	// NowMs is the time with which delete horizons are compared.
	NowMs int64
	// RemovesTombstones is set if tombstones and transaction markers may go after their delete horizon.
	RemovesTombstones bool
}

// Round is the second pass of one compaction.
type Round struct {
	cfg  Config
	txns *Txns
}

// NewRound returns a round that is at the start of the log.
func NewRound(c Config) *Round { return &Round{cfg: c, txns: NewTxns(c.Aborts)} }

// Result is what becomes of a batch.
type Result struct {
	// Batch is what stays: the batch's own bytes, a smaller batch, one without records, or nil.
	Batch []byte
	// Abort is the entry for the transaction index, if the batch is a marker that still needs one.
	Abort *producer.Abort
	// RemovedTombstone is set if a tombstone or a transaction marker has gone after its delete horizon.
	RemovedTombstone bool
	// HeldTombstones is the number of those that only stay because Config.RemovesTombstones is not set.
	HeldTombstones int64
	// Skipped is the reason if the batch stays because it is too large to be compacted.
	Skipped error
}

// Filter decides about the next batch of the log. producers are the log's present ones, whose latest batches stay.
//
// horizonMs is the delete horizon for a batch that keeps a tombstone, or the marker of a transaction without records,
// and has none yet. With record.NoDeleteHorizon, their time does not begin to run.
func (r *Round) Filter(b record.Batch, producers map[int64]producer.Latest, horizonMs int64) (Result, error) {
	unneeded, abort, err := r.txns.observe(b)
	if err != nil {
		return Result{}, err
	}
	res := Result{Abort: abort}
	discard := unneeded
	if b.IsControl() {
		discard = unneeded && r.letsGo(&b, &res)
	}
	var kept record.Subset
	awaitsRemoval := b.IsControl() && unneeded
	if !discard {
		kept, err = b.Select(r.cfg.Dirty.batchMax, func(rec *record.Record) bool {
			if b.IsControl() {
				return true
			}
			keeps := r.keeps(&b, rec, &res)
			awaitsRemoval = awaitsRemoval || keeps && rec.Value == nil
			return keeps
		})
	}
	if !awaitsRemoval || b.Attributes.HasDeleteHorizon() {
		horizonMs = record.NoDeleteHorizon
	}
	switch {
	case isTooLarge(err):
		r.cfg.RemovesTombstones = false // the batch may have the records that they delete, which would return
		res.Batch, res.Skipped = b.Raw, fmt.Errorf("the batch at offset %d: %w", b.BaseOffset, err)
		return res, nil
	case err != nil:
		return Result{}, err
	case kept.Len() == 0:
		if r.mustStay(&b, producers) {
			res.Batch = b.Emptied()
		}
	case kept.Len() == int(b.NumRecords) && horizonMs == record.NoDeleteHorizon:
		res.Batch = b.Raw
	default:
		res.Batch, err = kept.Build(horizonMs)
	}
	return res, err
}

// isTooLarge reports whether a batch needs too much memory for decompression. Compacted topics refuse such batches. A
// batch that was written before the topic was compacted, or by a broker with more memory, stays unchanged.
func isTooLarge(err error) bool { return err != nil && record.Code(err) == cluster.MessageTooLarge }

// keeps reports whether to keep a record (Kafka: Cleaner.shouldRetainRecord).
func (r *Round) keeps(b *record.Batch, rec *record.Record, res *Result) bool {
	if rec.Offset >= r.cfg.Dirty.end {
		return true
	}
	if rec.Key == nil || r.cfg.Dirty.replaces(rec) {
		return false
	}
	return rec.Value != nil || !r.letsGo(b, res)
}

// letsGo decides whether a tombstone or a marker in a batch goes, and notes that in res.
//
// A batch can have its delete horizon from the leader, while this log still has the records that it deletes. They must
// be gone before this round began. Otherwise a new replica could copy them during the round, and then miss the batch.
func (r *Round) letsGo(b *record.Batch, res *Result) bool {
	if !b.Attributes.HasDeleteHorizon() || b.BaseTimestamp > r.cfg.NowMs || b.NextOffset() > r.cfg.Dirty.from {
		return false
	}
	if !r.cfg.RemovesTombstones {
		res.HeldTombstones++
		return false
	}
	res.RemovedTombstone = true
	return true
}

// mustStay reports whether a batch is needed without records: for the log's offsets, or for its producer's state.
func (r *Round) mustStay(b *record.Batch, producers map[int64]producer.Latest) bool {
	if b.NextOffset() == r.cfg.Upper {
		return true
	}
	latest, ok := producers[b.ProducerID]
	if !b.HasProducerID() || !ok {
		return false
	}
	if latest.Offset >= r.cfg.Upper && !b.IsControl() {
		// The batch with the state may still be truncated, and then the previous batch of the producer has the state.
		// If the dirty part has no batch of this producer, any of its older batches may be that one.
		return b.LastOffset() >= r.cfg.Dirty.producers[b.ProducerID]
	}
	if latest.Offset >= 0 {
		return latest.Offset == b.LastOffset()
	}
	return b.IsControl() && latest.Epoch == b.ProducerEpoch
}
