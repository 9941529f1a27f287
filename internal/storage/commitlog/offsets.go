package commitlog

import (
	"errors"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/segment"
)

// The special timestamps of ListOffsets.
const (
	LatestTimestamp        int64 = -1
	EarliestTimestamp      int64 = -2
	MaxTimestamp           int64 = -3
	EarliestLocalTimestamp int64 = -4
	LatestTieredTimestamp  int64 = -5
)

// TimestampOffset is a record's timestamp and offset for ListOffsets.
type TimestampOffset struct {
	Timestamp   int64 // -1 for the special timestamps
	Offset      int64
	LeaderEpoch cluster.LeaderEpoch // NoLeaderEpoch if unknown
}

// OffsetForTimestamp returns the first record whose timestamp is at or after ts, or the offset that a special timestamp
// stands for. ok is false if there is no such record (Kafka: UnifiedLog.fetchOffsetByTimestamp). pace may be nil.
// It is called without locks held while a large batch is decompressed, and may block.
func (l *Log) OffsetForTimestamp(ts int64, pace func()) (found TimestampOffset, ok bool, err error) {
	if err := l.usable(); err != nil {
		return found, false, err
	}
	switch ts {
	case LatestTimestamp:
		e, _ := l.epochs.latest()
		return TimestampOffset{-1, l.LogEndOffset(), e.Epoch}, true, nil
	case EarliestTimestamp, EarliestLocalTimestamp:
		start := l.start.Load()
		epoch, _ := l.epochs.forOffset(start)
		return TimestampOffset{-1, start, epoch}, true, nil
	case LatestTieredTimestamp: // there is no tiered storage
		return TimestampOffset{-1, -1, cluster.NoLeaderEpoch}, true, nil
	}
	for _, s := range *l.segments.Load() {
		if err := s.ConfirmMaxTimestamp(l.repair); err != nil {
			return found, false, l.ioError(err)
		}
	}
	for {
		l.mu.Lock()
		view := timesOf(l.visibleSegments())
		l.mu.Unlock()
		if ts == MaxTimestamp {
			found, ok, err = maxTimestampRecord(view, pace)
		} else {
			found, ok, err = searchTimestamp(view, ts, l.start.Load(), pace)
		}
		if err == errLogGone && l.usable() == nil {
			continue // a segment was replaced or deleted in the meantime
		}
		return found, ok, l.ioError(err)
	}
}

// segmentTimes is a segment with its largest timestamp and size at one moment.
type segmentTimes struct {
	seg          *segment.Segment
	max, largest int64 // largest is the append time if no record has a timestamp
	maxAt        int64
	size         int64
}

// timesOf needs the log's mutex.
func timesOf(list []*segment.Segment) []segmentTimes {
	out := make([]segmentTimes, 0, len(list))
	for _, s := range list {
		out = append(out, segmentTimes{s, s.MaxTimestamp(), s.LargestTimestamp(), s.MaxTimestampAt(), s.Size()})
	}
	return out
}

// searchTimestamp searches each segment that may have the record. (Kafka only searches the first one, whose record may
// be below the log's start.)
func searchTimestamp(view []segmentTimes, ts, start int64, pace func()) (found TimestampOffset, ok bool, err error) {
	for i, t := range view {
		if t.largest < ts || i+1 < len(view) && view[i+1].seg.Base() <= start {
			continue
		}
		if found, ok, err = t.search(ts, start, pace); ok || err != nil {
			return found, ok, err
		}
	}
	return found, false, nil
}

func (t segmentTimes) search(ts, start int64, pace func()) (found TimestampOffset, ok bool, err error) {
	s := t.seg
	if !s.Acquire() {
		return found, false, errLogGone
	}
	defer s.Release()
	from, err := t.searchStart(ts, start)
	if err != nil {
		return found, false, err
	}
	return firstRecord(s, from, t.size, pace, func(b *record.Batch) bool { return b.MaxTimestamp >= ts && b.LastOffset() >= start },
		func(r *record.Record) bool { return r.Timestamp >= ts && r.Offset >= start })
}

// searchStart returns a position before which all records are older than ts or below the log's start.
func (t segmentTimes) searchStart(ts, start int64) (from int64, err error) {
	s := t.seg
	from, err = s.PositionBefore(ts)
	if err != nil || start <= s.Base() {
		return from, err
	}
	first, found, err := s.Find(start, s.Size())
	if !found {
		return t.size, err
	}
	return max(from, first.Position), err
}

func maxTimestampRecord(view []segmentTimes, pace func()) (found TimestampOffset, ok bool, err error) {
	best := view[0]
	for _, t := range view[1:] {
		if t.max > best.max {
			best = t
		}
	}
	if best.max < 0 {
		return found, false, nil
	}
	s := best.seg
	if !s.Acquire() {
		return found, false, errLogGone
	}
	defer s.Release()
	from, err := s.PositionOfTime(best.max, best.maxAt)
	if err != nil {
		return found, false, err
	}
	return firstRecord(s, from, best.size, pace, func(b *record.Batch) bool { return b.MaxTimestamp == best.max },
		func(r *record.Record) bool { return r.Timestamp == best.max })
}

var errStop = errors.New("stop")

// firstRecord returns the first record from a position on that matches, in a batch that matches. With LogAppendTime it
// returns the first record of the batch. The caller has acquired the segment.
func firstRecord(s *segment.Segment, from, size int64, pace func(), inBatch func(*record.Batch) bool, match func(*record.Record) bool) (found TimestampOffset, ok bool, err error) {
	if from >= size {
		return found, false, nil // also for a log that was never written, which has no file
	}
	err = s.Scan(from, size, false, func(b record.Batch) error {
		if !inBatch(&b) {
			return nil
		}
		err := b.ForEachStamp(pace, func(r *record.Record) error {
			if !match(r) {
				return nil
			}
			found, ok = TimestampOffset{r.Timestamp, r.Offset, cluster.LeaderEpoch(b.PartitionLeaderEpoch)}, true
			return errStop
		})
		return err
	})
	if errors.Is(err, errStop) {
		err = nil
	}
	return found, ok, err
}
