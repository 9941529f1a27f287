package record

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
)

// BuilderOptions are the header fields of a new batch.
type BuilderOptions struct {
	BaseOffset  int64
	LeaderEpoch int32
	Compression Compression
	// ProducerID, ProducerEpoch and BaseSequence are only used if Idempotent, Transactional or Control is set.
	ProducerID    int64
	ProducerEpoch int16
	BaseSequence  int32 // only for Idempotent; the broker's own transactional batches have none
	Idempotent    bool
	Transactional bool
	Control       bool
	// Buffer may be nil. The Builder uses its memory as long as that is large enough, so the batch may alias it.
	Buffer []byte
}

// Builder builds a batch of the broker's own records. Only one goroutine may use it.
type Builder struct {
	o             BuilderOptions
	raw           []byte // room for the header, and the uncompressed records; nil until the first Grow
	count         int32
	lastDelta     int32
	baseTimestamp int64
	maxTimestamp  int64
}

// NewBuilder returns a Builder for a new batch.
func NewBuilder(o BuilderOptions) *Builder {
	return &Builder{o: o, lastDelta: -1, baseTimestamp: NoTimestamp, maxTimestamp: NoTimestamp}
}

// Grow makes room for records of n more bytes.
func (b *Builder) Grow(n int) {
	if b.raw == nil {
		b.raw = slices.Grow(b.o.Buffer[:0], HeaderSize+n)[:HeaderSize]
	}
	b.raw = slices.Grow(b.raw, n)
}

// Append adds a record at the next offset. A nil key or value is null.
func (b *Builder) Append(timestampMs int64, key, value []byte, headers ...Header) {
	b.AppendAt(b.o.BaseOffset+int64(b.lastDelta)+1, timestampMs, key, value, headers...)
}

// canAppendAt reports whether an offset is larger than the previous one, and near enough to the base offset.
func (b *Builder) canAppendAt(offset int64) bool {
	delta := offset - b.o.BaseOffset
	return delta > int64(b.lastDelta) && delta <= 1<<31-1
}

// AppendAt adds a record at the given offset. It panics if the offset is out of order, or too large for the batch.
func (b *Builder) AppendAt(offset, timestampMs int64, key, value []byte, headers ...Header) {
	delta := offset - b.o.BaseOffset
	if !b.canAppendAt(offset) {
		panic(fmt.Sprintf("record: offset %d appended after %d", offset, b.o.BaseOffset+int64(b.lastDelta)))
	}
	if b.count == 0 {
		b.baseTimestamp = timestampMs
	}
	b.maxTimestamp = max(b.maxTimestamp, timestampMs)
	b.lastDelta = int32(delta)
	b.count++

	size := bytesSize(len(key)) + bytesSize(len(value)) + kbin.VarlongLen(int64(len(headers)))
	for _, h := range headers {
		size += bytesSize(len(h.Key)) + bytesSize(len(h.Value))
	}
	b.Grow(recordStartMax + size)
	raw := appendRecordStart(b.raw, timestampMs-b.baseTimestamp, delta, size)
	raw = appendBytes(raw, key)
	raw = appendBytes(raw, value)
	raw = binary.AppendVarint(raw, int64(len(headers)))
	for _, h := range headers {
		raw = binary.AppendVarint(raw, int64(len(h.Key)))
		raw = append(raw, h.Key...)
		raw = appendBytes(raw, h.Value)
	}
	b.raw = raw
}

// recordStartMax is the most that appendRecordStart appends.
const recordStartMax = binary.MaxVarintLen32 + 1 + binary.MaxVarintLen64 + binary.MaxVarintLen32

// appendRecordStart appends the fields of a record before its key. The key, the value and the headers have contentSize
// bytes.
func appendRecordStart(dst []byte, timestampDelta, offsetDelta int64, contentSize int) []byte {
	dst = binary.AppendVarint(dst, int64(1+kbin.VarlongLen(timestampDelta)+kbin.VarlongLen(offsetDelta)+contentSize))
	dst = append(dst, 0) // record attributes
	dst = binary.AppendVarint(dst, timestampDelta)
	return binary.AppendVarint(dst, offsetDelta)
}

// bytesSize returns the encoded size of a field of n bytes. Null has the size of an empty field.
func bytesSize(n int) int { return kbin.VarlongLen(int64(n)) + n }

func appendBytes(dst, v []byte) []byte {
	if v == nil {
		return binary.AppendVarint(dst, -1)
	}
	dst = binary.AppendVarint(dst, int64(len(v)))
	return append(dst, v...)
}

// Len returns the number of records so far.
func (b *Builder) Len() int { return int(b.count) }

// SetLastSequence sets BaseSequence so that the last record so far has a sequence number.
func (b *Builder) SetLastSequence(last int32) { b.o.BaseSequence = last - b.lastDelta }

// Build returns the batch. The Builder must not be used afterwards.
func (b *Builder) Build() ([]byte, error) {
	b.Grow(0)
	h := BatchHeader{
		BaseOffset: b.o.BaseOffset, PartitionLeaderEpoch: b.o.LeaderEpoch, Magic: currentMagic,
		Attributes: Attributes(b.o.Compression.Codec), LastOffsetDelta: b.lastDelta,
		BaseTimestamp: b.baseTimestamp, MaxTimestamp: b.maxTimestamp,
		ProducerID: NoProducerID, ProducerEpoch: NoProducerEpoch, BaseSequence: NoSequence, NumRecords: b.count,
	}
	if b.o.Idempotent || b.o.Transactional || b.o.Control {
		h.ProducerID, h.ProducerEpoch = b.o.ProducerID, b.o.ProducerEpoch
	}
	if b.o.Idempotent {
		h.BaseSequence = b.o.BaseSequence
	}
	if b.o.Transactional {
		h.Attributes |= flagTransactional
	}
	if b.o.Control {
		h.Attributes |= flagControl
	}
	return finishBatch(b.raw, &h, b.o.Compression)
}

// finishBatch returns the batch for raw, which has room for the header and then the uncompressed records.
func finishBatch(raw []byte, h *BatchHeader, c Compression) ([]byte, error) {
	if c.Codec != None {
		packed, err := Compress(make([]byte, HeaderSize), raw[HeaderSize:], c)
		if err != nil {
			return nil, fmt.Errorf("compress a batch: %w", err)
		}
		raw = packed
	}
	putHeader(raw, h)
	return raw, nil
}

// putHeader writes h into the first bytes of raw, which must contain exactly one batch. It computes the length and the
// checksum from raw.
func putHeader(raw []byte, h *BatchHeader) {
	binary.BigEndian.PutUint64(raw, uint64(h.BaseOffset))
	binary.BigEndian.PutUint32(raw[offLength:], uint32(len(raw)-LogOverhead))
	binary.BigEndian.PutUint32(raw[offLeaderEpoch:], uint32(h.PartitionLeaderEpoch))
	raw[offMagic] = byte(h.Magic)
	binary.BigEndian.PutUint16(raw[offAttributes:], uint16(h.Attributes))
	binary.BigEndian.PutUint32(raw[offLastOffsetDelta:], uint32(h.LastOffsetDelta))
	binary.BigEndian.PutUint64(raw[offBaseTimestamp:], uint64(h.BaseTimestamp))
	binary.BigEndian.PutUint64(raw[offMaxTimestamp:], uint64(h.MaxTimestamp))
	binary.BigEndian.PutUint64(raw[offProducerID:], uint64(h.ProducerID))
	binary.BigEndian.PutUint16(raw[offProducerEpoch:], uint16(h.ProducerEpoch))
	binary.BigEndian.PutUint32(raw[offBaseSequence:], uint32(h.BaseSequence))
	binary.BigEndian.PutUint32(raw[offNumRecords:], uint32(h.NumRecords))
	binary.BigEndian.PutUint32(raw[offCRC:], checksum(raw))
}

// Recompress returns the batches of b with another codec. It returns b itself if nothing changes. Control batches keep
// their codec, as in Kafka. b must contain complete, valid batches. Records, offsets and timestamps do not change.
// maxBytes limits a batch as in Decompress.
func Recompress(b []byte, to Compression, maxBytes int) ([]byte, error) {
	var out []byte
	changed := false
	for rest := b; len(rest) > 0; {
		batch, next, err := NextBatch(rest)
		if err != nil {
			return nil, err
		}
		if batch.Codec() == to.Codec || batch.IsControl() {
			if changed {
				out = append(out, batch.Raw...)
			}
			rest = next
			continue
		}
		if !changed {
			changed = true
			out = append(make([]byte, 0, len(b)), b[:len(b)-len(rest)]...)
		}
		if out, err = appendRecompressed(out, batch, to, maxBytes); err != nil {
			return nil, err
		}
		rest = next
	}
	if !changed {
		return b, nil
	}
	return out, nil
}

func appendRecompressed(out []byte, b Batch, to Compression, maxBytes int) ([]byte, error) {
	records := b.Raw[HeaderSize:]
	if b.Codec() != None {
		scratch := scratchPool.Get().(*[]byte)
		defer releaseScratch(scratch)
		plain, err := decompress((*scratch)[:0], records, b.Codec(), wholeMax, false)
		if errors.Is(err, errTooLarge) {
			largeConversion.Lock()
			defer largeConversion.Unlock()
			plain, err = Decompress((*scratch)[:0], records, b.Codec(), maxBytes)
		}
		if err != nil {
			return nil, err
		}
		*scratch, records = plain, plain
	}
	start := len(out)
	out = append(out, b.Raw[:HeaderSize]...)
	packed, err := Compress(nil, records, to)
	if err != nil {
		return nil, fmt.Errorf("recompress a batch: %w", err)
	}
	out = append(out, packed...)
	h := b.BatchHeader
	h.Attributes = h.Attributes&^codecMask | Attributes(to.Codec)
	putHeader(out[start:], &h)
	return out, nil
}
