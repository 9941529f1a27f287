// Package retention decides what a log may lose, and why. It has no IO and no clock.
//
// Judge takes a log as numbers and the holds that apply to it. The retention check, the cleaner and the start on a full
// disk act on its verdict, and Explain puts it into words. Choose selects the held records that a volume takes.
package retention

import (
	"slices"
	"sort"

	"klamm/internal/config"
)

// Segment is a segment as numbers.
type Segment struct {
	Base, Bytes int64
	NewestMs    int64 // from which its age counts; see Newest
}

const hourMs = 60 * 60 * 1000

// IsFuture reports whether a time is further ahead of another than clocks differ.
func IsFuture(ms, ofMs int64) bool { return ms-hourMs > ofMs }

// Newest returns the time from which the age of a segment counts: that of its last append. Its largest timestamp can
// only make it younger, which protects it from a wrong time of its file. One in the future would keep it for ever, and
// all later segments with it.
func Newest(appendedMs, timestampMs, nowMs int64) int64 {
	if IsFuture(timestampMs, nowMs) {
		return appendedMs
	}
	return max(appendedMs, timestampMs)
}

// Log is a log as numbers.
type Log struct {
	Segments                         []Segment // at least one; the last is the active one
	Floor, Start, HighWatermark, End int64
	Settings                         config.Retention
	NowMs                            int64
	Pressure                         Pressure // of its volume
	// FirstMs is the time of the first batch, or 0 if that is unknown. It only matters with Hold.ChangedMs.
	FirstMs int64
	// Overdue is set if records have waited for max.compaction.lag.ms.
	Overdue bool
	// Erases is set if the active segment should go as soon as all its records are below the floor. Kafka keeps it until
	// it rolls, which needs new records.
	Erases bool
}

// Verdict is what a log may lose.
type Verdict struct {
	// Floor is the offset below which the records go, and Segments the number of segments that go with them.
	Floor    int64
	Segments int
	// Start is the offset below which clients should see no records.
	Start int64
	// Rolls is set if the active segment has expired, and only stays for an undo. Its deletion would roll the log, too.
	Rolls bool
	// FloorWithoutUndo is the floor if the holds that give way on a crowded volume were gone. UndoStopsCompaction is
	// set if the log would then be compacted.
	FloorWithoutUndo    int64
	UndoStopsCompaction bool
	// Yield is the offset up to which this broker may raise the floor, if Choose selects the segments. It is above Floor
	// only on a short volume.
	Yield int64

	Compaction Compaction
}

// Compaction is what the cleaner may do.
type Compaction struct {
	Allowed bool
	// Yielded is set if a hold has given way for it.
	Yielded bool
	LagMs   int64 // in place of min.compaction.lag.ms
	// RemovesTombstones is set if tombstones and transaction markers may go after delete.retention.ms.
	RemovesTombstones bool
}

// Judge returns what a log may lose. A further hold never lets it lose more.
func Judge(l Log, holds []Hold) (v Verdict) {
	visible := without(holds, func(r *rule) bool { return r.conceals })
	unstored := without(holds, func(r *rule) bool { return r.givesWay == Crowded })
	firm := without(holds, func(r *rule) bool { return r.givesWay == Short && l.Pressure == Short })

	v.Floor, v.Segments = l.floor(holds)
	v.FloorWithoutUndo, _ = l.floor(unstored)
	v.Yield, _ = l.floor(firm)
	firstVisible := l.firstUnexpired(l.indexOf(l.Start), visible)
	v.Start = max(l.Start, l.baseOf(firstVisible))
	v.Rolls = firstVisible == len(l.Segments) && v.Segments < len(l.Segments)

	held := l.compaction(holds)
	v.Compaction = l.compaction(firm)
	v.Compaction.Yielded = v.Compaction.Allowed && !held.Allowed
	v.UndoStopsCompaction = l.compaction(unstored).Allowed && !held.Allowed
	return v
}

func without(holds []Hold, gone func(*rule) bool) []Hold {
	return slices.DeleteFunc(slices.Clone(holds), func(h Hold) bool { return gone(h.Reason.rule()) })
}

// floor returns the floor under some holds, and the number of segments that go. The holds count together: one may keep
// records from the start, and another one the same records from the retention.
func (l Log) floor(holds []Hold) (floor int64, segments int) {
	floor = l.Start
	isFrozen := false
	for _, h := range holds {
		hasEnded := h.Reason.rule().isWeak && (l.Erases || l.Pressure >= Crowded)
		if h.keeps(hidden) && !hasEnded {
			floor = min(floor, h.From)
		}
		isFrozen = isFrozen || h.Reason.rule().keeps == all && !h.Reason.GivesWay(l.Pressure)
	}
	floor = max(floor, l.Floor)
	switch {
	case isFrozen:
		return l.Floor, 0
	case floor >= l.End && l.Segments[len(l.Segments)-1].Bytes > 0 && (l.Erases || l.Pressure == Short):
		return floor, len(l.Segments)
	}
	segments = l.firstUnexpired(l.indexOf(floor), holds)
	if segments > 0 {
		floor = max(floor, l.baseOf(segments))
	}
	return floor, segments
}

// firstUnexpired returns the index of the first segment from i on that the retention size and time keep, or that has
// records above the high watermark (Kafka: UnifiedLog.deleteOldSegments).
func (l Log) firstUnexpired(i int, holds []Hold) int {
	r, nowMs := l.Settings, l.NowMs
	for _, h := range holds {
		if h.keeps(expired) {
			r = r.Union(h.Retention)
		}
		nowMs = min(nowMs, l.NowMs-h.AheadMs)
	}
	if !r.Delete {
		return i
	}
	for left := sizeOf(l.Segments[i:]); i < len(l.Segments); i++ {
		s := l.Segments[i]
		left -= s.Bytes
		isNew := i == len(l.Segments)-1 && s.Bytes == 0
		tooLarge := r.Bytes >= 0 && left >= r.Bytes
		tooOld := r.Ms >= 0 && nowMs-s.NewestMs > r.Ms
		if isNew || l.HighWatermark < l.baseOf(i+1) || !tooLarge && !tooOld {
			break
		}
	}
	return i
}

func (l Log) compaction(holds []Hold) Compaction {
	c := Compaction{Allowed: l.Settings.Compact, LagMs: l.Settings.CompactionLagMs, RemovesTombstones: true}
	for _, h := range holds {
		if h.keeps(tombstones) {
			c.RemovesTombstones = false
		}
		switch {
		case !h.keeps(outdated):
		case h.ChangedMs != 0:
			c.Allowed = c.Allowed && (l.Overdue || l.FirstMs > h.ChangedMs)
		default:
			c.Allowed = c.Allowed && h.Retention.Compact
			c.LagMs = max(c.LagMs, h.Retention.CompactionLagMs)
		}
	}
	if !c.Allowed {
		return Compaction{}
	}
	return c
}

// indexOf returns the index of the segment that has an offset, or 0 if that is before the first one.
func (l Log) indexOf(offset int64) int {
	return max(sort.Search(len(l.Segments), func(i int) bool { return l.Segments[i].Base > offset })-1, 0)
}

// baseOf returns the first offset of a segment, or the end of the log for the index after the last one.
func (l Log) baseOf(i int) int64 {
	if i == len(l.Segments) {
		return l.End
	}
	return l.Segments[i].Base
}

func sizeOf(list []Segment) (bytes int64) {
	for _, s := range list {
		bytes += s.Bytes
	}
	return bytes
}
