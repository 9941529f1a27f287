package logfile

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"klamm/internal/protocol/record"
)

// ErrSegmentEnds is the error for a batch that does not fit into its file.
var ErrSegmentEnds = errors.New("the file ends before a batch is complete")

// Segment reads the batches of a segment's file one at a time, for tools. It trusts neither the file nor its indexes.
type Segment struct {
	File io.ReaderAt
	Size int64 // later bytes are ignored, because the file may be growing
}

// BatchSummary describes a batch, or a message of an old format.
type BatchSummary struct{ Size, LastOffset, MaxTimestamp int64 }

// Summary reads the header at a position. The error wraps ErrSegmentEnds if the batch does not fit into the file.
func (s Segment) Summary(position int64) (batch BatchSummary, err error) {
	head := make([]byte, record.HeaderSize)
	n, err := s.File.ReadAt(head, position)
	if err == nil || err == io.EOF {
		batch, err = summarize(head[:n])
	}
	if errors.Is(err, record.ErrShort) || err == nil && position+batch.Size > s.Size {
		err = ErrSegmentEnds
	}
	if err != nil {
		return BatchSummary{}, fmt.Errorf("position %d of the segment: %w", position, err)
	}
	return batch, nil
}

func summarize(head []byte) (BatchSummary, error) {
	const magicAt, timestampAt = 16, 18
	if size := record.OldMessageSize(head); size > 0 {
		old := BatchSummary{int64(size), int64(binary.BigEndian.Uint64(head)), -1}
		if head[magicAt] == 1 && len(head) >= timestampAt+8 {
			old.MaxTimestamp = int64(binary.BigEndian.Uint64(head[timestampAt:]))
		}
		return old, nil
	}
	h, err := record.ParseHeader(head)
	return BatchSummary{int64(h.Size()), h.LastOffset(), h.MaxTimestamp}, err
}

// Read returns the batch at a position, without a check of its checksum.
func (s Segment) Read(position int64) (record.Batch, error) {
	summary, err := s.Summary(position)
	if err != nil {
		return record.Batch{}, err
	}
	raw := make([]byte, summary.Size)
	if _, err := s.File.ReadAt(raw, position); err != nil {
		return record.Batch{}, err
	}
	batch, _, err := record.NextBatch(raw)
	if err != nil {
		return record.Batch{}, fmt.Errorf("position %d of the segment: %w", position, err)
	}
	return batch, nil
}
