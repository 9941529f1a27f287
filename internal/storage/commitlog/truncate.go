package commitlog

import (
	"slices"
	"time"

	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/segment"
)

// TruncateTo removes every record at or after an offset. It reports whether there was any (Kafka:
// UnifiedLog.truncateTo). Acknowledged records are set aside.
//
// If the leader has lost committed records, the high watermark falls, and its checkpoint is written at once. A start
// would take the former one for evidence of a loss, or the records that were appended since for committed.
func (l *Log) TruncateTo(offset int64) (bool, error) {
	if offset < 0 {
		return false, refuse(cluster.InvalidRequest, "cannot truncate partition %s to a negative offset (%d)", l.tp, offset)
	}
	l.lockSegments()
	defer l.unlockSegments()
	if err := l.usable(); err != nil {
		return false, err
	}
	if end := l.LogEndOffset(); offset >= end {
		l.epochs.dropUnused(end)
		return false, nil
	}
	if err := l.keepAcknowledged(offset); err != nil {
		return false, l.ioError(err)
	}
	wasCommitted := l.HighWatermark() > offset
	var err error
	if keep := floorSegment(*l.segments.Load(), offset) + 1; keep == 0 {
		err = l.restartLocked(offset)
	} else {
		err = l.truncateLocked(keep, offset)
	}
	if err == nil && wasCommitted {
		err = l.m.checkpointHighWatermarks(l.dir, l.m.logsIn(l.dir))
	}
	return true, l.ioError(err)
}

// truncateLocked keeps the first n segments, and of these the records before an offset.
func (l *Log) truncateLocked(n int, offset int64) error {
	list := *l.segments.Load()
	last := list[n-1]
	if err := l.lowerCheckpoints(offset); err != nil {
		return err
	}
	if err := l.lowerStart(offset); err != nil {
		return err
	}
	l.touch(time.Now().UnixMilli())
	l.setSegments(slices.Clone(list[:n]))
	if err := l.segmentList.unlist(list[n-1:], segment.NotListed); err != nil {
		return err
	}
	// The removal of the later segments must be durable before this one is truncated. Otherwise a power cut in between
	// could leave a hole that looks like one from compaction.
	if err := l.discardDurably(list[n:]); err != nil {
		return err
	}
	if err := last.TruncateTo(offset, l.repairLocked); err != nil {
		return err
	}
	l.lowerEnd(OffsetMetadata{Offset: offset, SegmentBase: last.Base(), Position: last.Size()})
	if err := l.producers.removeSnapshots(func(o int64) bool { return o > offset }); err != nil {
		return err
	}
	l.epochs.truncateFromEnd(offset)
	l.m.later(l)
	if err := l.producers.rebuild(offset); err != nil {
		return err
	}
	l.producers.Replicated(l.HighWatermark()) // it may not move again, and readers would wait for ever
	l.updateUnstable()
	return nil
}

// lowerCheckpoints retires the entries in the journal, and durably lowers the recovery point before a truncation.
// Otherwise, after a crash, records that were appended later would count as durable. A running flush does not raise it
// again.
//
// The same holds for the cleaner's offset. If later records counted as compacted, the cleaner would remove their
// tombstones, but not the values that those have deleted.
func (l *Log) lowerCheckpoints(offset int64) error {
	if err := l.journal.retire(); err != nil {
		return err
	}
	l.marks.Lock()
	l.truncations.Add(1)
	l.marks.durable = OffsetMetadata{Position: -1}
	l.durable.Store(0)
	l.compacting.Store(min(l.compacting.Load(), offset))
	wasFlushed, wasCleaned := l.recovery.Load() > offset, l.cleaned.Load() > offset
	l.recovery.Store(min(l.recovery.Load(), offset))
	l.abortEnd.Store(min(l.abortEnd.Load(), offset))
	l.cleaned.Store(min(l.cleaned.Load(), offset))
	l.hidden.loadedStart.Store(min(l.hidden.loadedStart.Load(), offset))
	l.marks.cut = min(l.marks.cut, offset)
	l.marks.Unlock()
	if wasCleaned {
		if err := l.m.checkpointCleaned(l.dir, l.m.logsIn(l.dir)); err != nil {
			return err
		}
	}
	if !wasFlushed || !l.onDisk.Load() {
		return nil
	}
	return l.m.checkpointRecoveryPoints(l.dir, l.m.logsIn(l.dir))
}

// lowerEnd sets the end after a truncation.
func (l *Log) lowerEnd(end OffsetMetadata) {
	l.setEnd(end)
	l.marks.Lock()
	defer l.marks.Unlock()
	if hw := l.marks.hw; hw.SegmentBase == end.SegmentBase && hw.Position > end.Position {
		l.marks.hw.Position = -1
	}
}

// TruncateFullyAndStartAt removes all records. The next one gets the offset.
func (l *Log) TruncateFullyAndStartAt(offset int64) error {
	if offset < 0 {
		return refuse(cluster.InvalidRequest, "cannot start partition %s at a negative offset (%d)", l.tp, offset)
	}
	l.lockSegments()
	defer l.unlockSegments()
	if err := l.usable(); err != nil {
		return err
	}
	return l.ioError(l.restartLocked(offset))
}

// restartLocked empties the log. The next record gets the offset. That must be durable at every point. Otherwise, after
// a power cut, a follower could reuse offsets that groups have committed. So the checkpoint of log starts has the
// offset before the old segments are removed, and the new segment's name has it afterwards.
func (l *Log) restartLocked(offset int64) error {
	old := *l.segments.Load()
	if err := l.lowerCheckpoints(offset); err != nil {
		return err
	}
	if err := l.announceStart(offset); err != nil {
		return err
	}
	l.touch(time.Now().UnixMilli())
	if offset < old[0].Base() {
		if err := l.forgetRemovedMarkers(); err != nil {
			return err
		}
	}
	if err := l.discardDurably(old); err != nil {
		return err
	}
	s := l.newSegment(offset)
	if offset > 0 {
		if err := l.materialize(); err != nil {
			return err
		}
	}
	if err := l.makeSegmentFile(s); err != nil {
		return err
	}
	l.setSegments([]*segment.Segment{s})
	l.start.Store(offset)
	l.floor.Store(offset)
	l.hidden.lowerings.Add(1)
	l.emptied.Store(noOffset)
	l.marks.Lock()
	l.marks.end = OffsetMetadata{Offset: offset, SegmentBase: offset}
	l.marks.hw = l.marks.end
	l.dir.noteMovedMarks()
	l.marks.Unlock()
	l.epochs.clear()
	l.noteEnd(offset)
	l.m.later(l)
	l.producers.reset(offset)
	l.producers.snapEnd = 0
	l.unstable.Store(-1)
	return l.producers.removeSnapshots(func(int64) bool { return true })
}

// announceStart durably records the start of the log after it is emptied.
func (l *Log) announceStart(offset int64) error {
	if !l.onDisk.Load() {
		return nil
	}
	l.emptied.Store(offset)
	l.savedStart = offset
	return l.m.checkpointLogStarts(l.dir, l.m.logsIn(l.dir))
}

// makeSegmentFile durably creates the file of an empty segment, if the log has files.
func (l *Log) makeSegmentFile(s *segment.Segment) error {
	if !l.onDisk.Load() {
		return nil
	}
	if err := s.Create(); err != nil {
		return err
	}
	l.names.change()
	return l.syncNames()
}

// lowerStart durably lowers a start that is above an offset. Otherwise the next start would treat records that are
// appended there as deleted. The caller holds mu, or is loading the log.
func (l *Log) lowerStart(offset int64) error {
	if offset >= max(l.start.Load(), l.savedStart) {
		return nil
	}
	l.floor.Store(min(l.floor.Load(), offset))
	l.start.Store(min(l.start.Load(), offset))
	l.hidden.lowerings.Add(1)
	l.savedStart = min(l.savedStart, offset)
	if !l.onDisk.Load() {
		return nil
	}
	return l.m.checkpointLogStarts(l.dir, l.m.logsIn(l.dir))
}
