package compact

import (
	"crypto/md5"
	"errors"

	"klamm/internal/protocol/record"
	"klamm/internal/storage/producer"
)

// keyHash represents a key in the offset map. (Kafka's SkimpyOffsetMap uses MD5, too.)
type keyHash [md5.Size]byte

// keyBytes is the memory of an entry in the offset map, including its share of the map's free slots.
const keyBytes = 48

// ErrFull reports that the keys of a batch may not fit into the memory of a Dirty. The round ends before that batch.
var ErrFull = errors.New("offset map is full")

// Dirty describes the part of a log that was not compacted before.
type Dirty struct {
	from      int64             // earlier rounds have compacted the log up to this offset
	end       int64             // offset after the last batch included
	latest    map[keyHash]int64 // last offset of each key
	maxKeys   int               // only the first batch may exceed it
	batchMax  int               // decompressed bytes of a batch that is compacted
	producers map[int64]int64   // last data offset of each producer
	txns      *Txns
}

// NewDirty returns an empty part that begins at an offset, and may use that much memory for keys. aborts are the
// aborted transactions that end at or after the offset. It takes the slice over. The round skips batches that
// decompress to more than batchMax bytes.
func NewDirty(from int64, aborts []producer.Abort, memoryBytes int64, batchMax int) *Dirty {
	return &Dirty{from: from, end: from, latest: map[keyHash]int64{}, maxKeys: int(max(memoryBytes/keyBytes, 1)),
		batchMax: batchMax, producers: map[int64]int64{}, txns: NewTxns(aborts)}
}

// Add includes the next batch of the log, unless that ends before the part begins. After an error, which may be
// ErrFull, no further batch may be added.
func (d *Dirty) Add(b record.Batch) error {
	if b.NextOffset() <= d.from {
		return nil
	}
	aborted, err := d.txns.Observe(b)
	if err != nil {
		return err
	}
	if b.HasProducerID() && !b.IsControl() {
		d.producers[b.ProducerID] = b.LastOffset()
	}
	if b.IsControl() || aborted {
		d.end = b.NextOffset()
		return nil
	}
	if len(d.latest)+int(b.NumRecords) > d.maxKeys && len(d.latest) > 0 {
		return ErrFull
	}
	err = b.ForEach(d.batchMax, func(r *record.Record) error {
		if r.Key != nil && r.Offset >= d.from {
			d.latest[md5.Sum(r.Key)] = r.Offset
		}
		return nil
	})
	d.end = b.NextOffset()
	if isTooLarge(err) {
		return nil
	}
	return err
}

// ExtendTo includes the offsets up to end, which have no batches.
func (d *Dirty) ExtendTo(end int64) { d.end = end }

// End returns the offset after the part. The round compacts the log up to there.
func (d *Dirty) End() int64 { return d.end }

// replaces reports whether the part has a later record with the same key.
func (d *Dirty) replaces(r *record.Record) bool {
	latest, ok := d.latest[md5.Sum(r.Key)]
	return ok && r.Offset < latest
}
