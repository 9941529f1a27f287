package record

import (
	"encoding/binary"
	"hash/crc32"
)

const (
	// convertedRecords and convertedBytes limit the batches that ConvertMessages builds.
	convertedRecords = 1000
	convertedBytes   = 64 << 10
	// messageMagicAt is the position of the magic in a message, which is the same in a batch.
	messageMagicAt = messageOverhead + 4
)

// OldMessageSize returns the size of the message of magic 0 or 1 at the start of b, according to its header. It returns
// 0 if there is none. b may end after the header.
func OldMessageSize(b []byte) int {
	if len(b) <= messageMagicAt || b[messageMagicAt] >= currentMagic {
		return 0
	}
	size := int64(int32(binary.BigEndian.Uint32(b[8:])))
	if size < messageHeadMin {
		return 0
	}
	return messageOverhead + int(size)
}

// IsOldMessage reports whether b begins with a complete and valid message of magic 0 or 1. Kafka wrote them to its logs
// before version 0.11, and later if log.message.format.version was not raised.
func IsOldMessage(b []byte) bool {
	n := OldMessageSize(b)
	return n > 0 && n <= len(b) && crc32.ChecksumIEEE(b[messageOverhead+4:n]) == binary.BigEndian.Uint32(b[messageOverhead:])
}

// ConvertMessages converts the messages of magic 0 and 1 at the start of b, as they are stored in a log, to batches of
// magic 2. Offsets, timestamps, keys, values and codecs do not change. It returns the number of bytes that it has
// converted, which is 0 if b does not begin with a complete and valid message. Errors are of type *BatchError.
func ConvertMessages(b []byte) (batches []byte, n int, err error) {
	var c logConverter
	for IsOldMessage(b[n:]) {
		end := n + OldMessageSize(b[n:])
		if err := c.add(b[n:end]); err != nil {
			return nil, 0, err
		}
		n = end
	}
	if err := c.flush(); err != nil {
		return nil, 0, err
	}
	return c.out, n, nil
}

type logConverter struct {
	out     []byte
	builder *Builder // of messages that are not compressed
}

func (c *logConverter) flush() error {
	if c.builder == nil {
		return nil
	}
	batch, err := c.builder.Build()
	if err != nil {
		return corrupt("%v", err)
	}
	c.out, c.builder = append(c.out, batch...), nil
	return nil
}

// add converts one message, which may contain a compressed set.
func (c *logConverter) add(raw []byte) error {
	offset := int64(binary.BigEndian.Uint64(raw))
	m, err := parseStored(raw)
	if err != nil {
		return err
	}
	if m.codec != None {
		if err := c.flush(); err != nil {
			return err
		}
		return c.addSet(offset, m)
	}
	if b := c.builder; b != nil && (b.Len() >= convertedRecords || len(b.raw)-HeaderSize+len(m.value) > convertedBytes) {
		if err := c.flush(); err != nil {
			return err
		}
	}
	if c.builder == nil {
		c.builder = NewBuilder(BuilderOptions{BaseOffset: offset, LeaderEpoch: -1})
	}
	if offset < 0 || !c.builder.canAppendAt(offset) { // the checksum does not cover the offset
		return errMessage
	}
	c.builder.AppendAt(offset, m.timestamp, m.key, m.value)
	return nil
}

// addSet converts a compressed set to one batch.
func (c *logConverter) addSet(last int64, wrapper storedMessage) error {
	value := wrapper.value
	if wrapper.codec == LZ4 && wrapper.magic == 0 {
		value = append([]byte(nil), value...)
		setLZ4HeaderChecksum(value, false)
	}
	inner, err := Decompress(nil, value, wrapper.codec, DefaultMaxDecompressed)
	if err != nil {
		return err
	}
	var offsets []int64
	var messages []storedMessage
	for len(inner) > 0 {
		if !IsOldMessage(inner) {
			return errMessage
		}
		end := OldMessageSize(inner)
		m, err := parseStored(inner[:end])
		if err != nil {
			return err
		}
		if wrapper.magic > 0 && wrapper.appendTime {
			m.timestamp = wrapper.timestamp
		}
		offsets, messages = append(offsets, int64(binary.BigEndian.Uint64(inner))), append(messages, m)
		inner = inner[end:]
	}
	if len(messages) == 0 {
		return errMessage
	}
	shift := int64(0)
	if wrapper.magic > 0 { // offsets are relative, and the wrapper has the last one
		shift = last - offsets[len(offsets)-1]
	}
	b := NewBuilder(BuilderOptions{BaseOffset: offsets[0] + shift, LeaderEpoch: -1, Compression: Compression{Codec: wrapper.codec}})
	for i, m := range messages {
		if i > 0 && offsets[i] <= offsets[i-1] || !b.canAppendAt(offsets[i]+shift) || m.codec != None {
			return errMessage
		}
		b.AppendAt(offsets[i]+shift, m.timestamp, m.key, m.value)
	}
	batch, err := b.Build()
	if err != nil {
		return corrupt("%v", err)
	}
	c.out = append(c.out, batch...)
	return nil
}

// storedMessage is a message of a log.
type storedMessage struct {
	magic      int8
	codec      Codec
	appendTime bool
	timestamp  int64
	key, value []byte
}

// parseStored parses a complete message.
func parseStored(raw []byte) (m storedMessage, err error) {
	attributes, body := raw[messageMagicAt+1], raw[messageMagicAt+2:]
	m.magic, m.codec, m.appendTime, m.timestamp = int8(raw[messageMagicAt]), Codec(attributes&messageCodecMask), attributes&8 != 0, NoTimestamp
	if m.magic > 0 {
		if len(body) < 8 {
			return m, errMessage
		}
		m.timestamp, body = max(int64(binary.BigEndian.Uint64(body)), NoTimestamp), body[8:]
	}
	var ok bool
	if m.key, body, ok = nullableField(body); !ok {
		return m, errMessage
	}
	if m.value, body, ok = nullableField(body); !ok || len(body) > 0 || m.codec > LZ4 || m.codec != None && m.value == nil {
		return m, errMessage
	}
	return m, nil
}
