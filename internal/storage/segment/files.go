package segment

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"klamm/internal/base/vfs"
	"klamm/internal/storage/logfile"
)

// ErrRemoved marks the error of a read or sync whose segment was removed meanwhile. The disk is not at fault.
var ErrRemoved = errors.New("the segment was removed")

func isNotExist(err error) bool { return errors.Is(err, fs.ErrNotExist) }

// Path returns the path of one of the segment's files, relative to the log dir.
func (s *Segment) Path(suffix string) string {
	return s.env.Owner.Path(logfile.Name(s.base, suffix+s.files.suffix))
}

// Acquire keeps the segment's files open until Release. It reports false if the segment was dropped.
func (s *Segment) Acquire() bool {
	s.files.Lock()
	defer s.files.Unlock()
	if s.files.dropped {
		return false
	}
	s.files.users++
	return true
}

// Release ends a successful Acquire.
func (s *Segment) Release() {
	s.files.Lock()
	s.files.users--
	last := s.files.dropped && s.files.users == 0
	s.files.Unlock()
	if last {
		s.closeFiles()
	}
}

// Drop closes the files when the last user is done. It may be called more than once.
func (s *Segment) Drop() {
	s.files.Lock()
	first := !s.files.dropped
	s.files.dropped = true
	idle := s.files.users == 0
	s.files.Unlock()
	if first && idle {
		s.closeFiles()
	}
}

func (s *Segment) closeFiles() {
	for i, f := range s.files.open {
		if f != nil {
			_ = f.Close() // the data was synced or passed to the kernel before, so an error does not matter
			s.files.open[i] = nil
		}
	}
}

// SuspendFiles closes the segment's files until their next use, except those that are in use.
func (s *Segment) SuspendFiles() {
	s.files.Lock()
	open := s.files.open
	s.files.Unlock()
	for _, f := range open {
		if f != nil {
			f.suspend()
		}
	}
}

func fileSlot(suffix string) int {
	switch suffix {
	case logfile.LogSuffix:
		return 0
	case logfile.IndexSuffix:
		return 1
	case logfile.TimeIndexSuffix:
		return 2
	case logfile.TxnIndexSuffix:
		return 3
	}
	panic("no slot for " + suffix)
}

// Create creates the .log file unless it exists. Otherwise the first Append does.
func (s *Segment) Create() error {
	_, err := s.file(logfile.LogSuffix, true)
	return err
}

// File returns the .log file, also with bytes beyond Size. The caller must not close it. It syncs with Segment.Sync,
// because the system reports a lost write only once.
func (s *Segment) File() (vfs.File, error) { return s.file(logfile.LogSuffix, false) }

// file returns one of the segment's files. It opens the file if necessary.
func (s *Segment) file(suffix string, create bool) (vfs.File, error) {
	slot := fileSlot(suffix)
	s.files.Lock()
	defer s.files.Unlock()
	if h := s.files.open[slot]; h != nil {
		return h, h.resumeLocked()
	}
	flag := os.O_RDWR
	if create {
		flag |= os.O_CREATE
	}
	f, err := s.env.FS.OpenFile(s.Path(suffix), flag, vfs.FilePerm)
	if err != nil {
		return nil, s.openErrorLocked(err)
	}
	h := &segmentFile{seg: s, suffix: suffix, f: f}
	s.files.open[slot], s.files.made[slot] = h, true
	s.env.OpenFiles.add(h)
	return h, nil
}

// openErrorLocked marks the error for a file that was removed on purpose, before a reader of the segment opened it.
func (s *Segment) openErrorLocked(err error) error {
	if isNotExist(err) && (s.files.dropped || s.files.suffix == logfile.DeletedSuffix) {
		return fmt.Errorf("%w: %w", ErrRemoved, err)
	}
	return err
}

// heldFile returns the system's file for an existing one. The caller has acquired the segment, which keeps it open.
func (s *Segment) heldFile(suffix string) (vfs.File, error) {
	f, err := s.file(suffix, false)
	if err != nil {
		return nil, err
	}
	return f.(*segmentFile).held()
}

// briefly calls use with one of the segment's files. It closes the file afterwards, unless it was open before. Indexes
// are written this way, because a broker with many partitions must not keep a descriptor for every index.
func (s *Segment) briefly(suffix string, create bool, use func(vfs.File) error) error {
	s.files.Lock()
	defer s.files.Unlock()
	slot := fileSlot(suffix)
	if h := s.files.open[slot]; h != nil {
		if err := h.resumeLocked(); err != nil {
			return err
		}
		return use(h)
	}
	flag := os.O_RDWR
	if create {
		flag |= os.O_CREATE
	}
	f, err := s.env.FS.OpenFile(s.Path(suffix), flag, vfs.FilePerm)
	if err != nil {
		return err
	}
	s.files.made[slot] = true
	return errors.Join(use(f), f.Close())
}

// MakeIndexes creates missing index files without entries.
func (s *Segment) MakeIndexes() error {
	for _, suffix := range []string{logfile.IndexSuffix, logfile.TimeIndexSuffix} {
		if s.has(suffix) {
			continue
		}
		if err := s.briefly(suffix, true, func(vfs.File) error { return nil }); err != nil {
			return err
		}
	}
	return nil
}

// HasIndexes reports whether the files of the offset index and the time index are known to exist.
func (s *Segment) HasIndexes() bool {
	return s.has(logfile.IndexSuffix) && s.has(logfile.TimeIndexSuffix)
}

// has reports whether a file is known to exist.
func (s *Segment) has(suffix string) bool {
	s.files.Lock()
	defer s.files.Unlock()
	return s.files.made[fileSlot(suffix)]
}

// Rename changes the suffix of all existing files.
func (s *Segment) Rename(suffix string) error {
	s.files.Lock()
	defer s.files.Unlock()
	old := s.files.suffix
	for _, kind := range []string{logfile.LogSuffix, logfile.IndexSuffix, logfile.TimeIndexSuffix, logfile.TxnIndexSuffix} {
		from := s.env.Owner.Path(logfile.Name(s.base, kind+old))
		err := s.env.FS.Rename(from, s.env.Owner.Path(logfile.Name(s.base, kind+suffix)))
		if err != nil && !isNotExist(err) {
			return err
		}
	}
	s.files.suffix = suffix
	return nil
}

// RemoveFiles deletes the files of a segment that has no readers.
func (s *Segment) RemoveFiles() error {
	s.Drop()
	var errs []error
	for _, kind := range []string{logfile.LogSuffix, logfile.IndexSuffix, logfile.TimeIndexSuffix, logfile.TxnIndexSuffix} {
		if err := s.env.FS.Remove(s.Path(kind)); !isNotExist(err) {
			errs = append(errs, err)
		}
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("remove an unused segment: %w", err)
	}
	return nil
}
