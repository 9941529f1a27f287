package round

import (
	"hash/crc32"
	"slices"
	"sort"
	"time"

	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/archive"
)

// This file decides how a round appends the new batches of one partition to its copy. It has no IO.
//
// A few new batches go into a tail, which partitions share, because requests cost money. A partition's tails are
// copied again into a piece of its own when they are large, many or old. So a restore needs few requests, and no object
// keeps deleted records because of their neighbours.
const (
	pieceBytes = 2 << 20
	tailsMin   = 32 // each partition has its own limit, below twice this, so that their pieces spread over the rounds
	tailAge    = 6 * time.Hour
)

// conditions are what a round knows beside the marks.
type conditions struct {
	began   time.Time // the time of the cut
	history time.Duration
	lost    map[archive.Key]bool
	prune   *pruning // may be nil
}

func (c *conditions) isLost(e archive.Extent) bool { return c.lost[e.Object] }

// update takes the copy of a partition through a round. It first appends the new batches, and then
// continues a recopy, if one is needed.
type update struct {
	*conditions
	mark *Mark
	// copy can be restored at each step. Until result, its AsOfMs is also set if it is not behind.
	copy      archive.Partition
	wasBehind bool
	// isOvertaken is set if the log has removed records of the cut before they were uploaded.
	isOvertaken bool
	// cannotReread is set if the leader has failed to upload batches again that the copy has.
	cannotReread bool
}

func newUpdate(last archive.Partition, shared []archive.Extent, m *Mark, c *conditions) *update {
	u := &update{conditions: c, mark: m, wasBehind: last.Behind}
	u.setExtents(shared)
	if u.copy.End >= last.End {
		u.copy.AsOfMs, u.copy.Recopy = last.AsOfMs, last.Recopy
	}
	u.copy.HoleMs = max(last.HoleMs, m.HoleMs)
	return u
}

func (u *update) setExtents(extents []archive.Extent) {
	u.copy.Extents, u.copy.Start, u.copy.End = extents, u.mark.Start, u.mark.Start
	if len(extents) > 0 {
		u.copy.Start, u.copy.End = max(u.mark.Start, extents[0].From), extents[len(extents)-1].To
	}
}

// countBelow returns the number of extents that end at or before an offset.
func countBelow(extents []archive.Extent, offset int64) int {
	return sort.Search(len(extents), func(i int) bool { return extents[i].To > offset })
}

// countPieces returns the number of extents before the tails.
func countPieces(extents []archive.Extent) int {
	n := len(extents)
	for n > 0 && extents[n-1].Object.In(archive.Tails) {
		n--
	}
	return n
}

func isOlder(extents []archive.Extent, now time.Time, age time.Duration) bool {
	return len(extents) > 0 && extents[0].CopiedMs <= now.Add(-age).UnixMilli()
}

func tailsMax(tp cluster.TopicPartition) int {
	return tailsMin + int(crc32.ChecksumIEEE([]byte(tp.String()))%tailsMin)
}

// planAppend returns the task for the new batches, or nil if the copy cannot be continued.
func (u *update) planAppend() *task {
	if u.copy.Recopy.Cause == archive.MissesTombstones {
		return nil
	}
	m, extents := u.mark, u.copy.Extents
	n := countPieces(extents)
	tails := extents[n:]
	bytes := archive.Bytes(tails) + m.bytesFrom(u.copy.End)
	shared := bytes < pieceBytes && len(tails) < tailsMax(m.TopicPartition) && !isOlder(tails, u.began, tailAge) &&
		u.prune.allowsTails(m.Topic)
	if shared {
		n = len(extents)
	}
	// Small pieces join when they are of a similar size, so a slow partition has only a few.
	for !shared && n > 0 && bytes < pieceBytes {
		size := int64(extents[n-1].Size)
		if size >= min(2*bytes, pieceBytes) || extents[n-1].Gaps || n > 1 && extents[n-1].From < m.CompactedBelow {
			break
		}
		n, bytes = n-1, bytes+size
	}
	t := u.newTask(n, m.End)
	t.shared, t.mustReach, t.isUrgent = shared, u.copy.End, !u.wasBehind
	return t
}

// planRest returns the task for the new batches alone, if the earlier ones could not join them. They may be damaged on
// the leader's disk, so that the copy has the only sound ones.
func (u *update) planRest() *task {
	if !u.cannotReread {
		return nil
	}
	return u.newTask(len(u.copy.Extents), u.mark.End)
}

// newTask returns a task that continues the first n extents of the copy.
func (u *update) newTask(n int, end int64) *task {
	t := &task{mark: u.mark, beganMs: u.began.UnixMilli(), kept: u.copy.Extents[:n:n], next: u.copy.Start, end: end,
		sinceMs: u.copy.AsOfMs, compactedBelow: u.mark.CompactedBelow}
	if n > 0 {
		t.next = t.kept[n-1].To
	}
	if n < len(u.copy.Extents) {
		t.sinceMs = u.copy.Extents[n].SinceMs
	}
	return t
}

func (u *update) finishAppend(t *task) {
	u.cannotReread = u.cannotReread || t.state == failed && t.next < t.mustReach
	if t.next >= t.mustReach && len(t.added) > 0 {
		u.setExtents(append(t.kept, t.added...))
		u.isOvertaken = t.isOvertaken
	}
	if t.state == missesTombstones {
		u.copy.Recopy = archive.Recopy{Cause: archive.MissesTombstones}
	}
}

// result returns the copy for the point.
func (u *update) result() archive.Partition {
	p, m := u.copy, u.mark
	p.Behind = p.End < m.End || p.Start > m.Start || u.isOvertaken || slices.ContainsFunc(p.Extents, u.isLost)
	switch {
	case !p.Behind:
		p.AsOfMs = 0
	case p.End == m.End:
		p.AsOfMs = u.began.UnixMilli()
	}
	p.Compacted = min(m.CompactedBelow, p.End)
	if p.Compacted > 0 {
		p.LogBytes = m.Bytes
	}
	return p
}
