package commitlog

import (
	"crypto/md5"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/config"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/logfile"
	"klamm/internal/storage/producer"
)

// keyHash represents a key in the offset map. (Kafka's SkimpyOffsetMap uses MD5, too.)
type keyHash [md5.Size]byte

// keyBytes is the memory of an entry in the offset map, including its share of the map's free slots.
const keyBytes = 48

// dirtyPart describes the records that were not compacted before.
type dirtyPart struct {
	latest    map[keyHash]int64 // last offset of each key
	producers map[int64]int64   // last data offset of each producer
	end       int64             // offset after the last batch included
}

// readDirty reads the dirty part of a log until the keys have used up the memory limit.
func (job cleanJob) readDirty(list []*segment, dedupeBytes int64, pace func(int) error) (dirtyPart, error) {
	d := dirtyPart{latest: map[keyHash]int64{}, producers: map[int64]int64{}, end: job.dirty}
	room := int(max(dedupeBytes/keyBytes, 1))
	var txns cleanTxns
	txns.init(abortedFrom(job.log, list, job.dirty))
	full := errors.New("offset map is full")
	for i := max(floorSegment(list, job.dirty), 0); i < len(list) && list[i].base < job.upper; i++ {
		s := list[i]
		err := s.scan(func(b record.Batch) error {
			if err := pace(len(b.Raw)); err != nil {
				return err
			}
			if b.NextOffset() <= job.dirty {
				return nil
			}
			discard, err := txns.observe(b)
			if err != nil {
				return err
			}
			if b.HasProducerID() && !b.IsControl() {
				d.producers[b.ProducerID] = b.LastOffset()
			}
			if b.IsControl() || discard {
				d.end = b.NextOffset()
				return nil
			}
			if len(d.latest)+int(b.NumRecords) > room && len(d.latest) > 0 {
				return full
			}
			err = b.ForEach(record.DefaultMaxDecompressed, func(r *record.Record) error {
				if r.Key != nil && r.Offset >= job.dirty {
					d.latest[md5.Sum(r.Key)] = r.Offset
				}
				return nil
			})
			d.end = b.NextOffset()
			if tooLargeToClean(err) {
				return nil
			}
			return err
		})
		if errors.Is(err, full) {
			return d, nil
		}
		if err != nil {
			return d, err
		}
		d.end = list[i+1].base
	}
	return d, nil
}

// abortedFrom lists the aborted transactions that end at or after an offset. The index of a transaction's marker lists
// it, which may belong to a later segment than its records.
func abortedFrom(l *Log, list []*segment, offset int64) (out []producer.Abort) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range list {
		for _, e := range s.aborted.entries {
			if e.Last >= offset {
				out = append(out, e)
			}
		}
	}
	return out
}

// scan reads all batches of a segment that does not grow any more.
func (s *segment) scan(fn func(record.Batch) error) error {
	if s.size.Load() == 0 {
		return nil
	}
	if err := s.acquire(); err != nil {
		return errCleanAborted
	}
	defer s.release()
	f, err := s.file(logfile.LogSuffix, false)
	if err != nil {
		return err
	}
	_, err = scanBatches(f, 0, s.size.Load(), true, func(_ int64, b record.Batch) error { return fn(b) })
	return err
}

// compaction rewrites segments without the records that a later one with the same key replaces (Kafka: Cleaner).
type compaction struct {
	log   *Log
	cfg   *config.LogConfig
	dirty dirtyPart // records from its end on are kept
	upper int64     // upper limit of this round. The batch that ends there is kept, if necessary without records, so that no offset is lost
	nowMs int64
	txns  cleanTxns
	last  map[int64]producer.Latest
	pace  func(bytes int) error
	// cleanBelow is the offset up to which earlier rounds have compacted the log.
	cleanBelow int64
	// removesTombstones is the verdict. heldTombstones counts the tombstones and markers that stay because of it.
	removesTombstones bool
	heldTombstones    int64
	// skipped is the error of the last batch that was too large to be compacted.
	skipped error
}

// rewrite compacts a group of segments into one and replaces them.
func (c *compaction) rewrite(group []*segment, truncations int64) error {
	c.last = lastOfProducers(c.log)
	out := newOutput(group[0])
	c.txns.out = &out.aborted
	return rewrite{group: group, out: out, filter: c.filter, pace: c.pace, truncations: truncations, leavesGaps: true}.run()
}

func lastOfProducers(l *Log) map[int64]producer.Latest {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.producers.Latest()
}

// tooLargeToClean reports whether a batch needs too much memory for decompression. Compacted topics refuse such
// batches. A batch that was written before the topic was compacted stays unchanged.
func tooLargeToClean(err error) bool {
	return err != nil && record.Code(err) == cluster.MessageTooLarge
}

// filter returns the remains of a batch: all of it, a smaller batch, one without records, or nothing.
func (c *compaction) filter(b record.Batch) ([]byte, error) {
	discardable, err := c.txns.observe(b)
	if err != nil {
		return nil, err
	}
	discard := discardable
	if b.IsControl() {
		// Discard a marker if the records of its transaction are gone and its delete horizon has passed.
		discard = discardable && c.letsGo(&b)
	}
	var kept batchRewrite
	tombstones := false
	if !discard {
		err := b.ForEach(record.DefaultMaxDecompressed, func(r *record.Record) error {
			if b.IsControl() || c.keeps(&b, r) {
				tombstones = tombstones || r.Value == nil && !b.IsControl()
				return kept.add(r)
			}
			return nil
		})
		if tooLargeToClean(err) {
			c.skipped = fmt.Errorf("the batch at offset %d: %w", b.BaseOffset, err)
			return b.Raw, nil
		}
		if err != nil {
			return nil, err
		}
	}
	// Nobody can read the tombstones of a staged log yet, so their time does not run.
	needsHorizon := (tombstones || b.IsControl() && discardable) && !b.Attributes.HasDeleteHorizon() && !c.log.staged
	switch {
	case len(kept.records) == 0 && c.mustStay(&b):
		return emptied(b), nil
	case len(kept.records) == 0:
		return nil, nil
	case len(kept.records) == int(b.NumRecords) && !needsHorizon:
		return b.Raw, nil
	}
	horizon := int64(-1)
	if needsHorizon {
		horizon = c.log.m.age.Stamp() + c.cfg.DeleteRetention.Milliseconds() // nowMs may be far behind
	}
	return kept.build(b, horizon)
}

// letsGo decides whether a tombstone or a marker in a batch goes.
//
// A batch can have its delete horizon from the leader, while this log still has the records that it deletes. They must
// be gone before this round began. Otherwise a new replica could copy them during the round, and then miss the batch.
func (c *compaction) letsGo(b *record.Batch) bool {
	if !b.Attributes.HasDeleteHorizon() || b.BaseTimestamp > c.nowMs || b.NextOffset() > c.cleanBelow {
		return false
	}
	if !c.removesTombstones {
		c.heldTombstones++
		return false
	}
	c.log.tombstones.noteRemoval(b.NextOffset())
	return true
}

func (c *compaction) mustStay(b *record.Batch) bool {
	if b.NextOffset() == c.upper {
		return true
	}
	last, ok := c.last[b.ProducerID]
	if !b.HasProducerID() || !ok {
		return false
	}
	if last.Offset >= c.upper && !b.IsControl() {
		// The batch with the state may still be truncated, and then the previous batch of the producer has the state.
		// If the dirty part has no batch of this producer, any of its older batches may be that one.
		return b.LastOffset() >= c.dirty.producers[b.ProducerID]
	}
	if last.Offset >= 0 {
		return last.Offset == b.LastOffset()
	}
	return b.IsControl() && last.Epoch == b.ProducerEpoch
}

// keeps reports whether to keep a record (Kafka: Cleaner.shouldRetainRecord).
func (c *compaction) keeps(b *record.Batch, r *record.Record) bool {
	if r.Offset >= c.dirty.end {
		return true
	}
	if r.Key == nil {
		return false
	}
	if latest, ok := c.dirty.latest[md5.Sum(r.Key)]; ok && r.Offset < latest {
		return false
	}
	return r.Value != nil || !c.letsGo(b)
}

// batchRewrite collects the records of a batch that are kept. It copies them, because the memory for decompression is
// reused.
type batchRewrite struct{ records []keptRecord }

type keptRecord struct {
	offset, timestamp int64
	key, value        []byte
	headers           []record.Header
}

func (w *batchRewrite) add(r *record.Record) error {
	headers, err := r.Headers()
	if err != nil {
		return err
	}
	k := keptRecord{offset: r.Offset, timestamp: r.Timestamp, key: cloneBytes(r.Key), value: cloneBytes(r.Value)}
	for _, h := range headers {
		k.headers = append(k.headers, record.Header{Key: h.Key, Value: cloneBytes(h.Value)})
	}
	w.records = append(w.records, k)
	return nil
}

// cloneBytes returns a copy of b, or nil if b is nil.
func cloneBytes(b []byte) []byte {
	if b == nil {
		return nil
	}
	return append([]byte{}, b...)
}

// Positions of the fields in a batch's header that a rewrite changes.
const (
	offLength        = 8
	offCRC           = 17
	offAttributes    = 21
	offBaseTimestamp = 27
	offMaxTimestamp  = 35
	offNumRecords    = 57
	flagHorizon      = 0x40
	codecMask        = 0x07
)

// build returns a batch with the kept records. The base offset, last offset, producer and sequence do not change,
// because they are the producer's state. A horizon >= 0 replaces the base timestamp (KIP-534).
func (w *batchRewrite) build(b record.Batch, horizon int64) ([]byte, error) {
	attributes := binary.BigEndian.Uint16(b.Raw[offAttributes:])
	base := b.BaseTimestamp
	if horizon >= 0 {
		base, attributes = horizon, attributes|flagHorizon
	}
	var body, one []byte
	largest := record.NoTimestamp
	for _, r := range w.records {
		largest = max(largest, r.timestamp)
		one = append(one[:0], 0)
		one = binary.AppendVarint(one, r.timestamp-base)
		one = binary.AppendVarint(one, r.offset-b.BaseOffset)
		one = appendNullable(one, r.key)
		one = appendNullable(one, r.value)
		one = binary.AppendVarint(one, int64(len(r.headers)))
		for _, h := range r.headers {
			one = binary.AppendVarint(one, int64(len(h.Key)))
			one = append(one, h.Key...)
			one = appendNullable(one, h.Value)
		}
		body = binary.AppendVarint(body, int64(len(one)))
		body = append(body, one...)
	}
	if b.TimestampType() == record.LogAppendTime {
		largest = b.MaxTimestamp
	}
	out, err := record.Compress(append([]byte{}, b.Raw[:record.HeaderSize]...), body, record.Compression{Codec: b.Codec()})
	if err != nil {
		return nil, err
	}
	sealBatch(out, attributes, base, largest, len(w.records))
	return out, nil
}

func appendNullable(dst, v []byte) []byte {
	if v == nil {
		return binary.AppendVarint(dst, -1)
	}
	return append(binary.AppendVarint(dst, int64(len(v))), v...)
}

// emptied returns the batch without records. It keeps its offsets and the producer's state (Kafka:
// DefaultRecordBatch.writeEmptyHeader).
func emptied(b record.Batch) []byte {
	out := append([]byte{}, b.Raw[:record.HeaderSize]...)
	attributes := binary.BigEndian.Uint16(out[offAttributes:]) &^ (flagHorizon | codecMask)
	sealBatch(out, attributes, record.NoTimestamp, b.MaxTimestamp, 0)
	return out
}

// sealBatch writes the header fields that depend on the records, and the checksum.
func sealBatch(raw []byte, attributes uint16, baseTimestamp, maxTimestamp int64, records int) {
	binary.BigEndian.PutUint32(raw[offLength:], uint32(len(raw)-record.LogOverhead))
	binary.BigEndian.PutUint16(raw[offAttributes:], attributes)
	binary.BigEndian.PutUint64(raw[offBaseTimestamp:], uint64(baseTimestamp))
	binary.BigEndian.PutUint64(raw[offMaxTimestamp:], uint64(maxTimestamp))
	binary.BigEndian.PutUint32(raw[offNumRecords:], uint32(records))
	binary.BigEndian.PutUint32(raw[offCRC:], crc32.Checksum(raw[offAttributes:], castagnoli))
}
