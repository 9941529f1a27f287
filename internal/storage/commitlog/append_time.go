package commitlog

import (
	"time"

	"klamm/internal/storage/logfile"
	"klamm/internal/storage/retention"
)

// Retention counts from the append of a record, because its timestamp is whatever the producer says. Kafka's formats
// have no place for that time, so a segment's append time, that of its last record, is the modification time of its
// file. Whoever copies records passes the time on: a leader to its followers, a move, the cleaner and the backup.
// Otherwise each copy would keep them for another retention, and need twice the space. Where the time gets lost, as in
// a crash or with cp, the file is younger than its records, so they stay longer. docs/internals/retention.md has more.

// setAppendTime gives a segment another append time than that of its last write. The caller holds the log's mutex, or
// is the only one who knows the segment.
func (s *segment) setAppendTime(ms int64) {
	s.appendedMs.Store(ms)
	// Only a file's owner may do this, and not on every file system. No replica must fail for that.
	_ = s.log.dir.fs.SetModTime(s.path(logfile.LogSuffix), time.UnixMilli(ms))
}

// noteAppend is called before a write to the segment.
func (s *segment) noteAppend(ms int64) {
	if s.size.Load() == 0 {
		s.begunMs = ms
	}
	s.appendedMs.Store(ms)
}

// firstAppendTime returns the time of the first write. After a load, only the first timestamp can tell. One from the
// future says nothing, so the segment counts as old, and rolls with its next record.
func (s *segment) firstAppendTime() int64 {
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

// numbersOf describes segments for package retention. The caller holds the log's mutex.
func numbersOf(list []*segment, nowMs int64) []retention.Segment {
	out := make([]retention.Segment, len(list))
	for i := len(list) - 1; i >= 0; i-- {
		s, appendedMs := list[i], list[i].appendedMs.Load()
		if i < len(list)-1 && retention.IsFuture(appendedMs, nowMs) { // the broker's clock was ahead
			appendedMs = min(appendedMs, out[i+1].NewestMs)
		}
		out[i] = retention.Segment{Base: s.base, Bytes: s.size.Load(), NewestMs: retention.Newest(appendedMs, s.maxTimestamp, nowMs)}
	}
	return out
}

// resumeAging gives all records the age that they had when they went into the trash, where nobody could read them. That
// may have been before a restart, so only the wall clock can tell.
func (l *Log) resumeAging(pausedMs int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	nowMs := time.Now().UnixMilli()
	for _, s := range *l.segments.Load() {
		if was := s.appendedMs.Load(); max(was, pausedMs) < nowMs {
			s.setAppendTime(nowMs - max(pausedMs-was, 0))
		}
	}
}

// AppendTime returns a time at which all records of the slice had been appended. The slice must not be empty.
func (s *FileSlice) AppendTime() int64 { return s.seg.appendedMs.Load() }

// HasFutureTimestamps reports whether a producer has sent timestamps that were far ahead of their append.
func (l *Log) HasFutureTimestamps() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range *l.segments.Load() {
		if retention.IsFuture(s.maxTimestamp, s.appendedMs.Load()) {
			return true
		}
	}
	return false
}
