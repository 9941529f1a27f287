package segment

import (
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"

	"klamm/internal/base/vfs"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/logfile"
)

// Only the disk's answer proves that bytes are on it, and the system gives that answer once (see package vfs). So each
// segment knows how many of its bytes are written: the disk has taken them without an error. They need not be durable.
// Every sync of a segment goes through askDisk, which raises that number. Recovery compares the later bytes with the
// disk.

// writtenBytes is what the disk has answered about a segment.
type writtenBytes struct {
	// mu is held while the disk is asked. Of two syncs at once only one would get an error, and the other would succeed.
	mu  sync.Mutex
	err error // the disk's refusal, which no later sync can take back; guarded by mu

	size      atomic.Int64 // the bytes below it are written
	issued    atomic.Int64 // the end of the last write
	unwatched atomic.Int64 // the value of issued when the .log file was last closed
}

// truncate forgets the bytes from a position on. The caller holds mu.
func (w *writtenBytes) truncate(size int64) {
	for _, n := range []*atomic.Int64{&w.size, &w.issued, &w.unwatched} {
		n.Store(min(n.Load(), size))
	}
}

// askDisk calls ask, which waits for the write-back of the .log file, and returns nil if the segment's bytes so far are
// written. The caller has acquired the segment.
func (s *Segment) askDisk(ask func(*segmentFile) error) error {
	w := &s.written
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.err != nil {
		return w.err
	}
	f, err := s.file(logfile.LogSuffix, false)
	if err != nil {
		return err
	}
	size := s.size.Load()
	if err = ask(f.(*segmentFile)); err == nil {
		size = min(size, s.size.Load()) // ask may truncate
		err = s.checkUnwatched(f, size)
	}
	if err == nil {
		w.size.Store(size)
	} else if !vfs.OutOfFiles(err) {
		w.err = err
	}
	return err
}

// checkUnwatched reads the new batches if their file was closed before they were written. The system may then have
// forgotten their error, but only together with their cached pages. So the read shows what the sync could not report.
func (s *Segment) checkUnwatched(f vfs.File, end int64) error {
	from, next := s.written.size.Load(), s.base
	if from >= min(end, s.written.unwatched.Load()) {
		return nil
	}
	at, err := ScanFile(f, from, end, true, func(_ int64, b record.Batch) error {
		if b.BaseOffset < next { // the checksum leaves the offset out
			return ErrCorrupt
		}
		next = b.NextOffset()
		return nil
	})
	if errors.Is(err, ErrCorrupt) {
		return s.lostBytesError(at)
	}
	return err
}

// checkSize is for a read that has met the end of the file. It returns nil if a truncation explains that.
func (s *Segment) checkSize(f vfs.File) error {
	s.written.mu.Lock() // truncations hold it
	defer s.written.mu.Unlock()
	want := s.size.Load()
	size, err := f.Size()
	if err == nil && size < want {
		return s.lostBytesError(size)
	}
	return err
}

func (s *Segment) lostBytesError(at int64) error {
	name := s.env.Owner.Path(logfile.Name(s.base, logfile.LogSuffix))
	return fmt.Errorf("%s/%s lacks what was written to it, from byte %d on", s.env.LogDir, name, at)
}

// Written returns the number of bytes that the disk has taken without an error. They need not be durable.
func (s *Segment) Written() int64 { return s.written.size.Load() }

// Unwritten returns the number of bytes that the disk has not answered for.
func (s *Segment) Unwritten() int64 { return max(s.size.Load()-s.written.size.Load(), 0) }

// AwaitWritten waits until the present bytes are written, without a sync. It acquires the segment, and does nothing if
// that was dropped. It leaves the files of an idle segment closed.
func (s *Segment) AwaitWritten() error {
	if s.Unwritten() == 0 || !s.Acquire() {
		return nil
	}
	wasIdle := s.written.unwatched.Load() == s.written.issued.Load()
	err := s.askDisk((*segmentFile).awaitWriteBack)
	s.Release()
	if wasIdle {
		s.SuspendFiles()
	}
	return err
}

// WriteBack asks the system to start writing the first bytes to the disk. It acquires the segment. It ignores errors,
// since the next append or sync gets them.
func (s *Segment) WriteBack(size int64) {
	if size == 0 || !s.Acquire() {
		return
	}
	defer s.Release()
	if f, err := s.heldFile(logfile.LogSuffix); err == nil {
		vfs.WriteBack(f, size)
	}
}

// IsSynced reports whether the log has found the segment sealed, and durable with its indexes. A truncation ends that.
func (s *Segment) IsSynced() bool { return s.synced.Load() }

// SetSynced sets the result of IsSynced.
func (s *Segment) SetSynced(is bool) { s.synced.Store(is) }

// Sync makes the segment's data durable, and its indexes if indexes is set. The caller has acquired the segment.
func (s *Segment) Sync(indexes bool) error {
	return s.askDisk(func(f *segmentFile) error {
		if err := f.Sync(); err != nil {
			return err
		}
		return s.syncIndexes(indexes)
	})
}

// syncIndexes syncs the transaction index, and the other two if all is set.
func (s *Segment) syncIndexes(all bool) error {
	for _, kind := range []string{logfile.IndexSuffix, logfile.TimeIndexSuffix} {
		if !all {
			break
		}
		if err := s.syncIndex(kind); err != nil && !isNotExist(err) {
			return err
		}
	}
	return s.aborted.Sync()
}

// syncIndex uses a descriptor of its own, so that readers of the segment do not wait for the disk.
func (s *Segment) syncIndex(suffix string) error {
	s.files.Lock()
	f, err := s.env.FS.OpenFile(s.Path(suffix), os.O_RDWR, 0)
	s.files.Unlock()
	if err != nil {
		return err
	}
	return errors.Join(vfs.SyncData(f), f.Close())
}
