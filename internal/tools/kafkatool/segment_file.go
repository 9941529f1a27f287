package kafkatool

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"

	"klamm/internal/protocol/record"
)

var errSegmentEnds = errors.New("the file ends before a batch is complete")

// segmentFile is the part of a segment that existed when it was opened.
type segmentFile struct {
	file *os.File
	size int64
}

// batchSummary describes a batch, or a message of an old format.
type batchSummary struct{ size, lastOffset, maxTimestamp int64 }

func openSegment(path string) (*segmentFile, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &segmentFile{f, info.Size()}, nil
}

func (s *segmentFile) close() { _ = s.file.Close() } // only read

// batchAt reads the header at a position. The error wraps errSegmentEnds if the batch does not fit into the file.
func (s *segmentFile) batchAt(position int64) (batch batchSummary, err error) {
	head := make([]byte, record.HeaderSize)
	n, err := s.file.ReadAt(head, position)
	if err == nil || err == io.EOF {
		batch, err = summarize(head[:n])
	}
	if errors.Is(err, record.ErrShort) || err == nil && position+batch.size > s.size {
		err = errSegmentEnds
	}
	if err != nil {
		return batchSummary{}, fmt.Errorf("position %d of the segment: %w", position, err)
	}
	return batch, nil
}

func summarize(head []byte) (batchSummary, error) {
	const magicAt, timestampAt = 16, 18
	if size := record.OldMessageSize(head); size > 0 {
		old := batchSummary{int64(size), int64(binary.BigEndian.Uint64(head)), -1}
		if head[magicAt] == 1 && len(head) >= timestampAt+8 {
			old.maxTimestamp = int64(binary.BigEndian.Uint64(head[timestampAt:]))
		}
		return old, nil
	}
	h, err := record.ParseHeader(head)
	return batchSummary{int64(h.Size()), h.LastOffset(), h.MaxTimestamp}, err
}

// read returns the batch at a position, without a check of its checksum.
func (s *segmentFile) read(position int64) (record.Batch, error) {
	summary, err := s.batchAt(position)
	if err != nil {
		return record.Batch{}, err
	}
	raw := make([]byte, summary.size)
	if _, err := s.file.ReadAt(raw, position); err != nil {
		return record.Batch{}, err
	}
	batch, _, err := record.NextBatch(raw)
	if err != nil {
		return record.Batch{}, fmt.Errorf("position %d of the segment: %w", position, err)
	}
	return batch, nil
}
