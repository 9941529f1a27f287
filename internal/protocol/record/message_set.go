package record

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math"

	"klamm/internal/protocol/cluster"
)

// Message sets are the formats before batches: magic 0 (Kafka 0.8) and magic 1 (0.10). Produce requests before version
// 3 may contain them, and fetch responses before version 4 must. A log only has batches of magic 2, so sets are
// converted when they arrive (FromMessageSet) and when they are sent (ToMessageSet).
//
//	message:  offset int64, size int32, then size bytes of
//	          crc uint32 (IEEE, over the rest), magic int8, attributes int8,
//	          [magic 1: timestamp int64], key, value (each: length int32, -1 is null, then the bytes)
//	attributes: bits 0-2 codec, bit 3 timestamp type (magic 1). With a codec the value is a compressed message set.
//
// In a compressed set of magic 0, offsets are absolute. With magic 1 they are relative to the first message, and the
// outer offset is that of the last message.
const (
	messageOverhead  = 12 // offset and size
	messageHeadMin   = 4 + 1 + 1 + 4 + 4
	messageCodecMask = 7
)

// FromMessageSet converts a message set to a batch of magic 2 with the same codec, like Kafka's LogValidator. It does
// not keep the offsets, because the log assigns new ones. It also returns the number of messages. Errors are of type
// *BatchError, with MESSAGE_TOO_LARGE if the set decompresses to more than maxBytes.
func FromMessageSet(set []byte, maxBytes int) (batch []byte, messages int, err error) {
	c := messageSetReader{left: maxBytes}
	if err := c.read(set, 0); err != nil {
		return nil, 0, err
	}
	if c.builder == nil || c.builder.Len() == 0 { // a compressed message can be empty, too
		return nil, 0, invalid("Message set is empty")
	}
	if batch, err = c.builder.Build(); err != nil {
		return nil, 0, corrupt("%v", err)
	}
	return batch, c.builder.Len(), nil
}

type messageSetReader struct {
	builder *Builder
	left    int // remaining limit for the output of compressed sets
}

// The errors for malformed messages have no details, so that malicious sets cause no formatting.
var (
	errMessage      = &BatchError{cluster.CorruptMessage, "Found a malformed message in a message set"}
	errMessageMagic = &BatchError{cluster.InvalidRecord, "Found a message of a magic that message sets cannot have"}
	errMessageCount = &BatchError{cluster.RecordListTooLarge, "Message set has too many messages"}
)

// read adds the messages of a set to the builder. Compressed sets may only be nested once.
func (c *messageSetReader) read(set []byte, depth int) error {
	for len(set) > 0 {
		if len(set) < messageOverhead+messageHeadMin {
			return errMessage
		}
		size := int64(int32(binary.BigEndian.Uint32(set[8:])))
		if size < messageHeadMin || size > int64(len(set)-messageOverhead) {
			return errMessage
		}
		end := messageOverhead + int(size)
		if err := c.readMessage(set[messageOverhead:end], depth); err != nil {
			return err
		}
		set = set[end:]
	}
	return nil
}

func (c *messageSetReader) readMessage(m []byte, depth int) error {
	if crc32.ChecksumIEEE(m[4:]) != binary.BigEndian.Uint32(m) {
		return errMessage
	}
	magic, codec := m[4], Codec(m[5]&messageCodecMask)
	timestamp := NoTimestamp
	body := m[6:]
	switch magic {
	case 0:
	case 1:
		if len(body) < 8 {
			return errMessage
		}
		timestamp = int64(binary.BigEndian.Uint64(body))
		body = body[8:]
	default:
		return errMessageMagic
	}
	key, body, ok := nullableField(body)
	if !ok {
		return errMessage
	}
	value, rest, ok := nullableField(body)
	if !ok || len(rest) > 0 {
		return errMessage
	}
	if c.builder == nil {
		c.builder = NewBuilder(BuilderOptions{Compression: Compression{Codec: codec}})
	}
	if codec == None {
		if c.builder.Len() == math.MaxInt32 {
			return errMessageCount
		}
		c.builder.Append(max(timestamp, NoTimestamp), key, value)
		return nil
	}
	if depth > 0 || codec > LZ4 || value == nil {
		return errMessage
	}
	if codec == LZ4 && magic == 0 {
		value = append([]byte(nil), value...)
		setLZ4HeaderChecksum(value, false)
	}
	inner, err := Decompress(nil, value, codec, max(c.left, 1))
	if err != nil {
		return err
	}
	c.left -= len(inner)
	return c.read(inner, depth+1)
}

// nullableField returns the field with a length prefix at the start of b, and the rest.
func nullableField(b []byte) (field, rest []byte, ok bool) {
	if len(b) < 4 {
		return nil, nil, false
	}
	n := int64(int32(binary.BigEndian.Uint32(b)))
	b = b[4:]
	switch {
	case n == -1:
		return nil, b, true
	case n < 0 || n > int64(len(b)):
		return nil, nil, false
	}
	return b[:n:n], b[n:], true
}

// ToMessageSet converts batches to a message set of magic 0 or 1, for a consumer that reads from fromOffset (Kafka:
// RecordsUtil.downConvert). The last batch may be incomplete. It also returns the number of messages.
//
// Codecs do not change. The old formats have no headers, and no timestamps with magic 0, so these are lost. Transaction
// markers are omitted, and so are records below fromOffset unless they are compressed together with others. The set is
// not longer than b, because the consumer has limited its size, unless the first message is. It also ends after
// convertedMax decompressed bytes. The remaining messages are left for the next fetch.
//
// Batches with zstd cannot be converted (KIP-110). The set ends before such a batch. If it is the first one, the error
// is a *BatchError with UNSUPPORTED_COMPRESSION_TYPE. If b contains no complete batch, the set is TruncatedMessage,
// which shows the consumer that it requested too few bytes. If b only contains markers, the set is empty.
//
// A large compressed batch becomes several compressed messages. So the memory for the conversion depends only on the
// largest record. The set ends before a compressed record above recordMax, which is at least 4 MiB. If that is the
// first one, the error is a *LargeRecordError.
func ToMessageSet(b []byte, magic int8, fromOffset int64, recordMax int) (set []byte, messages int, err error) {
	w := messageSetWriter{magic: magic, from: fromOffset, limit: len(b), recordMax: max(recordMax, wholeMax)}
	whole := false
	for rest := b; len(rest) > 0; {
		batch, next, err := NextBatch(rest)
		if err == ErrShort {
			break
		}
		if err != nil {
			return nil, 0, err
		}
		whole, rest = true, next
		if batch.IsControl() {
			continue
		}
		if batch.Codec() == Zstd {
			if len(w.out) > 0 {
				break
			}
			return nil, 0, errZstdDown
		}
		if full, err := w.add(batch); err != nil || full {
			return w.out, w.messages, err
		}
	}
	if !whole && len(b) > 0 {
		return append([]byte(nil), TruncatedMessage...), 0, nil
	}
	return w.out, w.messages, nil
}

var errZstdDown = &BatchError{cluster.UnsupportedCompressionType, "Down-conversion of zstandard-compressed batches is not supported"}

// TruncatedMessage is the start of a message that is larger than any response. Old consumers treat it as a message that
// was truncated because they requested too few bytes, and report that (Kafka:
// LazyDownConversionRecordsSend.buildOverflowBatch).
const TruncatedMessage = "\xff\xff\xff\xff\xff\xff\xff\xff\x7f\xff\xff\xff"

// LargeRecordError is returned if a conversion needs a higher limit for its first record.
type LargeRecordError struct{ Size int }

// Error implements error.
func (e *LargeRecordError) Error() string {
	return fmt.Sprintf("a compressed record has %d bytes", e.Size)
}

type messageSetWriter struct {
	magic     int8
	from      int64
	limit     int
	recordMax int
	out       []byte
	messages  int
	plain     int // decompressed bytes of the compressed messages in out
	piece     piece
}

// piece has the messages that are compressed together next.
type piece struct {
	set                       []byte
	messages                  int
	first, last, maxTimestamp int64
}

const (
	// pieceMax is the number of bytes after which a piece takes no further message.
	pieceMax = 1 << 20
	// convertedMax is the number of decompressed bytes after which a conversion takes no further piece, because other
	// clients wait for its end.
	convertedMax = 4 * wholeMax
)

// add converts one batch. full is set if the limit was reached. The first message is added whatever its size.
func (w *messageSetWriter) add(b Batch) (full bool, err error) {
	if b.Codec() == None {
		err = w.addPlain(b)
	} else {
		err = w.addPacked(b)
	}
	if err == errSetFull {
		return true, nil
	}
	return false, err
}

func (w *messageSetWriter) addPacked(b Batch) error {
	attributes := byte(b.TimestampType()) << 3
	err := b.forEach(DefaultMaxDecompressed, w.recordMax, nil, func(r *Record) error {
		if r.isSkimmed {
			return w.endBefore(b, r)
		}
		p := &w.piece
		if p.messages == 0 {
			p.first, p.maxTimestamp = r.Offset, NoTimestamp
		}
		p.last, p.maxTimestamp = r.Offset, max(p.maxTimestamp, r.Timestamp)
		p.messages++
		offset := r.Offset
		if w.magic > 0 {
			offset -= p.first
		}
		if p.set = appendMessage(p.set, message{offset, w.magic, attributes, r.Timestamp, r.Key, r.Value}); len(p.set) < pieceMax {
			return nil
		}
		return w.pack(b)
	})
	if err != nil {
		return err
	}
	return w.pack(b)
}

// endBefore ends the set before a record that is too large, unless the consumer has that record already.
func (w *messageSetWriter) endBefore(b Batch, r *Record) error {
	if r.Offset < w.from {
		return nil
	}
	if err := w.pack(b); err != nil {
		return err
	}
	if len(w.out) > 0 {
		return errSetFull
	}
	return &LargeRecordError{Size: r.Size + binary.MaxVarintLen64}
}

// pack compresses the piece of a batch and adds it, unless the consumer has all of its messages already.
func (w *messageSetWriter) pack(b Batch) error {
	p := w.piece
	w.piece = piece{set: p.set[:0]}
	if p.messages == 0 || p.last < w.from {
		return nil
	}
	packed, err := Compress(nil, p.set, Compression{Codec: b.Codec()})
	if err != nil {
		return err
	}
	if b.Codec() == LZ4 && w.magic == 0 {
		setLZ4HeaderChecksum(packed, true)
	}
	wrapper := message{p.last, w.magic, byte(b.TimestampType())<<3 | byte(b.Codec()), p.maxTimestamp, nil, packed}
	if len(w.out) > 0 && len(w.out)+wrapper.size() > w.limit {
		return errSetFull
	}
	w.out = appendMessage(w.out, wrapper)
	w.messages, w.plain = w.messages+p.messages, w.plain+len(p.set)
	if len(w.out) >= w.limit || w.plain >= convertedMax {
		return errSetFull
	}
	return nil
}

// errSetFull stops reading a batch.
var errSetFull = &BatchError{cluster.None, "message set is full"}

func (w *messageSetWriter) addPlain(b Batch) error {
	attributes := byte(b.TimestampType()) << 3
	return b.ForEach(0, func(r *Record) error {
		if r.Offset < w.from {
			return nil
		}
		m := message{r.Offset, w.magic, attributes, r.Timestamp, r.Key, r.Value}
		if len(w.out) > 0 && len(w.out)+m.size() > w.limit {
			return errSetFull
		}
		w.out = appendMessage(w.out, m)
		w.messages++
		return nil
	})
}

// message is a message in a set.
type message struct {
	offset     int64
	magic      int8
	attributes byte // the timestamp type only applies to magic 1
	timestamp  int64
	key, value []byte
}

func (m *message) size() int {
	n := messageOverhead + messageHeadMin + len(m.key) + len(m.value)
	if m.magic > 0 {
		n += 8
	}
	return n
}

func appendMessage(dst []byte, m message) []byte {
	start := len(dst)
	dst = binary.BigEndian.AppendUint64(dst, uint64(m.offset))
	dst = binary.BigEndian.AppendUint32(dst, uint32(m.size()-messageOverhead))
	dst = append(dst, 0, 0, 0, 0, byte(m.magic))
	if m.magic > 0 {
		dst = append(dst, m.attributes)
		dst = binary.BigEndian.AppendUint64(dst, uint64(m.timestamp))
	} else {
		dst = append(dst, m.attributes&messageCodecMask)
	}
	dst = appendField(dst, m.key)
	dst = appendField(dst, m.value)
	crc := start + messageOverhead
	binary.BigEndian.PutUint32(dst[crc:], crc32.ChecksumIEEE(dst[crc+4:]))
	return dst
}

func appendField(dst, v []byte) []byte {
	if v == nil {
		return binary.BigEndian.AppendUint32(dst, math.MaxUint32)
	}
	return append(binary.BigEndian.AppendUint32(dst, uint32(len(v))), v...)
}
