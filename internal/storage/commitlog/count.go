package commitlog

import (
	"context"

	"klamm/internal/base/vfs"
	"klamm/internal/storage/logfile"
	"klamm/internal/storage/segment"
)

// Not every offset is a record: transaction markers have one, too, and compaction leaves gaps. A consumer that commits
// the offset after its last record stands before a marker. So that it does not seem to have missed a record, a log
// remembers the markers at the end of the segments that it has removed.

// MarkersInARow is the longest run of transaction markers that is looked for.
const MarkersInARow = 100

// CountRecords returns the number of records from one offset up to another, including hidden and aborted ones. It
// reads at most some batch headers. Offsets about which it knows nothing count as records, and exact is then false.
func (l *Log) CountRecords(ctx context.Context, from, to int64, batches int) (n int64, exact bool) {
	if from >= to {
		return 0, true
	}
	if l.usable() != nil || l.HasLostSegments() || to > l.HighWatermark() || ctx.Err() != nil {
		return to - from, false
	}
	list := *l.segments.Load()
	if first := list[0].Base(); from < first {
		n, from = max(min(to, l.removedMarkersFrom(first))-from, 0), first
	}
	exact = n == 0
	for _, s := range list[floorSegment(list, from):] {
		if from >= to || s.Base() >= to {
			break
		}
		gaveUp := false
		err := headersFrom(l, s, from, func(b segment.BatchAt) bool {
			if gaveUp = batches <= 0 || ctx.Err() != nil; gaveUp {
				return false
			}
			h := &b.Header
			if inside := min(h.NextOffset(), to) - max(h.BaseOffset, from); inside > 0 && !h.IsControl() {
				records, offsets := int64(h.NumRecords), h.NextOffset()-h.BaseOffset
				if h.BaseOffset < l.LogStartOffset() && !l.Config().Compact {
					records = offsets // also after an erasure, since groups may have missed them
				}
				n, exact = n+min(inside, records), exact && (inside == offsets || records == offsets)
			}
			from, batches = h.NextOffset(), batches-1
			return from < to
		})
		if err != nil || gaveUp {
			return n + to - from, false
		}
	}
	return n, exact
}

// headersFrom is like Segment.Headers, from the first batch that ends at or after an offset. It acquires the segment.
func headersFrom(l *Log, s *segment.Segment, offset int64, fn func(segment.BatchAt) bool) error {
	size := s.Size()
	if size == 0 {
		return nil
	}
	if !s.Acquire() {
		return errLogGone
	}
	defer s.Release()
	first, found, err := s.Find(max(offset, s.Base()), size)
	if err == nil && found {
		err = s.Headers(first.Position, size, fn)
	}
	return l.ioError(err)
}

// removedMarkersFrom returns the offset from which the log had only markers, up to the base of its first segment.
func (l *Log) removedMarkersFrom(base int64) int64 {
	data, _ := vfs.ReadFile(l.dir.fs, l.path(logfile.RemovedMarkers)) // without it, the offsets count as records
	if from, to, ok := logfile.DecodeRemovedMarkers(data); ok && to == base {
		return from
	}
	return base
}

// noteRemovedMarkers is called before the removal of the oldest segments, which end at an offset. It ignores errors,
// because the removal may be what a full disk needs. The caller holds mu.
func (l *Log) noteRemovedMarkers(list []*segment.Segment, end int64) {
	from := end
	for from > max(list[0].Base(), end-MarkersInARow) && hasMarkerAt(l, list[floorSegment(list, from-1)], from-1) {
		from--
	}
	if from == list[0].Base() {
		from = l.removedMarkersFrom(from)
	}
	if from < end {
		_ = vfs.WriteFile(l.dir.fs, l.path(logfile.RemovedMarkers), logfile.EncodeRemovedMarkers(from, end))
	}
}

func hasMarkerAt(l *Log, s *segment.Segment, offset int64) (is bool) {
	err := headersFrom(l, s, offset, func(b segment.BatchAt) bool {
		is = b.Header.IsControl() && b.Header.BaseOffset == offset
		return false
	})
	return err == nil && is
}

// forgetRemovedMarkers is called before the log starts at an offset below its first segment, since records may then
// get the markers' offsets. The caller holds mu.
func (l *Log) forgetRemovedMarkers() error {
	return removeIfThere(l.dir.fs.Remove(l.path(logfile.RemovedMarkers)))
}
