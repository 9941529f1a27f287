package commitlog

import (
	"errors"
	"fmt"
	"syscall"
	"time"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/logfile"
	"klamm/internal/storage/segment"
)

// recover checks the segments from the recovery point on and cuts the log at the first bad batch. It returns the log
// end offset.
func (ld *loader) recover() (int64, error) {
	l := ld.l
	began := time.Now()
	list := *l.segments.Load()
	first := ld.recoverFrom()
	base := list[first].Base()
	ld.recoveredFrom = base
	// Do not trust later snapshots: they may not have reached the disk before the crash.
	doubtful := l.producers.setAsideSnapshots(base)
	if err := l.producers.rebuild(max(base, l.floor.Load())); err != nil {
		return 0, err
	}
	end := base
	for i := first; i < len(list); i++ {
		s := list[i]
		if ld.hole(end, s) {
			c := cutOff{why: fmt.Sprintf("the records from %d to %d were lost in a power cut", end, s.Base()-1), offset: end, rest: list[i:]}
			if err := ld.cut(list, i, c); err != nil {
				return 0, err
			}
			break
		}
		if i > first {
			// Compaction only works below the recovery point. So the gap is a loss, or was copied from a leader.
			if s.Base() > max(end, ld.at.recoveryPoint) {
				ld.beforeGaps = append(ld.beforeGaps, beforeGap{list[i-1], end})
			}
			l.producers.mapEnd = s.Base()
			if err := l.producers.takeSnapshot(); err != nil {
				return 0, err
			}
		}
		next, valid, bad, err := ld.recoverSegment(s)
		if err != nil {
			return 0, fmt.Errorf("recover segment %s/%s: %w", l.dir.path, s.Path(logfile.LogSuffix), err)
		}
		end = next
		if bad != nil {
			c := cutOff{why: bad.Error(), offset: end, tail: s, from: valid, size: ld.files[logfile.Name(s.Base(), logfile.LogSuffix)], rest: list[i+1:]}
			if err := ld.cut(list, i+1, c); err != nil {
				return 0, err
			}
			break
		}
		if i < len(list)-1 {
			if err := s.Seal(); err != nil {
				return 0, err
			}
		}
	}
	l.producers.mapEnd = end
	if err := l.producers.confirmSnapshots(doubtful); err != nil {
		return 0, err
	}
	l.m.log.Debug("recovered a log", "partition", l.tp.String(), "from", ld.at.recoveryPoint, "to", end, "duration", time.Since(began))
	return end, nil
}

// hole reports whether records are missing before a segment that recovery has reached. A power cut may keep a segment
// and lose the end of the previous one. (Kafka accepts such a log.) Compaction leaves gaps, too, also in logs that are
// not compacted any more. So a gap only counts as a loss above the recovery point, after a possible power cut, and in a
// log that is not known to have gaps. A leader has to confirm other gaps: see checkSegments.
func (ld *loader) hole(end int64, s *segment.Segment) bool {
	return s.Base() > max(end, ld.at.recoveryPoint) && ld.at.pointKnown && ld.l.dir.history.PowerCut && !ld.l.hasGaps &&
		!ld.l.cfg.Load().Compact && !cluster.IsInternalTopic(ld.l.tp.Topic)
}

// cut sets a part of the log aside and removes it from the log, which keeps the first segments.
func (ld *loader) cut(list []*segment.Segment, keep int, c cutOff) error {
	if err := setAside(ld.l, c); err != nil && !(errors.Is(err, syscall.ENOSPC) && c.isTorn()) {
		return err
	}
	ld.l.setSegments(list[:keep:keep])
	if c.tail == nil {
		return nil
	}
	return c.tail.TruncateFile(c.from)
}

// isTorn reports whether the cut part is only the beginning of one batch.
func (c *cutOff) isTorn() bool {
	if c.tail == nil || len(c.rest) > 0 {
		return false
	}
	f, err := c.tail.File()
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

// recoverSegment reads a whole segment, and rebuilds its indexes, leader epochs and producers. It returns the offset
// and the position after the last good batch, and in bad the reason if that is not the segment's end.
func (ld *loader) recoverSegment(s *segment.Segment) (next, valid int64, bad, err error) {
	l := ld.l
	if err := s.TxnIndex().Clear(ld.hasTxnIndex(s)); err != nil {
		return 0, 0, nil, err
	}
	next, valid, err = s.Recover(ld.at.recoveryPoint, l.cfg.Load().IndexIntervalBytes, func(b record.Batch, damage error) error {
		ld.noteEpoch(&b.BatchHeader)
		if damage != nil {
			l.m.log.Error("a batch that was already flushed is damaged: it cannot be read. Check the disk", "partition", l.tp.String(), "dir", l.dir.path, "offset", b.BaseOffset,
				"err", damage)
			return nil
		}
		return ld.replay(s, b)
	})
	if err != nil && !errors.Is(err, segment.ErrCorrupt) {
		return 0, 0, nil, err
	}
	if record.Code(err) == cluster.UnsupportedForMessageFormat {
		f, rerr := s.File()
		old := false
		if rerr == nil {
			old, rerr = hasOldMessage(f, valid, s.Size())
		}
		if old || rerr != nil {
			return 0, 0, nil, errors.Join(rerr, errOldMessages)
		}
	}
	return next, valid, err, s.FinishRecovery(valid, ld.files)
}

// replay updates the producers and the transaction index with a recovered batch.
func (ld *loader) replay(s *segment.Segment, b record.Batch) error {
	p := &ld.l.producers
	if b.NextOffset() <= p.mapEnd {
		return nil // below the log's start
	}
	if err := p.replay(b); err != nil {
		return fmt.Errorf("%w: %w", segment.ErrCorrupt, err)
	}
	if p.Aborts() {
		ld.l.abortEnd.Store(max(ld.l.abortEnd.Load(), b.NextOffset()))
	}
	return p.EndTxns(s.TxnIndex().Append)
}
