package commitlog

import (
	"time"

	"klamm/internal/storage/retention"
	"klamm/internal/storage/segment"
)

// Retention counts from the append of a record, because its timestamp is whatever the producer says. Kafka's formats
// have no place for that time, so a segment's append time, that of its last record, is the modification time of its
// file. Whoever copies records passes the time on: a leader to its followers, a move, the cleaner and the backup.
// Otherwise each copy would keep them for another retention, and need twice the space. Where the time gets lost, as in
// a crash or with cp, the file is younger than its records, so they stay longer. docs/internals/retention.md has more.

// numbersOf describes segments for package retention. The caller holds the log's mutex.
func numbersOf(list []*segment.Segment, nowMs int64) []retention.Segment {
	out := make([]retention.Segment, len(list))
	for i := len(list) - 1; i >= 0; i-- {
		s, appendedMs := list[i], list[i].AppendTime()
		if i < len(list)-1 && retention.IsFuture(appendedMs, nowMs) { // the broker's clock was ahead
			appendedMs = min(appendedMs, out[i+1].NewestMs)
		}
		out[i] = retention.Segment{Base: s.Base(), Bytes: s.Size(), NewestMs: retention.Newest(appendedMs, s.MaxTimestamp(), nowMs)}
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
		if was := s.AppendTime(); max(was, pausedMs) < nowMs {
			s.SetAppendTime(nowMs - max(pausedMs-was, 0))
		}
	}
}

// HasFutureTimestamps reports whether a producer has sent timestamps that were far ahead of their append.
func (l *Log) HasFutureTimestamps() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range *l.segments.Load() {
		if retention.IsFuture(s.MaxTimestamp(), s.AppendTime()) {
			return true
		}
	}
	return false
}
