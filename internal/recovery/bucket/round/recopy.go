package round

import (
	"slices"

	"klamm/internal/storage/archive"
)

// This file decides which batches a round uploads again, and has no IO. That can take hours. So a recopy only gets the
// time that the new batches leave, continues in the next round, and replaces nothing until it is complete.

// compactedSlack is the size by which a copy may exceed twice its compacted log.
const compactedSlack = 1 << 20

// isOutdated reports whether the copy has too many records that compaction has removed. As each recopy at least halves
// it, they cost less than the bytes that were produced. Only max.compaction.lag.ms asks for more.
func (u *update) isOutdated() bool {
	m, bytes := u.mark, archive.Bytes(u.copy.Extents)
	if bytes > 2*m.Bytes+compactedSlack {
		return true
	}
	return m.MaxCompactionLag > 0 && bytes > m.Bytes &&
		isOlder(u.copy.Extents, u.began, max(m.MaxCompactionLag, u.history, tailAge))
}

// mustGo reports whether an extent must not stay in the copy, nor in its recopy.
func (u *update) mustGo(e archive.Extent) bool { return u.isLost(e) || u.prune.erases(u.mark.Topic, e) }

// toReplace returns the range of the extents that a recopy replaces. It is empty if none is needed.
func (u *update) toReplace(r archive.Recopy) (from, to int) {
	extents := u.copy.Extents
	precedesRecopy := func(e archive.Extent) bool { return len(r.Extents) == 0 || e.CopiedMs <= r.Extents[0].CopiedMs }
	from = countPieces(extents) // no piece may follow a tail
	for i, e := range extents {
		lacksStart := i == 0 && e.From > u.mark.Start // after an undo
		if lacksStart || u.mustGo(e) || r.Cause == archive.Outdated && precedesRecopy(e) {
			from, to = min(from, i), i+1
		}
	}
	if to == 0 {
		return 0, 0
	}
	for i, e := range extents {
		if e.Gaps && precedesRecopy(e) { // it may be from another leader, and lack a tombstone for a value of this one
			to = max(to, i+1)
		}
	}
	if extents[from].From < u.mark.CompactedBelow && extents[from].Object.In(archive.Pieces) {
		from = 0 // old batches can rarely prove that they have their tombstones
	}
	return from, to
}

// savedRecopy returns the recopy of earlier rounds, without the extents that cannot be continued.
func (u *update) savedRecopy() archive.Recopy {
	r, m := u.copy.Recopy, u.mark
	r.Extents = Compare(archive.Partition{Extents: r.Extents}, m.logSince(u.copy)).Shared
	if slices.ContainsFunc(r.Extents, u.mustGo) || m.isCompacted() && r.Epoch != m.Epoch {
		r.Extents = nil
	}
	if r.Cause == "" && u.isOutdated() {
		r.Cause = archive.Outdated
	}
	return r
}

// planRecopy returns the task that begins or continues a recopy, or nil if none is needed.
func (u *update) planRecopy() *task {
	r, m, extents := u.savedRecopy(), u.mark, u.copy.Extents
	from, to := u.toReplace(r)
	var t *task
	switch {
	case r.Cause == archive.MissesTombstones:
		t, to = u.newTask(0, m.End), len(extents)
		t.isUrgent = true
	case from < to:
		t = u.newTask(from, extents[to-1].To)
	default:
		u.copy.Recopy = archive.Recopy{}
		return nil
	}
	if len(t.kept) == 0 {
		t.next, t.sinceMs = m.Start, 0
	}
	if n := len(r.Extents); n > 0 && max(r.Extents[0].From, m.Start) == t.next {
		t.added, t.next, t.compactedBelow = r.Extents[:n:n], r.Extents[n-1].To, r.Compacted
	}
	if i := countBelow(extents, t.next-1); t.next > t.end && i < len(extents) {
		t.end = extents[i].To // less has to be replaced now, but only whole extents can be
	}
	t.shared = len(t.added) == 0 && to >= countPieces(extents) && t.bytesLeft() < pieceBytes && u.prune.allowsTails(m.Topic)
	if t.shared {
		t.mustReach = t.end
	}
	u.copy.Recopy = archive.Recopy{Cause: r.Cause, Epoch: m.Epoch, Compacted: t.compactedBelow}
	return t
}

func (u *update) finishRecopy(t *task) {
	// Compaction removes a value for the sake of a later one, which the copy must have first.
	hasGaps := slices.ContainsFunc(t.added, func(e archive.Extent) bool { return e.Gaps })
	isEarly := t.isOvertaken || hasGaps && u.copy.End < u.mark.End
	switch {
	case t.state == missesTombstones:
		u.copy.Recopy = archive.Recopy{Cause: archive.MissesTombstones}
	case t.next >= t.end && (!isEarly || u.copy.Recopy.Cause == archive.MissesTombstones):
		u.setExtents(slices.Concat(t.kept, t.added, u.copy.Extents[countBelow(u.copy.Extents, t.next):]))
		u.copy.Recopy, u.isOvertaken = archive.Recopy{}, u.isOvertaken || t.isOvertaken
	case !t.shared: // no piece may follow a tail
		u.copy.Recopy.Extents = t.added
	}
}
