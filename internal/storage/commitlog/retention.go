package commitlog

import (
	"slices"
	"time"

	"klamm/internal/protocol/cluster"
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
	l.epochs.truncateFromStart(offset)
	l.m.later(l)
	p := &l.producers
	p.replicated(offset)
	p.mapEnd = max(p.mapEnd, offset)
	l.updateUnstable()
	l.m.log.Debug("log start offset moved", "partition", l.tp.String(), "offset", offset, "reason", reason)
}

// applyRetention deletes the segments that are below the log start or exceed the retention size or time. It returns
// their number.
func (l *Log) applyRetention(nowMs int64) (int, error) {
	if err := l.checkExpired(nowMs); err != nil {
		return 0, l.ioError(err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.usable() != nil || !l.onDisk.Load() || l.keepsAllRecords() {
		return 0, nil
	}
	cfg := l.cfg.Load()
	deleted, err := l.deleteOldest("log start offset", func(_, next *segment) (bool, error) {
		if next == nil { // Kafka keeps the active segment until it rolls, which needs new records
			return l.LogEndOffset() <= l.start.Load() && l.dir.volume.Status().Short, nil
		}
		return next.base <= l.start.Load(), nil
	})
	if err != nil || !cfg.Delete {
		return deleted, l.ioError(err)
	}
	if excess := l.Size() - cfg.RetentionBytes; cfg.RetentionBytes >= 0 && excess >= 0 {
		n, err := l.deleteOldest("retention size", func(s, _ *segment) (bool, error) {
			size := s.size.Load()
			if excess < size {
				return false, nil
			}
			excess -= size
			return true, nil
		})
		deleted += n
		if err != nil {
			return deleted, l.ioError(err)
		}
	}
	if cfg.RetentionMs < 0 {
		return deleted, nil
	}
	n, err := l.deleteOldest("retention time", func(s, _ *segment) (bool, error) {
		largest, err := s.largestTimestamp()
		return err == nil && nowMs-largest > cfg.RetentionMs.Milliseconds() && !s.unchecked, err
	})
	if err == nil {
		err = l.noteRetentionBlockLocked(cfg.RetentionMs)
	}
	return deleted + n, l.ioError(err)
}

// keepsAllRecords reports whether retention and compaction must leave the log unchanged for now.
func (l *Log) keepsAllRecords() bool { return l.kept.Load() || l.HasLostSegments() }

// deleteOldest deletes the oldest segments for which give returns true and whose records are all below the high
// watermark (Kafka: UnifiedLog.deleteOldSegments). If the active segment is among them, it rolls the log first.
func (l *Log) deleteOldest(reason string, give func(s, next *segment) (bool, error)) (int, error) {
	list := *l.segments.Load()
	hw, end := l.HighWatermark(), l.LogEndOffset()
	n := 0
	for ; n < len(list); n++ {
		var next *segment
		upper := end
		if n+1 < len(list) {
			next = list[n+1]
			upper = next.base
		}
		if hw < upper || next == nil && list[n].size.Load() == 0 {
			break
		}
		ok, err := give(list[n], next)
		if err != nil {
			return 0, err
		}
		if !ok {
			break
		}
	}
	if n == 0 {
		return 0, nil
	}
	if n == len(list) {
		if _, err := l.rollLocked(end); err != nil {
			return 0, err
		}
		list = *l.segments.Load()
	}
	gone := list[:n]
	l.raiseStart(list[n].base, reason)
	l.setSegments(slices.Clone(list[n:]))
	if err := l.discard(gone); err != nil {
		return n, err
	}
	first := list[n].base
	return n, l.removeSnapshots(func(o int64) bool { return o < first })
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
func (l *Log) checkExpired(nowMs int64) error {
	for cfg := l.cfg.Load(); cfg.Delete && cfg.RetentionMs >= 0; {
		s, err := l.firstUnchecked(nowMs - cfg.RetentionMs.Milliseconds())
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
	for _, s := range *l.segments.Load() {
		largest, err := s.largestTimestamp()
		if err != nil || largest >= before {
			return nil, err
		}
		if !s.unchecked {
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
