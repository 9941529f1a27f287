package record

import (
	"bytes"
	"fmt"
)

// NoDeleteHorizon stands for a delete horizon that is not set.
const NoDeleteHorizon int64 = -1

// Subset is a selection of the records of a batch. It is valid as long as the bytes of the batch are.
type Subset struct {
	header  BatchHeader
	records []selected
}

// selected is a record of a Subset. Only its timestamp may need another encoding.
type selected struct {
	timestamp   int64
	offsetDelta int32
	content     []byte // see Record
}

// Select returns the records for which keep returns true. The error has the code MESSAGE_TOO_LARGE if the batch
// decompresses to more than maxBytes.
func (b Batch) Select(maxBytes int, keep func(*Record) bool) (Subset, error) {
	s := Subset{header: b.BatchHeader}
	err := b.ForEach(maxBytes, func(r *Record) error {
		if !keep(r) {
			return nil
		}
		content := r.content
		if b.Codec() != None { // the memory for decompression is reused
			content = bytes.Clone(content)
		}
		s.records = append(s.records, selected{r.Timestamp, r.offsetDelta, content})
		return nil
	})
	return s, err
}

// Len returns the number of records.
func (s Subset) Len() int { return len(s.records) }

// Build returns a batch with the records, in the codec of the original. Its base offset, last offset, producer and
// sequence are those of the original, because they are the producer's state. A delete horizon replaces the base
// timestamp (KIP-534). With NoDeleteHorizon, the batch keeps the one that it may have.
func (s Subset) Build(deleteHorizonMs int64) ([]byte, error) {
	h := s.header
	if deleteHorizonMs >= 0 {
		h.BaseTimestamp, h.Attributes = deleteHorizonMs, h.Attributes|flagDeleteHorizon
	}
	size, largest := HeaderSize, NoTimestamp
	for _, r := range s.records {
		size, largest = size+recordStartMax+len(r.content), max(largest, r.timestamp)
	}
	raw := make([]byte, HeaderSize, size)
	for _, r := range s.records {
		raw = appendRecordStart(raw, r.timestamp-h.BaseTimestamp, int64(r.offsetDelta), len(r.content))
		raw = append(raw, r.content...)
	}
	if h.TimestampType() != LogAppendTime {
		h.MaxTimestamp = largest
	}
	h.NumRecords = int32(len(s.records))
	return finishBatch(raw, &h, Compression{Codec: h.Codec()})
}

// Emptied returns the batch without records. It keeps its offsets and the producer's state (Kafka:
// DefaultRecordBatch.writeEmptyHeader).
func (b Batch) Emptied() []byte {
	h, raw := b.BatchHeader, make([]byte, HeaderSize)
	h.Attributes &^= flagDeleteHorizon | codecMask
	h.BaseTimestamp, h.NumRecords = NoTimestamp, 0
	putHeader(raw, &h)
	return raw
}

// Trim returns the batch without its records below an offset. Its offsets, its producer and its leader epoch stay, and
// so does a marker. The result may be the batch's own bytes.
func (b Batch) Trim(below int64) ([]byte, error) {
	switch {
	case b.BaseOffset >= below || b.IsControl() || b.NumRecords == 0:
		return b.Raw, nil
	case b.NextOffset() <= below:
		return b.Emptied(), nil
	}
	kept, err := b.Select(DefaultMaxDecompressed, func(r *Record) bool { return r.Offset >= below })
	switch {
	case err != nil:
		return nil, fmt.Errorf("the batch at offset %d: %w", b.BaseOffset, err)
	case kept.Len() == int(b.NumRecords):
		return b.Raw, nil
	case kept.Len() == 0:
		return b.Emptied(), nil
	}
	return kept.Build(NoDeleteHorizon)
}
