// Package segment stores a run of batches in Apache Kafka's files: <base>.log, with .index, .timeindex and .txnindex.
// It appends, finds, reads, syncs and truncates batches, and builds the indexes from them.
//
// A segment does not know its log, only an Env. The log decides when a segment rolls, is synced, repaired or removed,
// and what an error of a file means for the partition.
package segment

import (
	"errors"
	"fmt"
	"io"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"klamm/internal/base/clock"
	"klamm/internal/base/vfs"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/logfile"
)

// Env is all that a segment knows of its log. The segments of a log share one, which never changes.
type Env struct {
	FS        vfs.FS                 // of the log dir
	LogDir    string                 // the path of FS, for messages
	Partition cluster.TopicPartition // for messages
	OpenFiles *OpenFiles
	Owner     Owner
}

// Owner answers the calls of a segment. Any goroutine may make them.
type Owner interface {
	// Path returns the path in Env.FS for the name of a file. It changes when the directory is renamed. It must take no
	// lock, because the segment may hold its own.
	Path(name string) string
	// ReportError gets the error of a file that a Slice has met, and returns the error for its reader. All other errors
	// reach the owner as results.
	ReportError(err error) error
	// RequestRepair reports that an index contradicts the batches. The owner calls TakeRepair and Reindex later, and
	// gets no further request before that. It must not wait for the owner's lock, which the caller may hold.
	RequestRepair(s *Segment)
}

// Listing is the state of a segment in its log's list of sealed and durable segments.
type Listing uint8

// The listings.
const (
	NotListed Listing = iota
	Listed
	Leaving // the segment is being removed, and must not be listed again
)

// Segment is a part of a log: <base>.log and its indexes (Kafka: LogSegment). Its files are opened at their first use.
//
// A segment has one writer at a time, which its log ensures with a mutex. A method that says "for the writer" needs
// that mutex, unless nobody else knows the segment yet. Any goroutine may call the others. One that reads files without
// that mutex does so between Acquire and Release.
//
// Invariants:
//  1. The first Size bytes of the .log file are batches with ascending offsets that Fits accepts. Bytes are written and
//     indexed before Size includes them, so readers do not wait for an append.
//  2. Written <= Size. Once the disk has refused a write, no sync succeeds any more.
//  3. The offset index and the time index may be wrong. An entry is compared with its batch before it is used.
//  4. Open files stay open while the segment is acquired, so a Slice of a deleted segment remains readable.
//
// Locks, outermost first: written.mu, files, segmentFile.mu. OpenFiles.mu, index.mu and lastAppend.mu are leaves.
type Segment struct {
	// Listing belongs to the log, which also guards it. The segment does not use it.
	Listing Listing

	env  *Env
	base int64
	size atomic.Int64 // bytes of complete batches in the .log file
	// appendedMs is the time of its last append, on whichever replica that was. Retention counts from it.
	appendedMs atomic.Int64
	// createdMs is the time when the segment was created or loaded by this process.
	createdMs int64
	opened    int64 // the same by clock.Nanos
	jitterMs  int64 // by how much earlier than segment.ms it rolls

	written writtenBytes
	offsets index
	times   index
	last    lastAppend

	// Only the writer uses these.
	aborted         TxnIndex
	maxTimestamp    int64 // largest timestamp so far; -1 if there is none
	maxTimestampAt  int64 // last offset of the batch with that timestamp
	firstTimestamp  int64 // of the first batch, for rolling by time; noFirstTimestamp until it is read
	begunMs         int64 // the time of its first append; 0 if that was before the load
	bytesSinceIndex int

	synced      atomic.Bool // sealed by a roll, and durable with its indexes
	wrongIndex  atomic.Bool // the indexes contradict the batches and will be rebuilt
	unconfirmed atomic.Bool // the largest timestamp comes from the time index, and was not compared with its batch yet
	noTxnIndex  atomic.Bool // a sync found no transaction index, so there is none unless this process has made it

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

// New returns an empty segment, and touches no file. It is due to roll by time earlier by the jitter.
func New(env *Env, base int64, jitter time.Duration) *Segment {
	s := &Segment{env: env, base: base, createdMs: time.Now().UnixMilli(), opened: clock.Nanos(), jitterMs: jitter.Milliseconds(),
		maxTimestamp: -1, maxTimestampAt: base, firstTimestamp: noFirstTimestamp}
	s.offsets = index{width: logfile.OffsetEntryWidth, name: logfile.IndexSuffix, seg: s}
	s.times = index{width: logfile.TimeEntryWidth, name: logfile.TimeIndexSuffix, seg: s}
	s.aborted.seg = s
	s.appendedMs.Store(s.createdMs)
	return s
}

// NewCleaned returns an empty segment that is to replace s. Its files have logfile.CleanedSuffix until Rename.
func (s *Segment) NewCleaned() *Segment {
	out := New(s.env, s.base, 0)
	out.files.suffix = logfile.CleanedSuffix
	return out
}

// Base returns the offset in the names of the files. No record has a lower one.
func (s *Segment) Base() int64 { return s.base }

// Size returns the bytes of the batches, which is also the position of the next append.
func (s *Segment) Size() int64 { return s.size.Load() }

// IndexSizes returns the bytes that the offset index and the time index have once they are sealed.
func (s *Segment) IndexSizes() (offsets, times int64) {
	return int64(s.offsets.count() * s.offsets.width), int64(s.times.count() * s.times.width)
}

// TxnIndex returns the aborted transactions that end in the segment.
func (s *Segment) TxnIndex() *TxnIndex { return &s.aborted }

// Append writes complete batches with a single write and adds them to the indexes. Their offsets are final. It
// is for the writer.
func (s *Segment) Append(b []byte, indexInterval int) error {
	f, err := s.file(logfile.LogSuffix, true)
	if err != nil {
		return err
	}
	at, size := s.size.Load(), int64(len(b))
	s.written.issued.Store(at + size)
	if n, err := f.WriteAt(b, at); err != nil {
		return err
	} else if n < len(b) {
		return fmt.Errorf("write %s: %w", s.Path(logfile.LogSuffix), io.ErrShortWrite)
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
			s.last.set(h.BaseOffset, Place{pos, h.Size()})
		}
		pos += int64(h.Size())
		b = b[h.Size():]
	}
	s.size.Store(at + size)
	return nil
}

// note records the timestamps of a batch. It adds an index entry if there was none for an interval.
func (s *Segment) note(h *record.BatchHeader, position int64, indexInterval int) error {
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
func (s *Segment) index(lastOffset, position int64) error {
	if err := s.offsets.append(indexEntry{lastOffset - s.base, int32(position)}); err != nil {
		return err
	}
	s.bytesSinceIndex = 0
	return s.indexTime()
}

// indexTime adds the largest timestamp to the time index if it is larger than the last entry.
func (s *Segment) indexTime() error {
	if last, ok := s.times.last(); s.maxTimestamp < 0 || ok && s.maxTimestamp <= last.key {
		return nil
	}
	return s.times.append(indexEntry{s.maxTimestamp, int32(s.maxTimestampAt - s.base)})
}

// Seal completes the indexes on disk. The segment may still grow afterwards, because the same files may be opened again
// after a close. It is for the writer.
func (s *Segment) Seal() error {
	if err := s.indexTime(); err != nil {
		return err
	}
	return errors.Join(s.offsets.seal(), s.times.seal())
}

// Fits reports whether an offset can be stored relative to the base.
func (s *Segment) Fits(offset int64) bool {
	return offset-s.base >= 0 && offset-s.base <= math.MaxInt32
}

// Find returns the first batch whose last offset is at or after the given one, among the first upTo bytes. found is
// false if there is none. The caller has acquired the segment.
func (s *Segment) Find(offset, upTo int64) (p BatchAt, found bool, err error) {
	e, ok, err := s.offsets.floor(offset - s.base)
	if err != nil {
		return p, false, err
	}
	if from := int64(e.val); ok && from != 0 {
		p, found, right, err := s.findFrom(from, s.base+e.key, offset, upTo)
		if right {
			return p, found, err
		}
		s.requestRepair()
	}
	p, found, _, err = s.findFrom(0, 0, offset, upTo)
	return p, found, err
}

// findFrom searches from the position of an index entry, or from 0. The entry is right if a batch begins there that
// ends at or before the entry's offset. Otherwise records could be skipped. (The offset is that of the batch's last
// record, or in Kafka's indexes that of a later batch from the same append.)
func (s *Segment) findFrom(from, entry, offset, upTo int64) (p BatchAt, found, right bool, err error) {
	right = from == 0
	if from < 0 || from > upTo {
		return p, false, false, nil
	}
	err = s.Headers(from, upTo, func(at BatchAt) bool {
		if !right && (at.Header.BaseOffset < s.base || at.Header.LastOffset() > entry) {
			return false
		}
		right = true
		if at.Header.LastOffset() < offset {
			return true
		}
		p, found = at, true
		return false
	})
	return p, found, right || err != nil && record.Code(err) == cluster.UnknownServerError, err
}

// TruncateTo removes all batches from the one with the offset on. If a repair is pending, it calls repair first,
// because wrong entries cannot be cut at the right place. It is for the writer.
func (s *Segment) TruncateTo(offset int64, repair func(*Segment) error) error {
	p, found, err := s.Find(offset, s.size.Load())
	if err == nil && s.wrongIndex.Load() {
		err = repair(s)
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
	if err := s.TruncateFile(p.Position); err != nil {
		return err
	}
	if p.Position == 0 {
		s.createdMs, s.firstTimestamp = time.Now().UnixMilli(), noFirstTimestamp
	}
	return s.reloadMaxTimestamp()
}

// TruncateFile durably shortens the .log file, and leaves the indexes as they are. It is for the writer.
func (s *Segment) TruncateFile(size int64) error {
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
func (s *Segment) reloadMaxTimestamp() error {
	from, kept, err := s.findWithTimestamp(s.maxTimestamp, s.maxTimestampAt)
	if kept || err != nil {
		return err
	}
	if last, ok := s.times.last(); ok {
		if from, err = s.PositionOfTime(last.key, s.base+int64(last.val)); err != nil {
			return err
		}
	}
	s.maxTimestamp, s.maxTimestampAt = -1, s.base
	return s.Headers(from, s.size.Load(), func(at BatchAt) bool {
		if at.Header.MaxTimestamp > s.maxTimestamp {
			s.maxTimestamp, s.maxTimestampAt = at.Header.MaxTimestamp, at.Header.LastOffset()
		}
		return true
	})
}
