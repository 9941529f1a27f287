// Package record parses, validates, modifies and builds Kafka's record batches (message format 2), and converts the
// older formats from and to them. It works on plain bytes.
//
// A batch is a header of 61 bytes, followed by its records. If the batch has a codec, they are compressed as one block:
//
//	offset size field
//	     0    8 base offset
//	     8    4 length of everything after this field
//	    12    4 partition leader epoch
//	    16    1 magic, 2
//	    17    4 CRC32C of everything from the attributes to the end
//	    21    2 attributes: 0-2 codec, 3 timestamp type, 4 transactional, 5 control, 6 delete horizon
//	    23    4 last offset delta
//	    27    8 base timestamp
//	    35    8 max timestamp
//	    43    8 producer id
//	    51    2 producer epoch
//	    53    4 base sequence
//	    57    4 number of records
//
// The checksum does not cover the base offset and the leader epoch, so a leader can set both without a new checksum.
//
// The package does no IO and reads no clock. It never allocates memory because of a length in the data alone: either
// the bytes must exist, or a limit for decompression applies. Functions are safe for concurrent use on different
// buffers. Only one goroutine may use a Reader or Builder.
package record

import (
	"encoding/binary"
	"hash/crc32"
	"io"
)

// Sizes of fixed parts of a batch.
const (
	// HeaderSize is the number of bytes before the records of a magic-2 batch.
	HeaderSize = 61
	// LogOverhead is the number of bytes that the length field does not count.
	LogOverhead = 12
)

// Values for missing fields of a batch.
const (
	NoTimestamp     int64 = -1
	NoProducerID    int64 = -1
	NoProducerEpoch int16 = -1
	NoSequence      int32 = -1
	NoLeaderEpoch   int32 = -1
)

const (
	offLength          = 8
	offLeaderEpoch     = 12
	offMagic           = 16
	offCRC             = 17
	offAttributes      = 21
	offLastOffsetDelta = 23
	offBaseTimestamp   = 27
	offMaxTimestamp    = 35
	offProducerID      = 43
	offProducerEpoch   = 51
	offBaseSequence    = 53
	offNumRecords      = 57
)

const currentMagic = 2

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// TimestampType is the source of a batch's timestamps.
type TimestampType int8

// The two timestamp types.
const (
	CreateTime    TimestampType = 0 // set by the producer
	LogAppendTime TimestampType = 1 // set by the broker, for the whole batch: the header's max timestamp
)

// String returns Kafka's name, as in message.timestamp.type.
func (t TimestampType) String() string {
	if t == LogAppendTime {
		return "LogAppendTime"
	}
	return "CreateTime"
}

// Attributes are the flags of a batch.
type Attributes int16

const (
	codecMask         Attributes = 0x07
	flagLogAppendTime Attributes = 0x08
	flagTransactional Attributes = 0x10
	flagControl       Attributes = 0x20
	flagDeleteHorizon Attributes = 0x40
)

// Codec returns the compression of the records. It may be an unknown number.
func (a Attributes) Codec() Codec { return Codec(a & codecMask) }

// TimestampType returns the source of the timestamps.
func (a Attributes) TimestampType() TimestampType { return TimestampType(a & flagLogAppendTime >> 3) }

// IsTransactional reports whether the batch is part of a transaction.
func (a Attributes) IsTransactional() bool { return a&flagTransactional != 0 }

// IsControl reports whether the batch holds a transaction marker rather than data.
func (a Attributes) IsControl() bool { return a&flagControl != 0 }

// HasDeleteHorizon reports whether the base timestamp is the time after which the batch's tombstones may be removed
// (KIP-534).
func (a Attributes) HasDeleteHorizon() bool { return a&flagDeleteHorizon != 0 }

// BatchHeader is the fixed part of a batch.
type BatchHeader struct {
	BaseOffset           int64
	Length               int32 // bytes after the length field
	PartitionLeaderEpoch int32
	Magic                int8
	CRC                  uint32
	Attributes           Attributes
	LastOffsetDelta      int32
	BaseTimestamp        int64 // ms; the delete horizon if Attributes.HasDeleteHorizon is true
	MaxTimestamp         int64 // ms
	ProducerID           int64
	ProducerEpoch        int16
	BaseSequence         int32
	NumRecords           int32
}

// Size returns the length of the whole batch in bytes.
func (h *BatchHeader) Size() int { return LogOverhead + int(h.Length) }

// LastOffset returns the offset of the last record. Compaction may have removed that record.
func (h *BatchHeader) LastOffset() int64 { return h.BaseOffset + int64(h.LastOffsetDelta) }

// SkipsOffsets reports whether an offset from next up to the batch's last one has no record, as after a compaction.
func (h *BatchHeader) SkipsOffsets(next int64) bool {
	return h.BaseOffset > next || h.NumRecords != h.LastOffsetDelta+1
}

// NextOffset returns the offset after the batch.
func (h *BatchHeader) NextOffset() int64 { return h.LastOffset() + 1 }

// HasProducerID reports whether an idempotent or transactional producer wrote the batch.
func (h *BatchHeader) HasProducerID() bool { return h.ProducerID > NoProducerID }

// LastSequence returns the sequence number of the last record, or NoSequence if the batch has none. Numbers continue at
// 0 after the largest int32 (Kafka: DefaultRecordBatch.incrementSequence).
func (h *BatchHeader) LastSequence() int32 {
	if h.BaseSequence == NoSequence {
		return NoSequence
	}
	return int32((int64(h.BaseSequence) + int64(h.LastOffsetDelta)) & 0x7fffffff)
}

// Codec returns the compression of the records.
func (h *BatchHeader) Codec() Codec { return h.Attributes.Codec() }

// TimestampType returns the source of the timestamps.
func (h *BatchHeader) TimestampType() TimestampType { return h.Attributes.TimestampType() }

// IsTransactional reports whether the batch is part of a transaction.
func (h *BatchHeader) IsTransactional() bool { return h.Attributes.IsTransactional() }

// IsControl reports whether the batch holds a transaction marker rather than data.
func (h *BatchHeader) IsControl() bool { return h.Attributes.IsControl() }

// IsTransactional reports whether the batch at the start of b is part of a transaction.
func IsTransactional(b []byte) bool {
	return len(b) >= offAttributes+2 && Attributes(binary.BigEndian.Uint16(b[offAttributes:])).IsTransactional()
}

// ParseHeader parses the header at the start of b. It returns ErrShort if b is too short, and a *BatchError if the
// length or magic is invalid: with CORRUPT_MESSAGE, or with UNSUPPORTED_FOR_MESSAGE_FORMAT for the old formats 0 and 1.
// It does not verify the checksum.
func ParseHeader(b []byte) (BatchHeader, error) {
	if len(b) <= offMagic {
		return BatchHeader{}, ErrShort
	}
	length, magic := int32(binary.BigEndian.Uint32(b[offLength:])), int8(b[offMagic])
	if err := checkFrame(length, magic); err != nil {
		return BatchHeader{}, err
	}
	if len(b) < HeaderSize {
		return BatchHeader{}, ErrShort
	}
	return BatchHeader{
		BaseOffset:           int64(binary.BigEndian.Uint64(b)),
		Length:               length,
		PartitionLeaderEpoch: int32(binary.BigEndian.Uint32(b[offLeaderEpoch:])),
		Magic:                magic,
		CRC:                  binary.BigEndian.Uint32(b[offCRC:]),
		Attributes:           Attributes(binary.BigEndian.Uint16(b[offAttributes:])),
		LastOffsetDelta:      int32(binary.BigEndian.Uint32(b[offLastOffsetDelta:])),
		BaseTimestamp:        int64(binary.BigEndian.Uint64(b[offBaseTimestamp:])),
		MaxTimestamp:         int64(binary.BigEndian.Uint64(b[offMaxTimestamp:])),
		ProducerID:           int64(binary.BigEndian.Uint64(b[offProducerID:])),
		ProducerEpoch:        int16(binary.BigEndian.Uint16(b[offProducerEpoch:])),
		BaseSequence:         int32(binary.BigEndian.Uint32(b[offBaseSequence:])),
		NumRecords:           int32(binary.BigEndian.Uint32(b[offNumRecords:])),
	}, nil
}

// Batch is a complete batch. Raw aliases the caller's bytes. Its length is exactly Size.
type Batch struct {
	BatchHeader
	Raw []byte
}

// NextBatch returns the first batch of b and the rest. It returns io.EOF if b is empty, ErrShort if b ends inside the
// batch, as fetched buffers usually do, or the error of ParseHeader.
func NextBatch(b []byte) (batch Batch, rest []byte, err error) {
	if len(b) == 0 {
		return Batch{}, nil, io.EOF
	}
	h, err := ParseHeader(b)
	if err != nil {
		return Batch{}, b, err
	}
	n := h.Size()
	if n > len(b) {
		return Batch{}, b, ErrShort
	}
	return Batch{h, b[:n:n]}, b[n:], nil
}

func checksum(raw []byte) uint32 { return crc32.Checksum(raw[offAttributes:], castagnoli) }

// VerifyCRC returns a *BatchError with CORRUPT_MESSAGE if the checksum is wrong.
func (b Batch) VerifyCRC() error {
	if sum := checksum(b.Raw); sum != b.CRC {
		return corrupt("Record is corrupt (stored crc = %d, computed crc = %d)", b.CRC, sum)
	}
	return nil
}

// Validate checks the requirements for every stored or replicated batch: a correct checksum, a known codec and a valid
// range of offsets. The range may exceed the number of records, because compaction leaves gaps.
func (b Batch) Validate() error {
	if err := b.VerifyCRC(); err != nil {
		return err
	}
	if !b.Codec().known() {
		return corrupt("Unknown compression type id: %d", b.Codec())
	}
	if b.BaseOffset < 0 || b.LastOffsetDelta < 0 || b.LastOffset() < b.BaseOffset {
		return corrupt("Batch has an invalid offset range: [%d, %d]", b.BaseOffset, b.LastOffset())
	}
	if b.NumRecords < 0 || int64(b.NumRecords) > int64(b.LastOffsetDelta)+1 {
		return corrupt("Batch of offsets [%d, %d] claims %d records", b.BaseOffset, b.LastOffset(), b.NumRecords)
	}
	return nil
}

// SetBaseOffset sets the base offset, which the checksum does not cover.
func SetBaseOffset(raw []byte, offset int64) { binary.BigEndian.PutUint64(raw, uint64(offset)) }

// SetLeaderEpoch sets the partition leader epoch, which the checksum does not cover.
func SetLeaderEpoch(raw []byte, epoch int32) {
	binary.BigEndian.PutUint32(raw[offLeaderEpoch:], uint32(epoch))
}

// SetAppendTime sets the timestamp type to LogAppendTime and the timestamp to nowMs, and updates the checksum. raw must
// contain exactly one batch.
func SetAppendTime(raw []byte, nowMs int64) { setTimestamp(raw, LogAppendTime, nowMs) }

func setTimestamp(raw []byte, t TimestampType, maxMs int64) {
	a := Attributes(binary.BigEndian.Uint16(raw[offAttributes:]))&^flagLogAppendTime | Attributes(t)<<3
	binary.BigEndian.PutUint16(raw[offAttributes:], uint16(a))
	binary.BigEndian.PutUint64(raw[offMaxTimestamp:], uint64(maxMs))
	binary.BigEndian.PutUint32(raw[offCRC:], checksum(raw))
}

// Assign assigns consecutive offsets from firstOffset on to the batches in b, and sets their leader epoch. If
// appendTimeMs is not negative, it also sets that as their append time. It returns the offset after the last record. It
// panics if b does not contain complete, validated batches.
func Assign(b []byte, firstOffset int64, leaderEpoch int32, appendTimeMs int64) (nextOffset int64) {
	next := firstOffset
	for len(b) > 0 {
		batch, rest, err := NextBatch(b)
		if err != nil {
			panic("record: Assign on bytes that were not validated: " + err.Error())
		}
		SetBaseOffset(batch.Raw, next)
		SetLeaderEpoch(batch.Raw, leaderEpoch)
		if appendTimeMs >= 0 {
			SetAppendTime(batch.Raw, appendTimeMs)
		}
		next += int64(batch.LastOffsetDelta) + 1
		b = rest
	}
	return next
}
