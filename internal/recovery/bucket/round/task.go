package round

import (
	"time"

	"klamm/internal/storage/archive"
)

// task uploads a range of a partition, in one or more objects. This file judges the responses, and has no IO.
type task struct {
	mark    *Mark
	beganMs int64 // the time of the cut
	// kept is the beginning of the copy, which added continues up to next.
	kept, added []archive.Extent
	next, end   int64
	// mustReach is the offset below which the progress is of no use.
	mustReach int64
	shared    bool // it goes into a tail
	isUrgent  bool // it goes before the others

	sinceMs        int64 // the records after kept were committed after this time, which is 0 if it is unknown
	compactedBelow int64 // of the log before the first of added was read

	state taskState
	// isOvertaken is set if the log has deleted records of the range, or if compaction may have removed some for the
	// sake of others that are beyond the cut.
	isOvertaken bool
}

type taskState int

const (
	running taskState = iota
	failed
	missesTombstones // compaction may have removed a tombstone or a marker that the copy needs
)

func (t *task) hasEnded() bool { return t.state != running || t.next >= t.end }

// canPause reports whether the task wastes nothing if the round ends now.
func (t *task) canPause() bool { return len(t.added) == 0 || t.next >= t.mustReach }

func (t *task) bytesLeft() int64 { return t.mark.bytesFrom(t.next) - t.mark.bytesFrom(t.end) }

// take applies the response for the task's range.
func (t *task) take(c Copied, now time.Time) {
	switch {
	case c.Failed != "" || c.To <= max(t.next, c.From):
		t.state = failed
		return
	case c.From > t.next:
		t.kept, t.added, t.isOvertaken = nil, nil, true
	case t.mayMissTombstones(c, now):
		t.state = missesTombstones
		return
	}
	c.Epoch, c.CopiedMs = Log{Epochs: t.mark.Epochs}.epochAt(c.To-1), t.beganMs
	if t.mark.isCompacted() {
		c.SinceMs = t.sinceMs
	}
	t.added, t.next = append(t.added, c.Extent), c.To
	t.isOvertaken = t.isOvertaken || c.Gaps && c.CompactedBelow > t.mark.Stable
}

// mayMissTombstones reports whether compaction may have removed a tombstone or a transaction marker from the batches of
// a response, while earlier extents have its records. A restore would then bring a deleted key back for good.
//
// A tombstone outlives its values by delete.retention.ms. So there are three proofs that none is missing:
//
//   - The leader knows that it has removed none.
//   - The records are younger than that time.
//   - The task has read this leader's log from its start, like a consumer, within that time or without a compaction.
//
// Only half of the time counts, because the clocks of the brokers may differ. A time in the future proves nothing.
func (t *task) mayMissTombstones(c Copied, now time.Time) bool {
	earliestMs := now.Add(-t.mark.DeleteRetention / 2).UnixMilli()
	isRecent := func(ms int64) bool { return ms > max(earliestMs, 0) && ms <= now.UnixMilli() }
	switch {
	case !c.Gaps, c.Tombstones == AllKept, c.Tombstones != SomeRemoved && isRecent(t.sinceMs):
		return false
	case len(t.kept) > 0:
		return true
	}
	return len(t.added) > 0 && c.CompactedBelow != t.compactedBelow && !isRecent(t.added[0].CopiedMs)
}
