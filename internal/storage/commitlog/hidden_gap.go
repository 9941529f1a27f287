package commitlog

import (
	"errors"
	"slices"
	"syscall"

	"klamm/internal/storage/logfile"
)

// A start is saved at once, while the records below it may not be durable yet. So a crash can leave a gap among the
// hidden records. Clients miss nothing, but would after an undo. Such a gap counts as a lost segment: a follower copies
// the records again if its leader has them. Otherwise the log begins after the gap, because an undo must not show one.

// HiddenGapEnd returns the offset after the last lost segment below the start, or 0 if there is none.
func (l *Log) HiddenGapEnd() int64 { return l.hidden.gapEnd.Load() }

// intactFloor returns the floor that the log would have as a leader.
func (l *Log) intactFloor() int64 { return max(l.Floor(), l.HiddenGapEnd()) }

// lostVisibleEntries returns the lost segments with records that clients could read.
func (l *Log) lostVisibleEntries() []logfile.ListedSegment {
	lost := l.lostEntries()
	for len(lost) > 0 && lost[0].Base < l.HiddenGapEnd() {
		lost = lost[1:]
	}
	return lost
}

// skipToStart continues a log that ends before its start with an empty segment there, so that it would use no offset
// twice as a leader.
func (ld *loader) skipToStart(end int64) error {
	l := ld.l
	if err := l.active().seal(); err != nil {
		return err
	}
	s := l.newSegment(ld.at.start)
	if err := l.makeSegmentFile(s); err != nil {
		return err
	}
	l.setSegments(append(slices.Clone(*l.segments.Load()), s))
	l.epochs.truncateFromEnd(end)
	l.producers.mapEnd = s.base
	ld.skipped = &logfile.ListedSegment{Base: end, Size: 1, Lost: true}
	return nil
}

// hiddenGapEnd returns the value of HiddenGapEnd for these lost segments.
func (ld *loader) hiddenGapEnd(lost []logfile.ListedSegment) (end int64) {
	list := *ld.l.segments.Load()
	for _, e := range lost {
		if next := floorSegment(list, e.Base) + 1; next < len(list) && list[next].base <= ld.at.start {
			end = max(end, list[next].base)
		}
	}
	return end
}

// GiveUpHiddenGap makes the log begin at HiddenGapEnd. It sets the earlier records aside, because no other replica may
// have them.
func (l *Log) GiveUpHiddenGap() error {
	if l.HiddenGapEnd() == 0 {
		return nil
	}
	l.lockSegments()
	defer l.unlockSegments()
	if err := l.usable(); err != nil {
		return err
	}
	return l.ioError(l.giveUpHiddenGapLocked())
}

func (l *Log) giveUpHiddenGapLocked() error {
	first, list := l.HiddenGapEnd(), *l.segments.Load()
	if first == 0 {
		return nil
	}
	n := floorSegment(list, first)
	err := l.setAside(cutOff{why: "deleted records after these were lost", offset: list[0].base, rest: list[:n]})
	if err != nil && !errors.Is(err, syscall.ENOSPC) { // hidden records give way to a full disk
		return err
	}
	if first == l.LogEndOffset() {
		err = l.restartLocked(first) // also forgets transactions, whose markers may have been in the gap
	} else {
		removeFiles := l.dropOldest(n)
		err = removeFiles()
	}
	if err != nil {
		return err
	}
	return l.keepLost(l.lostVisibleEntries())
}
