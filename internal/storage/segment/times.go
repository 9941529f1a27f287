package segment

import (
	"cmp"
	"fmt"
	"io"
	"time"

	"klamm/internal/base/clock"
	"klamm/internal/config"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/logfile"
	"klamm/internal/storage/retention"
)

// AppendTime returns the time of the last append, on whichever replica that was.
func (s *Segment) AppendTime() int64 { return s.appendedMs.Load() }

// SetAppendTime gives a segment another append time than that of its last write. The time is stored as the
// modification time of the .log file. It is for the writer.
func (s *Segment) SetAppendTime(ms int64) {
	s.appendedMs.Store(ms)
	// Only a file's owner may do this, and not on every file system. No replica must fail for that.
	_ = s.env.FS.SetModTime(s.Path(logfile.LogSuffix), time.UnixMilli(ms))
}

// NoteAppend sets the append time before an Append. It is for the writer.
func (s *Segment) NoteAppend(ms int64) {
	if s.size.Load() == 0 {
		s.begunMs = ms
	}
	s.appendedMs.Store(ms)
}

// firstAppendTime returns the time of the first write. After a load, only the first timestamp can tell. One from the
// future says nothing, so the segment counts as old, and rolls with its next record.
func (s *Segment) firstAppendTime() int64 {
	switch {
	case s.begunMs != 0:
		return s.begunMs
	case s.firstTimestamp < 0:
		return s.createdMs
	case retention.IsFuture(s.firstTimestamp, s.appendedMs.Load()):
		return 0
	}
	return s.firstTimestamp
}

// ShouldRoll reports whether n more bytes up to lastOffset require a new segment (Kafka: LogSegment.shouldRoll). Unlike
// in Kafka, the append times count, too. A segment that never rolls would never expire. It is for the writer.
func (s *Segment) ShouldRoll(n int, lastOffset, maxTimestamp, appendMs int64, cfg *config.LogConfig) (bool, error) {
	size := s.size.Load()
	if size > int64(cfg.SegmentBytes-n) || s.offsets.full(cfg.SegmentIndexBytes) || s.times.full(cfg.SegmentIndexBytes) || !s.Fits(lastOffset) {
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
func (s *Segment) loadFirstTimestamp() error {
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
		return fmt.Errorf("first batch of %s: %w", s.Path(logfile.LogSuffix), err)
	}
	s.firstTimestamp = h.MaxTimestamp
	return nil
}

// LargestTimestamp returns the largest timestamp of the records, or the append time if no record has one. It is for
// the writer.
func (s *Segment) LargestTimestamp() int64 {
	if s.maxTimestamp >= 0 {
		return s.maxTimestamp
	}
	return s.appendedMs.Load()
}

// MaxTimestamp returns the largest timestamp of the records, or -1 if there is none. It is for the writer.
func (s *Segment) MaxTimestamp() int64 { return s.maxTimestamp }

// MaxTimestampAt returns the last offset of the batch with MaxTimestamp. It is for the writer.
func (s *Segment) MaxTimestampAt() int64 { return s.maxTimestampAt }

// FirstTimestamp returns the largest timestamp of the first batch. It is negative if there is none. It is for the
// writer.
func (s *Segment) FirstTimestamp() (int64, error) {
	err := s.loadFirstTimestamp()
	return s.firstTimestamp, err
}

// FirstBatchTime is like FirstTimestamp, but never after the append. It is for the writer.
func (s *Segment) FirstBatchTime() (int64, error) {
	first, err := s.FirstTimestamp()
	return min(first, cmp.Or(s.begunMs, s.appendedMs.Load())), err
}

// Age returns the time since this process has created or loaded the segment.
func (s *Segment) Age() time.Duration { return time.Duration(clock.Nanos() - s.opened) }
