package round

import (
	"hash/crc32"
	"slices"
	"time"

	"klamm/internal/storage/archive"
)

// This file decides what a round uploads for one partition. It has no IO.
//
// A few new batches go into a tail, which partitions share, because requests cost money. A partition's tails are
// copied again into a piece of its own when they are large, many or old. So a restore needs few requests, and no object
// keeps deleted records because of their neighbours.
const (
	pieceBytes = 2 << 20
	tailsMin   = 32 // each partition has its own limit, below twice this, so that their pieces spread over the rounds
	tailAge    = 6 * time.Hour
	// compactedSlack is the size by which a copy may exceed twice its compacted log.
	compactedSlack = 1 << 20
)

// wishes are the reasons to copy records again that the mark does not show.
type wishes struct {
	now   time.Time
	tails bool // replace the tails
	all   bool // replace everything
	lost  map[archive.Key]bool
}

// task brings the copy of a partition up to its mark.
type task struct {
	mark *Mark
	old  archive.Partition // the valid part of the last copy, which stays if the task fails
	// kept is the beginning of old, which added continues up to next.
	kept, added []archive.Extent
	start, next int64
	shared      bool // it goes into a tail

	failed bool
	// overtaken is set if compaction may have removed records for the sake of others that are beyond the cut.
	overtaken bool
}

// validPart returns the part of a copy that is still in the leader's log. After an unclean election, the log has other
// leader epochs from some offset on.
func validPart(p archive.Partition, m *Mark, lost map[archive.Key]bool) archive.Partition {
	extents := p.Extents
	for len(extents) > 0 && extents[0].To <= m.Start {
		extents = extents[1:]
	}
	if i := slices.IndexFunc(extents, func(e archive.Extent) bool { return lost[e.Object] }); i >= 0 {
		extents = extents[:i]
	}
	for i, e := range slices.Backward(extents) {
		if e.To <= m.End && e.Epoch == m.epochAt(e.To-1) {
			span := archive.Span{Start: max(m.Start, extents[0].From), End: e.To}
			return archive.Partition{Span: span, Extents: extents[:i+1]}
		}
	}
	return archive.Partition{Span: archive.Span{Start: m.Start, End: m.Start}}
}

// isOutdated reports whether a copy lacks records that an undo has brought back, or has too many that compaction has
// removed.
func isOutdated(p archive.Partition, m *Mark, now time.Time) bool {
	bytes := archive.Bytes(p.Extents)
	if p.Start > m.Start || bytes > 2*m.Bytes+compactedSlack {
		return true
	}
	return m.MaxCompactionLag > 0 && bytes+m.bytesFrom(p.End) > m.Bytes &&
		isOlder(p.Extents, now, max(m.MaxCompactionLag, tailAge))
}

func isOlder(extents []archive.Extent, now time.Time, age time.Duration) bool {
	return len(extents) > 0 && extents[0].CopiedMs <= now.Add(-age).UnixMilli()
}

// bytesFrom estimates the size of the batches from an offset on.
func (m *Mark) bytesFrom(offset int64) int64 {
	return int64(float64(m.Bytes) * float64(m.End-offset) / float64(max(m.End-m.Base, 1)))
}

func plan(last archive.Partition, m *Mark, w wishes) task {
	t := task{mark: m, old: validPart(last, m, w.lost), start: m.Start, next: m.Start}
	if w.all || isOutdated(t.old, m, w.now) {
		t.shared = m.bytesFrom(m.Start) < pieceBytes
		return t
	}
	extents := t.old.Extents
	n := len(extents)
	for n > 0 && extents[n-1].Object.In(archive.Tails) {
		n--
	}
	tails, most := extents[n:], tailsMin+int(crc32.ChecksumIEEE([]byte(m.TopicPartition.String()))%tailsMin)
	bytes := archive.Bytes(tails) + m.bytesFrom(t.old.End)
	switch {
	case bytes >= pieceBytes || len(tails) >= most || isOlder(tails, w.now, tailAge):
		// Small pieces join when they are of a similar size, so a slow partition has only a few.
		for n > 0 && bytes < pieceBytes && !extents[n-1].Gaps && int64(extents[n-1].Size) < min(2*bytes, pieceBytes) {
			n--
			bytes += int64(extents[n].Size)
		}
	case w.tails:
		t.shared = true
	default:
		t.shared, n = true, len(extents)
	}
	if n > 0 {
		t.kept, t.next = extents[:n], extents[n-1].To
	}
	return t
}

// take applies the response for the task's range.
func (t *task) take(c Copied, began, now time.Time) {
	// Like a consumer, a copy can miss a tombstone if it takes longer than delete.retention.ms.
	isTooSlow := c.Gaps && c.CompactedBelow != t.mark.CompactedBelow && now.Sub(began) >= t.mark.DeleteRetention
	if c.Failed != "" || c.To <= t.next || isTooSlow {
		t.failed = true
		return
	}
	if c.From > t.next { // retention was faster
		t.kept, t.added, t.start = nil, nil, c.From
	}
	if c.To > c.From {
		c.Epoch, c.CopiedMs = t.mark.epochAt(c.To-1), now.UnixMilli()
		t.added = append(t.added, c.Extent)
	}
	t.next, t.overtaken = c.To, t.overtaken || c.Gaps && c.CompactedBelow > t.mark.Stable
}

func (t *task) hasGaps() bool {
	return slices.ContainsFunc(t.added, func(e archive.Extent) bool { return e.Gaps })
}

// mustRestart reports whether compaction may have removed a tombstone or a marker that the kept batches need.
func (t *task) mustRestart() bool { return len(t.kept) > 0 && t.hasGaps() }

func (t *task) hasEnded() bool { return t.failed || t.next >= t.mark.End || t.mustRestart() }

// canContinue reports whether the next round can go on from here.
func (t *task) canContinue() bool { return t.next > t.old.End && !t.hasGaps() }

// result returns the copy after the task.
func (t *task) result() archive.Partition {
	p := archive.Partition{Span: archive.Span{Start: t.start, End: t.next, Behind: t.overtaken}}
	p.Extents = append(slices.Clip(t.kept), t.added...)
	if t.next < t.mark.End || t.mustRestart() {
		if !t.canContinue() {
			p = t.old
		}
		p.Behind = true
	}
	p.Compacted = min(t.mark.CompactedBelow, p.End)
	return p
}
