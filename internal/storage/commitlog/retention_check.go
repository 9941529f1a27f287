package commitlog

import (
	"math"
	"slices"
	"sync/atomic"

	"klamm/internal/base/volume"
	"klamm/internal/config"
	"klamm/internal/storage/retention"
	"klamm/internal/storage/segment"
)

// retentionCheck takes one log to retention.Judge, and carries out the verdict.
//
// A change is stored before it takes effect. So a check first notes the log's start and settings, then collects the
// holds, and only acts if the log is still as noted. It then knows of every change that it acts on.
type retentionCheck struct {
	log              *Log
	cfg              *config.LogConfig
	lowerings, start int64
	copied           bool
	nowMs            int64
	overdue          bool // see retention.Log
	hasTerms         bool // a Keeper has given the Terms
	Terms
}

// retained is what the last checks of a log have left in it.
type retained struct {
	erasure    atomic.Pointer[erasure]
	forUndo    atomic.Pointer[KeptForUndo]
	tombstones atomic.Int64 // see Retainer.HeldTombstones
}

func newRetentionCheck(l *Log) *retentionCheck {
	return &retentionCheck{log: l, copied: l.hidden.copied.Load(), lowerings: l.hidden.lowerings.Load(),
		start: l.start.Load(), cfg: l.cfg.Load(), nowMs: l.m.age.Stamp()}
}

// isValid reports whether the check may still act. The caller holds the log's mutex.
func (c *retentionCheck) isValid() bool {
	l := c.log
	return c.hasTerms && l.usable() == nil && l.onDisk.Load() && l.cfg.Load() == c.cfg &&
		l.hidden.lowerings.Load() == c.lowerings
}

// PressureOf returns how much a volume needs space.
func PressureOf(v volume.Verdict) retention.Pressure {
	switch {
	case v.Short:
		return retention.Short
	case v.Crowded:
		return retention.Crowded
	}
	return retention.Roomy
}

// holds adds the holds that follow from the log itself to those of the Terms.
func (c *retentionCheck) holds() []retention.Hold {
	holds := slices.Clip(c.Holds)
	add := func(applies bool, reason retention.Reason) {
		if applies {
			holds = append(holds, retention.Hold{Reason: reason})
		}
	}
	add(!c.Leads && !c.copied, retention.StartUnconfirmed)
	add(c.log.kept.Load(), retention.UnknownLog)
	add(c.log.HasLostSegments(), retention.LostSegments)
	add(c.cfg.IsRetentionUnknown(), retention.UnknownSettings)
	if r := c.cfg.Others; r != nil {
		holds = append(holds, retention.Hold{Reason: retention.OtherDefaults, Retention: *r})
	}
	return holds
}

// numbers describes the log. The caller holds its mutex.
func (c *retentionCheck) numbers() retention.Log {
	l, list := c.log, *c.log.segments.Load()
	n := retention.Log{
		Segments: numbersOf(list, c.nowMs),
		Floor:    l.Floor(), Start: min(c.start, l.start.Load()), HighWatermark: l.HighWatermark(), End: l.LogEndOffset(),
		Settings: c.cfg.Retention(), NowMs: c.nowMs, Pressure: PressureOf(l.dir.volume.Status().Verdict),
		Overdue: c.overdue, Erases: c.Erases,
	}
	if slices.ContainsFunc(c.Holds, func(h retention.Hold) bool { return h.ChangedMs != 0 }) {
		n.FirstMs = firstTimestampOf(list)
	}
	return n
}

// firstTimestampOf returns the time of the first batch, or 0 if that cannot be read. It is never after the append.
func firstTimestampOf(list []*segment.Segment) int64 {
	for _, s := range list {
		if s.Size() == 0 {
			continue
		}
		ms, err := s.FirstBatchTime()
		if err != nil {
			return 0
		}
		return ms
	}
	return math.MaxInt64
}

// judge calls act with the verdict under the log's mutex, unless the log has changed since the check began.
func (c *retentionCheck) judge(act func(retention.Log, retention.Verdict) error) error {
	c.log.lockSegments()
	defer c.log.unlockSegments()
	if !c.isValid() {
		return nil
	}
	n := c.numbers()
	return c.log.ioError(act(n, retention.Judge(n, c.holds())))
}

// run deletes the segments that may go, and returns the verdict. That is zero if the check could not act.
func (c *retentionCheck) run() (verdict retention.Verdict, err error) {
	l := c.log
	err = c.judge(func(n retention.Log, v retention.Verdict) error {
		l.raiseFloor(min(v.Floor, n.Start))
		if err := l.deleteOldest(v.Segments); err != nil {
			return err
		}
		verdict = v
		if v.Rolls {
			if _, err := l.rollLocked(l.LogEndOffset()); err != nil { // n.End is from before the deletion
				return err
			}
		}
		n.Segments = n.Segments[v.Segments:]
		l.retained.forUndo.Store(keptForUndoOf(n, v))
		return nil
	})
	return verdict, err
}

// KeptForUndo is what a log only has because of an undo entry. It is immutable.
type KeptForUndo struct {
	Segments []retention.Candidate
	// Uncompacted is an upper limit of the further bytes that compaction would free.
	Uncompacted int64
	Bytes       int64 // of both
}

func keptForUndoOf(n retention.Log, v retention.Verdict) *KeptForUndo {
	var s KeptForUndo
	if v.FloorWithoutUndo > v.Floor {
		s.Segments = n.Candidates(v.FloorWithoutUndo, retention.Candidate{Reason: retention.Undo})
	}
	for _, c := range s.Segments {
		s.Bytes += c.Bytes
	}
	for i := 1; v.UndoStopsCompaction && i < len(n.Segments); i++ {
		if n.Segments[i].Base > v.FloorWithoutUndo {
			s.Uncompacted += n.Segments[i-1].Bytes
		}
	}
	s.Bytes += s.Uncompacted
	if s.Bytes == 0 {
		return nil
	}
	return new(s)
}
