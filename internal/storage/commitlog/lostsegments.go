package commitlog

import (
	"cmp"
	"slices"

	"klamm/internal/base/volume"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/logfile"
	"klamm/internal/storage/producer"
	"klamm/internal/storage/segment"
)

// A segment is lost if the segment list has it, and its file is missing or has another size at a start. It is also
// lost if it was not durable yet, and records may be missing between it and the next one. Readers of such a log would
// skip records that other replicas have. The log stays unchanged until its broker learns its role: a follower calls
// TruncateAtLostSegment, and a leader calls GiveUpLostSegments.

// HasLostSegments reports whether the log has lost segments.
func (l *Log) HasLostSegments() bool { return l.segmentList.missing.Load() != nil }

// Holes returns the offsets of the lost segments that other segments follow. A segment that is too short still has the
// first of its offsets.
func (l *Log) Holes() (holes []cluster.OffsetRange) {
	list := *l.segments.Load()
	for _, e := range l.segmentList.lost() {
		if next := floorSegment(list, e.Base) + 1; next < len(list) {
			holes = append(holes, cluster.OffsetRange{From: e.Base, To: list[next].Base()})
		}
	}
	return holes
}

// DeletedBelow returns the log start offset that the log would have with its lost segments.
func DeletedBelow(l *Log) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	start := l.LogStartOffset()
	if lost := l.segmentList.lost(); len(lost) > 0 && start == l.FirstStoredOffset() {
		return min(start, max(lost[0].Base, l.savedStart))
	}
	return start
}

// BytesAfterLoss returns the size of the segments that TruncateAtLostSegment frees if space is short.
func BytesAfterLoss(l *Log) (sum int64) {
	lost := l.segmentList.lost()
	for _, s := range *l.segments.Load() {
		if len(lost) > 0 && s.Base() >= lost[0].Base {
			sum += s.Size()
		}
	}
	return sum
}

// foundSegmentList keeps the newest of the directory's segment lists, and removes the other one.
func (ld *loader) foundSegmentList(name string) error {
	l := ld.l
	if _, err := l.dir.readOwn(l.path(name)); removeIfThere(err) != nil {
		return err // before a recovery changes the log
	}
	older := min(l.segmentList.name, name)
	if l.segmentList.name = max(l.segmentList.name, name); older == "" || older == l.segmentList.name {
		return nil
	}
	return ld.remove(older)
}

// checkSegments compares the segments of a loaded log with their list.
func (ld *loader) checkSegments() error {
	l := ld.l
	entries, err := l.segmentList.read()
	if err != nil {
		return err
	}
	lost, outdated := ld.matchSegments(entries)
	for _, s := range ld.beforeGaps {
		explains := func(e logfile.ListedSegment) bool { return e.Base == s.Base() || e.Lost && e.Base == s.end }
		if !slices.ContainsFunc(entries, explains) {
			lost = append(lost, logfile.ListedSegment{Base: s.Base(), Size: s.Size() + 1, Lost: true})
		}
	}
	if ld.skipped != nil {
		lost = append(lost, *ld.skipped)
	}
	ld.noteLost(lost)
	if len(entries) < l.Segments()-1 {
		l.m.later(l)
	}
	l.saving.Lock()
	defer l.saving.Unlock()
	if outdated {
		return l.segmentList.replace()
	}
	if !l.HasLostSegments() {
		return nil
	}
	// If the disk is full, the former list stays.
	l.segmentList.isStale = l.segmentList.write() != nil
	return l.dir.fs.SyncDir(*l.name.Load())
}

// noteLost gives the log its lost segments.
func (ld *loader) noteLost(lost []logfile.ListedSegment) {
	if len(lost) == 0 {
		return
	}
	l := ld.l
	slices.SortStableFunc(lost, func(a, b logfile.ListedSegment) int { return cmp.Compare(a.Base, b.Base) })
	lost = slices.CompactFunc(lost, func(a, b logfile.ListedSegment) bool { return a.Base == b.Base })
	l.segmentList.missing.Store(&lost)
	l.learn(isShort)
	l.m.log.Error("segments of a log are missing or too short. The replica copies their records from a leader, if it has one. Check the disk",
		"partition", l.tp.String(), "dir", l.dir.path, "segments", len(lost), "file", logfile.Name(lost[0].Base, logfile.LogSuffix))
}

// matchSegments notes which segments are listed, and returns the entries of lost ones. outdated is set if an entry has
// to leave the list.
func (ld *loader) matchSegments(entries []logfile.ListedSegment) (lost []logfile.ListedSegment, outdated bool) {
	list := *ld.l.segments.Load()
	for _, e := range entries {
		i := floorSegment(list, e.Base)
		var size int64 = -1
		if i >= 0 && list[i].Base() == e.Base {
			size = list[i].Size()
		}
		switch {
		case i == len(list)-1 && size >= e.Size: // it is the active segment again, and checkEnd has judged the log's end
			outdated = true
		case size == e.Size, size > e.Size && e.Lost:
			// The entry of a lost segment may only be a lower bound, so a larger file is the one that was put back.
			list[i].Listing = segment.Listed
		default:
			// A listed segment never changes, so a larger file is another one, too. The entry gets a size above that of the
			// present file, which would otherwise pass at the next start.
			lost = append(lost, logfile.ListedSegment{Base: e.Base, Size: max(e.Size, size+1), Lost: true})
		}
	}
	return lost, outdated
}

// TruncateAtLostSegment truncates the log at its first lost segment, so that a follower fetches from there. It sets
// the later records aside if the volume has space for them. It does nothing if no segment is lost.
func (l *Log) TruncateAtLostSegment() error {
	return l.resolveLostSegments(func(lost []logfile.ListedSegment) error {
		if !l.future.Load() { // afterwards only the log dir's register shows that records are missing
			if err := l.dir.enter([]*Log{l}); err != nil {
				return err
			}
		}
		offset, list := lost[0].Base, *l.segments.Load()
		keep := floorSegment(list, offset-1) + 1
		if err := l.lowerCheckpoints(offset); err != nil {
			return err
		}
		if l.dir.hasSpaceForCopy(list[keep:], lost) {
			if err := setAside(l, cutOff{why: "segment " + logfile.Name(offset, logfile.LogSuffix) + " was missing or too short", offset: offset, rest: list[keep:]}); err != nil {
				return err
			}
		}
		if keep == 0 {
			return l.restartLocked(offset)
		}
		return l.truncateLocked(keep, min(offset, l.LogEndOffset()))
	})
}

// hasSpaceForCopy reports whether a second copy of segments, together with the lost ones, takes at most half of the
// volume's free space.
func (d *logDir) hasSpaceForCopy(segments []*segment.Segment, lost []logfile.ListedSegment) bool {
	var need int64
	for _, s := range segments {
		need += s.Size()
	}
	for _, e := range lost {
		need += e.Size
	}
	return need <= d.volume.Refresh().Room[volume.Produce]/2
}

// GiveUpLostSegments continues without the records of lost segments. Readers skip them, and the transactions that may
// have ended there are aborted. It does nothing if no segment is lost.
func (l *Log) GiveUpLostSegments() error {
	return l.resolveLostSegments(func(lost []logfile.ListedSegment) error {
		list := *l.segments.Load()
		for _, e := range lost {
			if i := floorSegment(list, e.Base); i >= 0 && list[i].Base() == e.Base {
				if err := dropTornBatch(l, list[i]); err != nil {
					return err
				}
			}
		}
		l.m.log.Error("leading a partition without its lost segments: consumers skip their records. If you have a backup, stop the broker and put the files back",
			"partition", l.tp.String(), "dir", l.dir.path, "segments", len(lost), "file", logfile.Name(lost[0].Base, logfile.LogSuffix))
		if err := l.noteGap(); err != nil {
			return err
		}
		aborted, err := abortAtHoles(l)
		if err != nil {
			return err
		}
		if err := noteLoss(l, lost, aborted); err != nil { // on a full disk, the partition is more important than the note
			l.m.log.Warn("cannot write a note about lost segments, so klamm doctor will not report them", "partition", l.tp.String(), "err", err)
		}
		return nil
	})
}

// noteLoss describes lost segments in a directory of the log. Afterwards their gaps look like those of compaction.
func noteLoss(l *Log, lost []logfile.ListedSegment, aborted []producer.State) error {
	a, err := newAside(l, logfile.LostPrefix, lost[0].Base)
	if err != nil {
		return err
	}
	list, end := *l.segments.Load(), l.LogEndOffset()
	if next := floorSegment(list, lost[len(lost)-1].Base) + 1; next < len(list) {
		end = list[next].Base()
	}
	about := logfile.AboutLost(len(lost), a.Offset, end)
	for _, p := range aborted {
		about += logfile.AboutAborted(p.ProducerID, p.CurrentTxnStartOffset)
	}
	return a.finish(about)
}

// dropTornBatch removes an incomplete batch from the end of a segment, because readers could not get past it.
func dropTornBatch(l *Log, s *segment.Segment) error {
	size, whole, next := s.Size(), int64(0), s.Base()
	err := s.Headers(0, size, func(at segment.BatchAt) bool {
		if end := at.Position + int64(at.Header.Size()); end <= size {
			whole, next = end, at.Header.NextOffset()
		}
		return true
	})
	if err != nil && record.Code(err) == cluster.UnknownServerError || whole == size {
		return err
	}
	if err := setAside(l, cutOff{why: "the segment ended inside a batch", offset: next, tail: s, from: whole, size: size}); err != nil {
		return err
	}
	if err := s.TruncateFile(whole); err != nil {
		return err
	}
	s.DoubtIndexes()
	return l.repairLocked(s)
}

// resolveLostSegments calls resolve with mu held, and then removes the lost segments from the list.
func (l *Log) resolveLostSegments(resolve func(lost []logfile.ListedSegment) error) error {
	if !l.HasLostSegments() {
		return nil
	}
	l.lockSegments()
	defer l.unlockSegments()
	if err := l.usable(); err != nil || !l.HasLostSegments() {
		return err
	}
	if err := l.journal.retire(); err != nil {
		return err
	}
	if err := resolve(l.segmentList.lost()); err != nil {
		return l.ioError(err)
	}
	return l.ioError(l.segmentList.setLost(nil))
}
