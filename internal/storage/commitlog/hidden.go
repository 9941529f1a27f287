package commitlog

import (
	"sync/atomic"

	"klamm/internal/storage/segment"
)

// A log has two first offsets. Clients see the records from its start on, and followers those from its floor on. The
// records in between are hidden: an undo shows them again by lowering the start, and moves no file. Only the retention
// check raises the floor. It is not stored, so a loaded log has it at its first segment until then.

// hiddenState is the part of a Log that concerns hidden records.
type hiddenState struct {
	lowerings atomic.Int64 // counts the times that the start has fallen
	// copied is set while the start comes from a leader. A replica that was away may have missed an undo.
	copied atomic.Bool
	// loadedStart is the start that the log was loaded with. The recovery point of its checkpoint may be lower.
	loadedStart atomic.Int64
}

// Floor returns the first offset that followers may read.
func (l *Log) Floor() int64 { return l.floor.Load() }

// FirstStoredOffset returns the base offset of the oldest segment, whose file also has records below the floor.
func (l *Log) FirstStoredOffset() int64 { return (*l.segments.Load())[0].Base() }

// visibleSegments leaves out the segments that Kafka would remove at its next retention check.
func (l *Log) visibleSegments() []*segment.Segment {
	list := *l.segments.Load()
	return list[max(floorSegment(list, l.start.Load()), 0):]
}

// VisibleSize is Size without the hidden segments.
func (l *Log) VisibleSize() int64 { return sizeOf(l.visibleSegments()) }

// SizeFromStart estimates the bytes of the records that clients see, without IO. It differs from VisibleSize in the
// first segment, of which it counts the share of the visible offsets. So deleted records stop counting at once, though
// their segment may stay for a week.
func (l *Log) SizeFromStart() int64 {
	list, end := l.visibleSegments(), l.LogEndOffset()
	if len(list) > 1 {
		end = list[1].Base()
	}
	base := list[0].Base()
	hidden := float64(l.start.Load()-base) / float64(max(end-base, 1))
	return sizeOf(list[1:]) + int64(float64(list[0].Size())*(1-min(max(hidden, 0), 1)))
}

// SizesFromStart yields the topic and the SizeFromStart of each available log.
func (m *Manager) SizesFromStart(yield func(topic string, bytes int64) bool) {
	for _, l := range m.sortedLogs() {
		if !l.isUnavailable() && !yield(l.tp.Topic, l.SizeFromStart()) {
			return
		}
	}
}

// VisibleSegments is Segments without the hidden ones.
func (l *Log) VisibleSegments() int { return len(l.visibleSegments()) }

func sizeOf(list []*segment.Segment) (sum int64) {
	for _, s := range list {
		sum += s.Size()
	}
	return sum
}

// SizeBelow returns the bytes of the segments whose records are all below an offset.
func (l *Log) SizeBelow(offset int64) int64 {
	list := *l.segments.Load()
	if offset >= l.LogEndOffset() {
		return sizeOf(list)
	}
	return sizeOf(list[:max(floorSegment(list, offset), 0)])
}

// Show lowers the start to an offset, or to the floor. The caller saves it with SaveLogStarts.
func (l *Log) Show(offset int64) error {
	l.lockSegments() // retention must not act on a verdict from before the undo
	defer l.unlockSegments()
	if err := l.usable(); err != nil {
		return err
	}
	start := l.start.Load()
	if offset = max(offset, l.floor.Load()); offset < start {
		l.savedStart = max(l.savedStart, start)
		l.start.Store(offset)
		l.hidden.lowerings.Add(1) // after the start, since newRetentionCheck reads it before
		l.retained.forUndo.Store(nil)
		l.updateUnstable()
	}
	return nil
}

// CopyStart gives a follower's log the start of its leader, as far as it has the records.
func (l *Log) CopyStart(offset int64, mayFall bool) (err error) {
	switch start := l.start.Load(); {
	case offset > start:
		err = l.MaybeIncrementLogStartOffset(min(offset, l.HighWatermark()), "leader's log start offset moved")
	case mayFall && offset >= 0 && max(offset, l.floor.Load()) < start:
		err = l.Show(offset)
	}
	if err == nil && !l.hidden.copied.Load() {
		l.hidden.copied.Store(true)
	}
	return err
}

// HasLeadersStart reports whether CopyStart was called since the log was loaded, and since the last DoubtStart.
func (l *Log) HasLeadersStart() bool { return l.hidden.copied.Load() }

// DoubtStart notes that the replica no longer hears from a leader. Unless it leads, it then keeps its hidden records
// until the next CopyStart.
func (l *Log) DoubtStart() { l.hidden.copied.Store(false) }

// durableStart returns the start, as far as the records below it are durable. No higher one may be saved: a power cut
// would leave a gap among the hidden records, which an undo would show.
func (l *Log) durableStart() int64 {
	return min(l.LogStartOffset(), max(l.DurableEnd(), l.hidden.loadedStart.Load(), l.FirstStoredOffset()))
}

// raiseFloor gives up the records below an offset that is not above the start. The caller holds mu.
func (l *Log) raiseFloor(offset int64) {
	if offset <= l.floor.Load() {
		return
	}
	l.floor.Store(offset)
	l.epochs.truncateFromStart(offset)
	l.m.later(l)
	l.producers.mapEnd = max(l.producers.mapEnd, offset)
}

// loadStart sets the start of a log that is being loaded, and the floor below it.
func (l *Log) loadStart(offset int64) {
	l.start.Store(offset)
	l.hidden.loadedStart.Store(offset)
	l.floor.Store(min(offset, max(l.floor.Load(), l.FirstStoredOffset())))
}
