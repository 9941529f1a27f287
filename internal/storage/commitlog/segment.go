package commitlog

import (
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"klamm/internal/base/clock"
	"klamm/internal/base/vfs"
	"klamm/internal/config"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/logfile"
)

// segment is a part of a log: <base>.log and its indexes (Kafka: LogSegment). Its files are opened at their first use.
// They stay open while a reader has acquired the segment, so a slice of a deleted segment remains readable.
//
// Only the holder of the log's mutex may append, seal and truncate. Readers must call acquire and release.
type segment struct {
	log  *Log
	base int64
	size atomic.Int64 // bytes of complete batches in the .log file
	// appendedMs is the time of its last append, on whichever replica that was; see append_time.go.
	appendedMs atomic.Int64
	// createdMs is the time when the segment was created or loaded by this process.
	createdMs int64
	opened    int64 // the same by clock.Nanos
	jitterMs  int64

	written writtenBytes
	offsets index
	times   index
	last    lastAppend
	listing listing // guarded by the log's saving

	// Guarded by the log's mutex.
	aborted         txnIndex
	maxTimestamp    int64 // largest timestamp so far; -1 if there is none
	maxTimestampAt  int64 // last offset of the batch with that timestamp
	firstTimestamp  int64 // of the first batch, for rolling by time; noFirstTimestamp until it is read
	begunMs         int64 // the time of its first append; 0 if that was before the load
	bytesSinceIndex int
	synced          atomic.Bool // sealed by a roll, and durable with its indexes
	wrongIndex      atomic.Bool // the indexes contradict the batches and will be rebuilt
	unconfirmed     atomic.Bool // the time index is from before the start, see confirmLargestTimestamps
	noTxnIndex      atomic.Bool // a sync found no transaction index, so there is none unless this process has made it

	files struct {
		sync.Mutex // guards the fields below; files are opened while it is held
		open       [4]*segmentFile
		made       [4]bool // the file is known to exist
		users      int
		dropped    bool   // close the files when users is 0
		suffix     string // appended to every file name; not empty during a compaction or deletion
	}
}

const noFirstTimestamp = math.MinInt64

func newSegment(l *Log, base int64) *segment {
	s := &segment{log: l, base: base, createdMs: time.Now().UnixMilli(), opened: clock.Nanos(), maxTimestamp: -1, maxTimestampAt: base, firstTimestamp: noFirstTimestamp}
	s.offsets = index{width: logfile.OffsetEntryWidth, name: logfile.IndexSuffix, seg: s}
	s.times = index{width: logfile.TimeEntryWidth, name: logfile.TimeIndexSuffix, seg: s}
	s.aborted.seg = s
	s.appendedMs.Store(s.createdMs)
	return s
}

// path returns the path of one of the segment's files, relative to the log dir.
func (s *segment) path(suffix string) string {
	return s.log.path(logfile.Name(s.base, suffix+s.files.suffix))
}

// acquire keeps the segment's files open until release. It returns errLogGone if they are already closed.
func (s *segment) acquire() error {
	s.files.Lock()
	defer s.files.Unlock()
	if s.files.dropped {
		return errLogGone
	}
	s.files.users++
	return nil
}

func (s *segment) release() {
	s.files.Lock()
	s.files.users--
	last := s.files.dropped && s.files.users == 0
	s.files.Unlock()
	if last {
		s.closeFiles()
	}
}

// drop closes the files when the last user is done. It may be called more than once.
func (s *segment) drop() {
	s.files.Lock()
	first := !s.files.dropped
	s.files.dropped = true
	idle := s.files.users == 0
	s.files.Unlock()
	if first && idle {
		s.closeFiles()
	}
}

func (s *segment) closeFiles() {
	for i, f := range s.files.open {
		if f != nil {
			_ = f.Close() // the data was synced or passed to the kernel before, so an error does not matter
			s.files.open[i] = nil
		}
	}
}

// suspendFiles closes the segment's files until their next use, except those that are in use.
func (s *segment) suspendFiles() {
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

// file returns one of the segment's files. It opens the file if necessary.
func (s *segment) file(suffix string, create bool) (vfs.File, error) {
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
	f, err := s.log.dir.fs.OpenFile(s.path(suffix), flag, vfs.FilePerm)
	if err != nil {
		return nil, s.openErrorLocked(err)
	}
	h := &segmentFile{seg: s, suffix: suffix, f: f}
	s.files.open[slot], s.files.made[slot] = h, true
	s.log.m.files.add(h)
	return h, nil
}

// openErrorLocked marks the error for a file that was removed on purpose, before a reader of the segment opened it.
func (s *segment) openErrorLocked(err error) error {
	if isNotExist(err) && (s.files.dropped || s.files.suffix == logfile.DeletedSuffix) {
		return fmt.Errorf("%w: %w", errSegmentRemoved, err)
	}
	return err
}

// heldFile returns the system's file for an existing one. The caller has acquired the segment, which keeps it open.
func (s *segment) heldFile(suffix string) (vfs.File, error) {
	f, err := s.file(suffix, false)
	if err != nil {
		return nil, err
	}
	return f.(*segmentFile).held()
}

// briefly calls use with one of the segment's files. It closes the file afterwards, unless it was open before. Indexes
// are written this way, because a broker with many partitions must not keep a descriptor for every index.
func (s *segment) briefly(suffix string, create bool, use func(vfs.File) error) error {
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
	f, err := s.log.dir.fs.OpenFile(s.path(suffix), flag, vfs.FilePerm)
	if err != nil {
		return err
	}
	s.files.made[slot] = true
	return errors.Join(use(f), f.Close())
}

// makeIndexes creates missing index files without entries.
func (s *segment) makeIndexes() error {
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

// has reports whether a file is known to exist.
func (s *segment) has(suffix string) bool {
	s.files.Lock()
	defer s.files.Unlock()
	return s.files.made[fileSlot(suffix)]
}

// rename changes the suffix of all existing files.
func (s *segment) rename(suffix string) error {
	s.files.Lock()
	defer s.files.Unlock()
	old := s.files.suffix
	for _, kind := range []string{logfile.LogSuffix, logfile.IndexSuffix, logfile.TimeIndexSuffix, logfile.TxnIndexSuffix} {
		from := s.log.path(logfile.Name(s.base, kind+old))
		err := s.log.dir.fs.Rename(from, s.log.path(logfile.Name(s.base, kind+suffix)))
		if err != nil && !isNotExist(err) {
			return err
		}
	}
	s.files.suffix = suffix
	return nil
}

// append writes complete batches with a single write and adds them to the indexes. Their offsets are final.
func (s *segment) append(b []byte, indexInterval int) error {
	f, err := s.file(logfile.LogSuffix, true)
	if err != nil {
		return err
	}
	at, size := s.size.Load(), int64(len(b))
	s.written.issued.Store(at + size)
	if n, err := f.WriteAt(b, at); err != nil {
		return err
	} else if n < len(b) {
		return fmt.Errorf("write %s: %w", s.path(logfile.LogSuffix), io.ErrShortWrite)
	}
	// Extend the index before publishing the size, because a reader that sees the bytes may use the entry.
	for pos := at; len(b) > 0; {
		h, err := record.ParseHeader(b)
		if err != nil {
			return err
		}
		if err := s.note(&h, pos, indexInterval); err != nil {
			return err
		}
		if pos == at {
			s.last.set(h.BaseOffset, batchPlace{pos, h.Size()})
		}
		pos += int64(h.Size())
		b = b[h.Size():]
	}
	s.size.Store(at + size)
	s.noteGrowth(at, at+size)
	s.log.dir.grownLogs.add(s.log)
	return nil
}

// note records the timestamps of a batch. It adds an index entry if there was none for an interval.
func (s *segment) note(h *record.BatchHeader, position int64, indexInterval int) error {
	if position == 0 {
		s.firstTimestamp = h.MaxTimestamp
	}
	if h.MaxTimestamp > s.maxTimestamp {
		s.maxTimestamp, s.maxTimestampAt = h.MaxTimestamp, h.LastOffset()
	}
	if s.bytesSinceIndex > indexInterval {
		if err := s.index(h.LastOffset(), position); err != nil {
			return err
		}
	}
	s.bytesSinceIndex += h.Size()
	return nil
}

// index adds an entry to both indexes for the batch at a position.
func (s *segment) index(lastOffset, position int64) error {
	if err := s.offsets.append(indexEntry{lastOffset - s.base, int32(position)}); err != nil {
		return err
	}
	s.bytesSinceIndex = 0
	return s.indexTime()
}

// indexTime adds the largest timestamp to the time index if it is larger than the last entry.
func (s *segment) indexTime() error {
	if last, ok := s.times.last(); s.maxTimestamp < 0 || ok && s.maxTimestamp <= last.key {
		return nil
	}
	return s.times.append(indexEntry{s.maxTimestamp, int32(s.maxTimestampAt - s.base)})
}

// seal completes the indexes on disk. The segment may still grow afterwards, because the same files may be opened again
// after a close.
func (s *segment) seal() error {
	if err := s.indexTime(); err != nil {
		return err
	}
	return errors.Join(s.offsets.seal(), s.times.seal())
}

// forgetIndexes empties the indexes in memory before they are rebuilt from the batches.
func (s *segment) forgetIndexes() {
	s.offsets.reset()
	s.times.reset()
	s.maxTimestamp, s.maxTimestampAt, s.bytesSinceIndex, s.firstTimestamp = -1, s.base, 0, noFirstTimestamp
}

// fits reports whether an offset can be stored relative to the base.
func (s *segment) fits(offset int64) bool {
	return offset-s.base >= 0 && offset-s.base <= math.MaxInt32
}

// shouldRoll reports whether n more bytes up to lastOffset require a new segment (Kafka: LogSegment.shouldRoll). Unlike
// in Kafka, the append times count, too. A segment that never rolls would never expire.
func (s *segment) shouldRoll(n int, lastOffset, maxTimestamp, appendMs int64, cfg *config.LogConfig) (bool, error) {
	size := s.size.Load()
	if size > int64(cfg.SegmentBytes-n) || s.offsets.full(cfg.SegmentIndexBytes) || s.times.full(cfg.SegmentIndexBytes) || !s.fits(lastOffset) {
		return true, nil
	}
	if size == 0 {
		return false, nil
	}
	if err := s.loadFirstTimestamp(); err != nil {
		return false, err
	}
	waited := appendMs - s.firstAppendTime()
	if s.firstTimestamp >= 0 {
		waited = max(waited, maxTimestamp-s.firstTimestamp)
	}
	return waited > max(cfg.SegmentAge().Milliseconds(), 0)-s.jitterMs, nil
}

// loadFirstTimestamp reads the largest timestamp of the first batch, if it is not known yet.
func (s *segment) loadFirstTimestamp() error {
	if s.firstTimestamp != noFirstTimestamp || s.size.Load() == 0 {
		return nil
	}
	f, err := s.file(logfile.LogSuffix, false)
	if err != nil {
		return err
	}
	var b [record.HeaderSize]byte
	if _, err := f.ReadAt(b[:], 0); err != nil && err != io.EOF {
		return err
	}
	h, err := record.ParseHeader(b[:])
	if err != nil {
		return fmt.Errorf("first batch of %s: %w", s.path(logfile.LogSuffix), err)
	}
	s.firstTimestamp = h.MaxTimestamp
	return nil
}

// largestTimestamp returns the largest timestamp of the records, or the append time if no record has one.
func (s *segment) largestTimestamp() int64 {
	if s.maxTimestamp >= 0 {
		return s.maxTimestamp
	}
	return s.appendedMs.Load()
}

// find returns the first batch whose last offset is at or after the given one, among the first upTo bytes. found is
// false if there is none. The caller has acquired the segment.
func (s *segment) find(offset, upTo int64) (p batchAt, found bool, err error) {
	e, ok, err := s.offsets.floor(offset - s.base)
	if err != nil {
		return p, false, err
	}
	if from := int64(e.val); ok && from != 0 {
		p, found, right, err := s.findFrom(from, s.base+e.key, offset, upTo)
		if right {
			return p, found, err
		}
		s.log.m.repairLater(s)
	}
	p, found, _, err = s.findFrom(0, 0, offset, upTo)
	return p, found, err
}

// findFrom searches from the position of an index entry, or from 0. The entry is right if a batch begins there that
// ends at or before the entry's offset. Otherwise records could be skipped. (The offset is that of the batch's last
// record, or in Kafka's indexes that of a later batch from the same append.)
func (s *segment) findFrom(from, entry, offset, upTo int64) (p batchAt, found, right bool, err error) {
	right = from == 0
	if from < 0 || from > upTo {
		return p, false, false, nil
	}
	err = s.headers(from, upTo, func(at batchAt) bool {
		if !right && (at.header.BaseOffset < s.base || at.header.LastOffset() > entry) {
			return false
		}
		right = true
		if at.header.LastOffset() < offset {
			return true
		}
		p, found = at, true
		return false
	})
	return p, found, right || err != nil && record.Code(err) == cluster.UnknownServerError, err
}

// truncateTo removes all batches from the one with the offset on.
func (s *segment) truncateTo(offset int64) error {
	p, found, err := s.find(offset, s.size.Load())
	if err == nil && s.wrongIndex.Load() {
		err = s.log.repairLocked(s)
	}
	if err != nil {
		return err
	}
	if err := errors.Join(s.offsets.truncateBelow(offset-s.base), s.times.truncateBelow(offset-s.base), s.aborted.truncateTo(offset)); err != nil {
		return err
	}
	s.synced.Store(false)
	s.bytesSinceIndex = 0
	if !found {
		return nil
	}
	if err := s.truncateFile(p.position); err != nil {
		return err
	}
	if p.position == 0 {
		s.createdMs, s.firstTimestamp = time.Now().UnixMilli(), noFirstTimestamp
	}
	return s.reloadMaxTimestamp()
}

// truncateFile durably shortens the .log file.
func (s *segment) truncateFile(size int64) error {
	if _, err := s.file(logfile.LogSuffix, true); err != nil {
		return err
	}
	return s.askDisk(func(f *segmentFile) error {
		s.size.Store(size)
		s.written.truncate(size)
		if err := f.Truncate(size); err != nil {
			return err
		}
		// The truncation must be durable before other data is written there. Otherwise, after a power cut, the block at
		// the cut may still hold old batches while the next blocks have new ones, all of them valid. (Kafka does not
		// sync here.)
		return f.Sync()
	})
}

// reloadMaxTimestamp determines the largest timestamp after a truncation. If its batch was removed, it reads the
// batches from the last entry of the time index on.
func (s *segment) reloadMaxTimestamp() error {
	from, kept, err := s.findWithTimestamp(s.maxTimestamp, s.maxTimestampAt)
	if kept || err != nil {
		return err
	}
	if last, ok := s.times.last(); ok {
		if from, err = s.positionOfTime(last.key, s.base+int64(last.val)); err != nil {
			return err
		}
	}
	s.maxTimestamp, s.maxTimestampAt = -1, s.base
	return s.headers(from, s.size.Load(), func(at batchAt) bool {
		if at.header.MaxTimestamp > s.maxTimestamp {
			s.maxTimestamp, s.maxTimestampAt = at.header.MaxTimestamp, at.header.LastOffset()
		}
		return true
	})
}

// sync makes the segment's data durable, and its indexes if indexes is set. The caller has acquired the segment.
func (s *segment) sync(indexes bool) error {
	return s.askDisk(func(f *segmentFile) error {
		if err := f.Sync(); err != nil {
			return err
		}
		return s.syncIndexes(indexes)
	})
}

// syncIndexes syncs the transaction index, and the other two if all is set.
func (s *segment) syncIndexes(all bool) error {
	for _, kind := range []string{logfile.IndexSuffix, logfile.TimeIndexSuffix} {
		if !all {
			break
		}
		if err := s.syncIndex(kind); err != nil && !isNotExist(err) {
			return err
		}
	}
	if s.noTxnIndex.Load() && !s.has(logfile.TxnIndexSuffix) {
		return nil
	}
	if f, err := s.file(logfile.TxnIndexSuffix, false); err == nil {
		return f.Sync()
	} else if !isNotExist(err) {
		return err
	}
	s.noTxnIndex.Store(true)
	return nil
}

// syncIndex uses a descriptor of its own, so that readers of the segment do not wait for the disk.
func (s *segment) syncIndex(suffix string) error {
	s.files.Lock()
	f, err := s.log.dir.fs.OpenFile(s.path(suffix), os.O_RDWR, 0)
	s.files.Unlock()
	if err != nil {
		return err
	}
	return errors.Join(vfs.SyncData(f), f.Close())
}
