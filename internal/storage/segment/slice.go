package segment

import (
	"fmt"
	"io"
	"sync/atomic"
	"syscall"

	"klamm/internal/storage/logfile"
)

// Slice is a range of a segment's file, as returned by a fetch. It holds complete batches, except that the size
// limit of the fetch may cut the last one. It keeps the file open until Release, so the bytes remain readable after
// retention, truncation or deletion has removed the segment. Only one goroutine may call ReadInto at a time. The zero
// value is empty.
type Slice struct {
	seg      *Segment // nil if empty
	position int64
	length   int
	released atomic.Bool
}

// Slice returns a range of the batches. The caller has acquired the segment, and leaves the release to the slice.
func (s *Segment) Slice(position int64, length int) *Slice {
	return &Slice{seg: s, position: position, length: length}
}

// Len returns the number of bytes.
func (s *Slice) Len() int { return s.length }

// ReadInto copies the whole slice into dst, which must hold Len bytes.
func (s *Slice) ReadInto(dst []byte) (int, error) {
	if s.length == 0 {
		return 0, nil
	}
	return s.ReadAt(dst[:s.length], 0)
}

// ReadAt reads from an offset within the slice.
func (s *Slice) ReadAt(dst []byte, off int64) (int, error) {
	if off >= int64(s.length) {
		return 0, io.EOF
	}
	whole := len(dst)
	dst = dst[:min(int64(whole), int64(s.length)-off)]
	f, err := s.seg.file(logfile.LogSuffix, false)
	if err != nil {
		return 0, s.seg.env.Owner.ReportError(err)
	}
	n, err := f.ReadAt(dst, s.position+off)
	switch {
	case n == len(dst) && n == whole:
		return n, nil
	case n == len(dst):
		return n, io.EOF
	case err == nil || err == io.EOF:
		if err := s.seg.checkSize(f); err != nil {
			return n, s.seg.env.Owner.ReportError(err)
		}
		return n, fmt.Errorf("read %s at %d: %w", s.seg.env.Partition, s.position+off, io.ErrUnexpectedEOF)
	}
	return n, s.seg.env.Owner.ReportError(err)
}

// File returns the operating system's file that holds the slice, and the slice's position in it, for sending without a
// copy. ok is false if there is none. If the reason is an error, ReadInto returns it.
func (s *Slice) File() (file syscall.Conn, position int64, ok bool) {
	if s.length == 0 {
		return nil, 0, false
	}
	f, err := s.seg.heldFile(logfile.LogSuffix)
	if err != nil {
		return nil, 0, false
	}
	file, ok = f.(syscall.Conn)
	return file, s.position, ok
}

// Release allows the segment's file to be closed. It may be called more than once.
func (s *Slice) Release() {
	if s.seg != nil && !s.released.Swap(true) {
		s.seg.Release()
	}
}

// AppendTime returns a time at which all records of the slice had been appended. The slice must not be empty.
func (s *Slice) AppendTime() int64 { return s.seg.appendedMs.Load() }
