package segment

import (
	"errors"
	"fmt"
	"io"
	"sync"

	"klamm/internal/base/vfs"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/logfile"
)

// BatchAt is a batch's header and the position of the batch in its segment.
type BatchAt struct {
	Header   record.BatchHeader
	Position int64
}

// headerChunk is the number of bytes that are read at once to find headers. It is the default index interval.
const headerChunk = 4096

var headerChunks = sync.Pool{New: func() any { return new([headerChunk]byte) }}

// Headers calls fn for the batches that start at or after from and before upTo, until fn returns false. It reads only
// the headers and trusts them, because all bytes below upTo were validated when they were written or recovered. The
// caller has acquired the segment.
func (s *Segment) Headers(from, upTo int64, fn func(BatchAt) bool) error {
	if from >= upTo {
		return nil
	}
	f, err := s.file(logfile.LogSuffix, false)
	if err != nil {
		return err
	}
	chunk := headerChunks.Get().(*[headerChunk]byte)
	defer headerChunks.Put(chunk)
	start, n := from, 0 // chunk[:n] holds the bytes of the file from start on
	for pos := from; pos < upTo; {
		if pos+record.HeaderSize > start+int64(n) {
			start = pos
			if n, err = f.ReadAt(chunk[:min(headerChunk, upTo-pos)], pos); err != nil && !errors.Is(err, io.EOF) {
				return err
			}
			if n < record.HeaderSize {
				return s.checkSize(f)
			}
		}
		h, err := record.ParseHeader(chunk[pos-start : n])
		if err != nil {
			return fmt.Errorf("batch at byte %d of %s: %w", pos, s.Path(logfile.LogSuffix), err)
		}
		if !fn(BatchAt{h, pos}) {
			return nil
		}
		pos += int64(h.Size())
	}
	return nil
}

// Scan is ScanFile for the segment's bytes from one position to another. The caller has acquired the segment.
func (s *Segment) Scan(from, upTo int64, verify bool, fn func(record.Batch) error) error {
	f, err := s.File()
	if err != nil {
		return err
	}
	_, err = ScanFile(f, from, upTo, verify, func(_ int64, b record.Batch) error { return fn(b) })
	return err
}

// scanBuffer is the initial size of the buffer for whole batches. It grows for larger ones.
const scanBuffer = 256 << 10

// ErrCorrupt ends a scan at bytes that are not a valid batch. Use errors.Is to match it.
var ErrCorrupt = errors.New("corrupt batch")

// ScanFile calls fn for every complete batch from a position to the end of the file. It verifies checksums if verify
// is set. It returns the position after the last good batch. A partial or corrupt batch ends the scan with ErrCorrupt.
// The raw bytes of a batch are only valid until fn returns.
func ScanFile(f vfs.File, from, end int64, verify bool, fn func(pos int64, b record.Batch) error) (int64, error) {
	buf := make([]byte, min(scanBuffer, max(end-from, record.HeaderSize)))
	pos := from
	for pos < end {
		n, err := f.ReadAt(buf[:min(int64(len(buf)), end-pos)], pos)
		if err != nil && !errors.Is(err, io.EOF) {
			return pos, err
		}
		rest := buf[:n]
		for len(rest) > 0 {
			b, after, err := record.NextBatch(rest)
			if errors.Is(err, record.ErrShort) {
				break
			}
			if err == nil && verify {
				err = b.Validate()
			}
			if err != nil {
				return pos, fmt.Errorf("%w at byte %d: %w", ErrCorrupt, pos, err)
			}
			if err := fn(pos, b); err != nil {
				return pos, err
			}
			pos += int64(b.Size())
			rest = after
		}
		if len(rest) < n {
			continue // there was at least one batch: continue after it
		}
		want := int64(len(buf)) * 2
		if n >= record.HeaderSize {
			if h, err := record.ParseHeader(rest); err == nil {
				want = int64(h.Size())
			}
		}
		if int64(n) >= end-pos || want > end-pos { // never allocate more than the rest of the file
			return pos, fmt.Errorf("%w at byte %d: the file ends inside it", ErrCorrupt, pos)
		}
		buf = make([]byte, max(want, int64(len(buf))*2))
	}
	return pos, nil
}
