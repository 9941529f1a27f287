package commitlog

import (
	"slices"

	"klamm/internal/protocol/cluster"
)

// MaybeIncrementLogStartOffset raises the log's start (DeleteRecords, or the start of a leader). Lower offsets have no
// effect. For an offset above the high watermark the error is OFFSET_OUT_OF_RANGE.
func (l *Log) MaybeIncrementLogStartOffset(offset int64, reason string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.usable(); err != nil {
		return err
	}
	if hw := l.HighWatermark(); offset > hw {
		return refuse(cluster.OffsetOutOfRange, "Cannot increment the log start offset to %d of partition %s since it is larger than the high watermark %d", offset, l.tp, hw)
	}
	l.raiseStart(offset, reason)
	return nil
}

// raiseStart does the work of MaybeIncrementLogStartOffset. The caller holds mu and has checked that the offset is not
// above the high watermark.
func (l *Log) raiseStart(offset int64, reason string) {
	if offset <= l.start.Load() {
		return
	}
	// Kafka raises the recovery point, too, without a flush. A power cut could then remove the end of the segment.
	l.start.Store(offset)
	l.producers.Replicated(offset)
	l.updateUnstable()
	l.m.log.Debug("log start offset moved", "partition", l.tp.String(), "offset", offset, "reason", reason)
}

// deleteOldest deletes n segments. If the active segment is among them, it rolls the log first. The caller has called
// lockSegments, and the log may grow during the call.
func (l *Log) deleteOldest(n int) error {
	if n == 0 {
		return nil
	}
	if n == l.Segments() {
		if _, err := l.rollLocked(l.LogEndOffset()); err != nil {
			return err
		}
	}
	list := *l.segments.Load()
	_ = l.besideAppends(func() error { // old segments are rarely in the page cache
		l.noteRemovedMarkers(list[:n], list[n].Base())
		return nil
	})
	return l.besideAppends(l.dropOldest(n))
}

// dropOldest takes n segments out of the log, but not the active one. The result removes their files, and needs no mu.
func (l *Log) dropOldest(n int) (removeFiles func() error) {
	list := *l.segments.Load()
	first := list[n].Base()
	l.raiseStart(first, "retention")
	l.raiseFloor(first)
	l.setSegments(slices.Clone(list[n:]))
	snapshots := l.producers.forgetSnapshots(func(o int64) bool { return o < first })
	return func() error {
		if err := l.discard(list[:n]); err != nil {
			return err
		}
		return l.producers.unlinkSnapshots(snapshots)
	}
}
