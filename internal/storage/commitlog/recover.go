package commitlog

import (
	"errors"
	"fmt"
	"syscall"
	"time"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/logfile"
)

// recover checks the segments from the recovery point on and cuts the log at the first bad batch. It returns the log
// end offset.
func (ld *loader) recover() (int64, error) {
	l := ld.l
	began := time.Now()
	list := *l.segments.Load()
	first := ld.recoverFrom()
	base := list[first].base
	ld.recoveredFrom = base
	// Do not trust later snapshots: they may not have reached the disk before the crash.
	doubtful := l.producers.setAsideSnapshots(base)
	if err := l.rebuildProducers(max(base, l.floor.Load())); err != nil {
		return 0, err
	}
	end := base
	for i := first; i < len(list); i++ {
		s := list[i]
		if ld.hole(end, s) {
			c := cutOff{why: fmt.Sprintf("the records from %d to %d were lost in a power cut", end, s.base-1), offset: end, rest: list[i:]}
			if err := ld.cut(list, i, c); err != nil {
				return 0, err
			}
			break
		}
		if i > first {
			// Compaction only works below the recovery point. So the gap is a loss, or was copied from a leader.
			if s.base > max(end, ld.at.recoveryPoint) {
				ld.beforeGaps = append(ld.beforeGaps, beforeGap{list[i-1], end})
			}
			l.producers.mapEnd = s.base
			if err := l.takeSnapshot(); err != nil {
				return 0, err
			}
		}
		next, valid, bad, err := ld.recoverSegment(s)
		if err != nil {
			return 0, fmt.Errorf("recover segment %s/%s: %w", l.dir.path, s.path(logfile.LogSuffix), err)
		}
		end = next
		if bad != nil {
			c := cutOff{why: bad.Error(), offset: end, tail: s, from: valid, size: ld.files[logfile.Name(s.base, logfile.LogSuffix)], rest: list[i+1:]}
			if err := ld.cut(list, i+1, c); err != nil {
				return 0, err
			}
			break
		}
		if i < len(list)-1 {
			if err := s.seal(); err != nil {
				return 0, err
			}
		}
	}
	l.producers.mapEnd = end
	if err := l.confirmSnapshots(doubtful); err != nil {
		return 0, err
	}
	l.m.log.Debug("recovered a log", "partition", l.tp.String(), "from", ld.at.recoveryPoint, "to", end, "duration", time.Since(began))
	return end, nil
}

// hole reports whether records are missing before a segment that recovery has reached. A power cut may keep a segment
// and lose the end of the previous one. (Kafka accepts such a log.) Compaction leaves gaps, too, also in logs that are
// not compacted any more. So a gap only counts as a loss above the recovery point, after a possible power cut, and in a
// log that is not known to have gaps. A leader has to confirm other gaps: see checkSegments.
func (ld *loader) hole(end int64, s *segment) bool {
	return s.base > max(end, ld.at.recoveryPoint) && ld.at.pointKnown && ld.l.dir.history.PowerCut && !ld.l.hasGaps &&
		!ld.l.cfg.Load().Compact && !cluster.IsInternalTopic(ld.l.tp.Topic)
}

// cut sets a part of the log aside and removes it from the log, which keeps the first segments.
func (ld *loader) cut(list []*segment, keep int, c cutOff) error {
	if err := ld.l.setAside(c); err != nil && !(errors.Is(err, syscall.ENOSPC) && c.isTorn()) {
		return err
	}
	ld.l.setSegments(list[:keep:keep])
	if c.tail == nil {
		return nil
	}
	return c.tail.truncateFile(c.from)
}

// isTorn reports whether the cut part is only the beginning of one batch.
func (c *cutOff) isTorn() bool {
	if c.tail == nil || len(c.rest) > 0 {
		return false
	}
	f, err := c.tail.file(logfile.LogSuffix, false)
	if err != nil {
		return false
	}
	var b [record.HeaderSize]byte
	n, err := readFull(f, b[:], c.from)
	if err != nil || n < len(b) {
		return err == nil
	}
	h, err := record.ParseHeader(b[:])
	return err == nil && c.from+int64(h.Size()) > c.size
}

// recoverSegment reads a whole segment and rebuilds its indexes (Kafka: LogSegment.recover). It returns the offset and
// the position after the last good batch, and in bad the reason if that is not the segment's end. A damaged batch below
// the recovery point does not end the segment. The batch was durable, so no interrupted write has caused the damage,
// and the records after it are still valid.
func (ld *loader) recoverSegment(s *segment) (next, valid int64, bad, err error) {
	l := ld.l
	next = s.base
	size := s.size.Load()
	if err := ld.resetAborted(s); err != nil {
		return 0, 0, nil, err
	}
	s.forgetIndexes()
	if size == 0 {
		return next, 0, nil, ld.finishIndexes(s)
	}
	f, err := s.file(logfile.LogSuffix, true)
	if err != nil {
		return 0, 0, nil, err
	}
	interval := l.cfg.Load().IndexIntervalBytes
	valid, err = scanBatches(f, 0, size, false, func(pos int64, b record.Batch) error {
		if b.BaseOffset < next || !s.fits(b.LastOffset()) {
			return fmt.Errorf("%w: offset %d after %d", errCorrupt, b.BaseOffset, next)
		}
		damage := b.Validate()
		if damage != nil && b.NextOffset() > ld.at.recoveryPoint {
			return fmt.Errorf("%w at byte %d: %w", errCorrupt, pos, damage)
		}
		next = b.NextOffset()
		if err := s.note(&b.BatchHeader, pos, interval); err != nil {
			return err
		}
		ld.noteEpoch(&b.BatchHeader)
		if damage != nil {
			l.m.log.Error("a batch that was already flushed is damaged: it cannot be read. Check the disk", "partition", l.tp.String(), "dir", l.dir.path, "offset", b.BaseOffset,
				"err", damage)
			return nil
		}
		return ld.replay(s, b)
	})
	if err != nil && !errors.Is(err, errCorrupt) {
		return 0, 0, nil, err
	}
	if record.Code(err) == cluster.UnsupportedForMessageFormat {
		if old, rerr := hasOldMessage(f, valid, size); old || rerr != nil {
			return 0, 0, nil, errors.Join(rerr, errOldMessages)
		}
	}
	s.size.Store(valid)
	return next, valid, err, ld.finishIndexes(s)
}

// finishIndexes completes the indexes that were built from a segment's batches. Like Kafka's LogSegment.recover it adds
// the largest timestamp. It corrects the index files if they differ.
func (ld *loader) finishIndexes(s *segment) error {
	if err := s.indexTime(); err != nil {
		return err
	}
	for _, x := range []*index{&s.offsets, &s.times} {
		size, exists := ld.files[logfile.Name(s.base, x.name)]
		if exists {
			s.files.made[fileSlot(x.name)] = true
		}
		if err := x.rebuilt(size); err != nil {
			return err
		}
	}
	return nil
}

func (ld *loader) resetAborted(s *segment) error {
	s.aborted.set(nil)
	if _, ok := ld.files[logfile.Name(s.base, logfile.TxnIndexSuffix)]; !ok {
		return nil
	}
	f, err := s.file(logfile.TxnIndexSuffix, true)
	if err != nil {
		return err
	}
	return f.Truncate(0)
}

// replay updates the producers and the transaction index with a recovered batch.
func (ld *loader) replay(s *segment, b record.Batch) error {
	p := &ld.l.producers
	if b.NextOffset() <= p.mapEnd {
		return nil // below the log's start
	}
	if err := p.replay(b); err != nil {
		return fmt.Errorf("%w: %w", errCorrupt, err)
	}
	if p.Aborts() {
		ld.l.abortEnd.Store(max(ld.l.abortEnd.Load(), b.NextOffset()))
	}
	return p.EndTxns(s.aborted.append)
}
