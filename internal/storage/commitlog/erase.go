package commitlog

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"

	"klamm/internal/base/background"
	"klamm/internal/storage/segment"
)

// Erasure asks a log to remove from its files now what it may lose anyway. It never raises the floor, and allows no
// compaction that retention.Judge forbids. The files show whether it is done, so an old one changes nothing.
type Erasure struct {
	AtMs  int64 // tells a repeated purge from the same one
	Start int64 // no file may have earlier records
	End   int64 // a compacted log is compacted up to here
	// Recompacts asks for one compaction even without new records, which removes the tombstones that are due.
	Recompacts bool
}

// erasure is an Erasure with its progress. The cleaner takes the steps, because only it may rewrite segments.
type erasure struct {
	Erasure
	log *Log
	// truncations are those of the log when this began. After another one it may copy erased records again.
	truncations int64
	done        atomic.Bool
	failed      atomic.Bool // it waits for the next purge or start

	// Only the cleaner uses these.
	trimmed     int64 // no segment has earlier records
	recompacted bool
}

var erasureTask = background.Task{Name: "erasure of purged records", Effect: "They stay in a segment."}

// Erase gives a log its latest Erasure. The caller repeats that from time to time.
func (r *Retainer) Erase(l *Log, e Erasure) {
	old, truncations := l.retained.erasure.Load(), l.truncations.Load()
	isSame := old != nil && old.Erasure == e
	if isSame && old.truncations == truncations || old != nil && old.AtMs > e.AtMs {
		return
	}
	next := &erasure{Erasure: e, log: l, truncations: truncations, recompacted: !e.Recompacts || isSame}
	if l.retained.erasure.CompareAndSwap(old, next) {
		r.erasures.Set()
	}
}

// Erasing returns a clause that says why a log's Erasure is not done, or "" if it is.
func (r *Retainer) Erasing(l *Log) string {
	e, cfg := pendingErasure(l), l.Config()
	switch {
	case e == nil:
		return ""
	case e.failed.Load() || l.uncleanable.Load():
		return "it has failed, as klamm doctor shows"
	case r.m.isMoving(l.tp):
		return "the replica is moving to another log dir"
	case l.LogStartOffset() < e.Start || l.HighWatermark() < e.End:
		return "a replica has not caught up"
	case cfg.Compact && !r.m.o.CleanerEnable:
		return "log.cleaner.enable is off"
	case cfg.Compact && l.LastStableOffset() < max(e.End, l.active().Base()):
		return "a transaction is open"
	case cfg.Compact && cfg.MinCompactionLag > 0:
		return "compaction waits for min.compaction.lag.ms"
	}
	return "it takes time, or waits for a reason that klamm topic describe shows"
}

func pendingErasure(l *Log) *erasure {
	if e := l.retained.erasure.Load(); e != nil && !e.done.Load() {
		return e
	}
	return nil
}

// erase takes the next steps of all erasures, apart from compactions. It reports whether any is left.
func (c cleaner) erase(ctx context.Context) (pending bool) {
	var erasures []*erasure
	var logs []*Log
	for _, l := range c.m.sortedLogs() {
		if e := pendingErasure(l); e != nil && !e.failed.Load() && !l.isUnavailable() && !c.m.isMoving(l.tp) {
			erasures, logs = append(erasures, e), append(logs, l)
		}
	}
	if len(logs) == 0 {
		return false
	}
	_ = c.m.retainer.Check(ctx, logs) // it raises the floors, and has noted a failure
	for _, e := range erasures {
		e.report(cmp.Or(e.rollForCompaction(), e.trim(ctx)))
	}
	c.m.retainer.hurry(logs)
	for _, e := range erasures {
		e.done.Store(e.trimmed >= e.Start && !e.needsCompaction())
		pending = pending || !e.done.Load()
	}
	return pending
}

func (e *erasure) report(err error) {
	switch {
	case errors.Is(err, errCleanAborted):
	case err == nil || errors.Is(err, errNoRoomToClean):
		e.log.report(erasureTask, err)
	default:
		e.log.reportFinal(erasureTask, e.log.ioError(err))
		e.failed.Store(true)
	}
}

// trim removes the records below the floor from the first segment.
func (e *erasure) trim(ctx context.Context) error {
	l := e.log
	l.rewriting.Lock()
	defer l.rewriting.Unlock()
	below, first := min(e.Start, l.Floor()), (*l.segments.Load())[0]
	if first.Base() >= below || e.trimmed >= below {
		e.trimmed = max(e.trimmed, below)
		return nil
	}
	has, err := hasRecordsBelow(first, below)
	if err == nil && has {
		err = rollIf(l, func(active *segment.Segment) bool { return active == first })
	}
	switch list := *l.segments.Load(); {
	case err != nil:
		return err
	case list[0] != first || len(list) > 1 && list[1].Base() <= l.Floor():
		return nil // the retention check removes whole segments
	case !has:
	case len(list) == 1 || l.HighWatermark() < list[1].Base():
		return nil // the high watermark has a position in the segment, which may also be truncated
	default:
		if err := trimSegment(ctx, l, first, below, e.truncations); err != nil {
			return err
		}
		l.m.log.Info("erased purged records from a segment", "partition", l.tp.String(), "offset", below)
	}
	e.trimmed = below
	return nil
}

// needsCompaction is false for a nil erasure.
func (e *erasure) needsCompaction() bool {
	return e != nil && e.log.Config().Compact && e.log.Floor() < e.End && (firstDirty(e.log) < e.End || !e.recompacted)
}

// rollForCompaction ends the segment with the last records of the erasure, once the log has them.
func (e *erasure) rollForCompaction() error {
	l := e.log
	return rollIf(l, func(active *segment.Segment) bool {
		return l.m.o.CleanerEnable && e.needsCompaction() && active.Base() < e.End && l.LogEndOffset() >= e.End
	})
}

// asksFor reports whether a compaction brings the erasure nearer to its end.
func (e *erasure) asksFor(job cleanJob) bool {
	return e.needsCompaction() && (job.upper > job.dirty || job.upper == job.dirty && job.dirty >= e.End)
}

// rollIf rolls a log whose active segment has batches and meets a condition, which is called with the log's mutex.
func rollIf(l *Log, due func(active *segment.Segment) bool) error {
	l.lockSegments()
	defer l.unlockSegments()
	if l.usable() != nil || l.Kept() || l.HasLostSegments() || l.active().Size() == 0 || !due(l.active()) {
		return nil
	}
	_, err := l.rollLocked(l.LogEndOffset())
	return err
}
