package commitlog

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/config"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/logfile"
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
	if !l.m.o.Hides {
		l.raiseFloor(offset)
	}
	l.producers.replicated(offset)
	l.updateUnstable()
	l.m.log.Debug("log start offset moved", "partition", l.tp.String(), "offset", offset, "reason", reason)
}

// retain deletes the segments that are below the log start or exceed the retention size or time, unless an undo needs
// them. It returns their number, and the offset up to which clients should see no records.
func (l *Log) retain(nowMs int64, n noted, g Grace) (deleted int, expired int64, err error) {
	present := n.cfg.Retention()
	kept := present
	if g.Former != nil {
		kept = present.Union(*g.Former)
		err = l.checkExpired(nowMs, kept)
	}
	if err := cmp.Or(err, l.checkExpired(nowMs, present)); err != nil {
		return 0, 0, l.ioError(err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.isAsNoted(n) {
		return 0, 0, nil
	}
	if g.Hides {
		n.start = min(n.start, g.From)
	}
	if g.Leads || n.copied {
		l.raiseFloor(min(n.start, l.start.Load()))
	}
	list := *l.segments.Load()
	deleted = max(floorSegment(list, l.floor.Load()), 0)
	// Kafka keeps the active segment until it rolls, which needs new records.
	if l.floor.Load() >= l.LogEndOffset() && l.active().size.Load() > 0 && (g.Erases || l.dir.volume.Status().Short) {
		deleted = len(list)
	}
	more, err := l.countExpired(list[deleted:], kept, nowMs)
	deleted += more
	if err = errors.Join(err, l.deleteOldest(deleted)); err == nil {
		expired, err = l.spare(nowMs, present, g)
	}
	if err == nil && present.Delete && present.Ms >= 0 {
		err = l.noteRetentionBlockLocked(n.cfg.RetentionMs)
	}
	return deleted, expired, l.ioError(err)
}

// spare returns the offset below which the log only has records because of a grace, and notes their size. If all have
// expired it rolls the log, as their deletion would.
func (l *Log) spare(nowMs int64, present config.Retention, g Grace) (upTo int64, err error) {
	if !g.Hides && g.Former == nil {
		l.hidden.spared.Store(0)
		return 0, nil
	}
	visible := l.visibleSegments()
	n, err := l.countExpired(visible, present, nowMs)
	if upTo = l.LogEndOffset(); n < len(visible) {
		upTo = max(visible[n].base, l.start.Load())
	} else if _, err := l.rollLocked(upTo); err != nil {
		return 0, err
	}
	spared := l.SizeBelow(upTo)
	if l.awaitsUndo(g) {
		spared = max(spared, l.SizeBelow(l.active().base))
	}
	l.hidden.spared.Store(spared)
	return upTo, err
}

// countExpired returns how many segments exceed the retention size or time, from the first of a list that ends with
// the active one. Their records are all below the high watermark (Kafka: UnifiedLog.deleteOldSegments).
func (l *Log) countExpired(list []*segment, r config.Retention, nowMs int64) (n int, _ error) {
	if !r.Delete || l.m.retentionPaused.Load() && !l.dir.volume.Status().Short {
		return 0, nil
	}
	hw, end, left := l.HighWatermark(), l.LogEndOffset(), sizeOf(list)
	for ; n < len(list); n++ {
		s, isActive := list[n], n+1 == len(list)
		if isActive && (hw < end || s.size.Load() == 0) || !isActive && hw < list[n+1].base {
			break
		}
		if left -= s.size.Load(); r.Bytes >= 0 && left >= r.Bytes {
			continue
		}
		if r.Ms < 0 {
			break
		}
		largest, err := s.largestTimestamp()
		if err != nil || nowMs-largest <= r.Ms || s.unchecked {
			return n, err
		}
	}
	return n, nil
}

// keepsAllRecords reports whether retention and compaction must leave the log unchanged for now.
func (l *Log) keepsAllRecords() bool { return l.kept.Load() || l.HasLostSegments() }

// deleteOldest deletes n segments. If the active segment is among them, it rolls the log first.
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
	l.noteRemovedMarkers(list[:n], list[n].base)
	return l.dropOldest(n)
}

// dropOldest removes n segments, but not the active one.
func (l *Log) dropOldest(n int) error {
	list := *l.segments.Load()
	first := list[n].base
	l.raiseStart(first, "retention")
	l.raiseFloor(first)
	l.setSegments(slices.Clone(list[n:]))
	if err := l.discard(list[:n]); err != nil {
		return err
	}
	return l.removeSnapshots(func(o int64) bool { return o < first })
}

// maybeFlushByTime flushes a log whose oldest unflushed record has waited for flush.ms. nowMs is the time of
// clock.Millis.
func (l *Log) maybeFlushByTime(nowMs int64) error {
	cfg := l.cfg.Load()
	if l.usable() != nil || time.Duration(nowMs-l.flushedMs.Load())*time.Millisecond < cfg.FlushMs {
		return nil
	}
	return l.ioError(l.flushTo(l.LogEndOffset()))
}

// checkExpired checks the largest timestamps of the segments that are too old. After a start these come from the time
// indexes, and a damaged index, such as one of zeros, must not cost records. If the segment's file was written that
// long ago, too, the two agree. Otherwise the batches decide. checkExpired reads them without the log's mutex.
func (l *Log) checkExpired(nowMs int64, r config.Retention) error {
	for r.Delete && r.Ms >= 0 {
		s, err := l.firstUnchecked(nowMs - r.Ms)
		if err != nil || s == nil {
			return err
		}
		if err := l.readTimestamps(s); err != nil {
			return err
		}
	}
	return nil
}

// firstUnchecked returns the oldest segment of which only the time index says that its records are older than a time.
// It returns nil if there is none.
func (l *Log) firstUnchecked(before int64) (*segment, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.usable() != nil || !l.onDisk.Load() || l.keepsAllRecords() {
		return nil, nil
	}
	firstVisible := l.visibleSegments()[0].base
	for _, s := range *l.segments.Load() {
		largest, err := s.largestTimestamp()
		if err != nil || largest >= before && s.base >= firstVisible {
			return nil, err
		}
		if !s.unchecked || largest >= before {
			continue
		}
		fi, err := l.dir.fs.Stat(s.path(logfile.LogSuffix))
		if err != nil {
			return nil, err
		}
		if fi.ModTime().UnixMilli() >= before {
			return s, nil
		}
		s.unchecked = false
	}
	return nil, nil
}

// readTimestamps reads a segment's largest timestamp from its batches. A damaged batch counts as written just now.
func (l *Log) readTimestamps(s *segment) error {
	if s.acquire() != nil {
		return nil // deleted in the meantime
	}
	defer s.release()
	largest, at := int64(-1), s.base
	err := s.headers(0, s.size.Load(), func(b batchAt) bool {
		if b.header.MaxTimestamp > largest {
			largest, at = b.header.MaxTimestamp, b.header.LastOffset()
		}
		return true
	})
	if err != nil && record.Code(err) == cluster.UnknownServerError {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	s.unchecked = false
	switch {
	case err != nil:
		s.maxTimestamp = time.Now().UnixMilli()
	case largest > s.maxTimestamp:
		s.maxTimestamp, s.maxTimestampAt = largest, at
		l.m.repairLater(s)
	}
	return nil
}

// repair rebuilds the indexes of a segment from its batches.
func (l *Log) repair(s *segment) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.repairLocked(s)
}

func (l *Log) repairLocked(s *segment) error {
	if l.usable() != nil || !slices.Contains(*l.segments.Load(), s) || !s.wrongIndex.Swap(false) {
		return nil
	}
	ld := &loader{l: l, files: map[string]int64{}}
	for _, kind := range []string{logfile.IndexSuffix, logfile.TimeIndexSuffix} {
		fi, err := l.dir.fs.Stat(s.path(kind))
		if err == nil {
			ld.files[logfile.Name(s.base, kind)] = fi.Size()
		} else if !isNotExist(err) {
			return err
		}
	}
	return ld.reindex(s)
}
