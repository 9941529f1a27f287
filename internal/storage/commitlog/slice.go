package commitlog

import (
	"fmt"
	"io"
	"sync/atomic"
	"syscall"

	"klamm/internal/storage/logfile"
)

// FileSlice is a range of a segment's file, as returned by a fetch. It holds complete batches, except that the size
// limit of the fetch may cut the last one. It keeps the file open until Release, so the bytes remain readable after
// retention, truncation or deletion has removed the segment. Only one goroutine may call ReadInto at a time.
type FileSlice struct {
	seg      *segment // nil if empty
	position int64
	length   int
	released atomic.Bool
}

// Len returns the number of bytes.
func (s *FileSlice) Len() int { return s.length }

// ReadInto copies the whole slice into dst, which must hold Len bytes.
func (s *FileSlice) ReadInto(dst []byte) (int, error) {
	if s.length == 0 {
		return 0, nil
	}
	return s.ReadAt(dst[:s.length], 0)
}

// ReadAt reads from an offset within the slice.
func (s *FileSlice) ReadAt(dst []byte, off int64) (int, error) {
	if off >= int64(s.length) {
		return 0, io.EOF
	}
	whole := len(dst)
	dst = dst[:min(int64(whole), int64(s.length)-off)]
	f, err := s.seg.file(logfile.LogSuffix, false)
	if err != nil {
		return 0, s.seg.log.ioError(err)
	}
	n, err := f.ReadAt(dst, s.position+off)
	switch {
	case n == len(dst) && n == whole:
		return n, nil
	case n == len(dst):
		return n, io.EOF
	case err == nil || err == io.EOF:
		if err := s.seg.checkSize(f); err != nil {
			return n, s.seg.log.ioError(err)
		}
		return n, fmt.Errorf("read %s at %d: %w", s.seg.log.tp, s.position+off, io.ErrUnexpectedEOF)
	}
	return n, s.seg.log.ioError(err)
}

// File returns the operating system's file that holds the slice, and the slice's position in it, for sending without a
// copy. ok is false if there is none. If the reason is an error, ReadInto returns it.
func (s *FileSlice) File() (file syscall.Conn, position int64, ok bool) {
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
func (s *FileSlice) Release() {
	if s.seg != nil && !s.released.Swap(true) {
		s.seg.release()
	}
}
