package commitlog

import (
	"slices"

	"klamm/internal/base/vfs"
	"klamm/internal/storage/logfile"
	"klamm/internal/storage/segment"
)

// The segment list is a file with the sealed and durable segments of a log. Without it, a lost segment would look like
// the work of retention or compaction.
//
// A segment enters the list after it is durable, and leaves it durably before it is changed or removed. A list that is
// missing or damaged proves nothing, and is written again.

// listSegments adds the sealed segments below the recovery point to the list. If the file cannot be written, the next
// call retries: no record depends on it.
func (l *Log) listSegments() {
	l.saving.Lock()
	defer l.saving.Unlock()
	list, durable := *l.segments.Load(), l.recovery.Load()
	for i, s := range list[:len(list)-1] {
		if s.Listing == segment.NotListed && list[i+1].Base() <= durable {
			s.Listing, l.segmentListStale = segment.Listed, true
		}
	}
	if l.segmentListStale {
		l.segmentListStale = l.writeSegmentList() != nil
	}
}

// syncSegmentList makes the list durable, if the log has one.
func (l *Log) syncSegmentList() error {
	l.saving.Lock()
	defer l.saving.Unlock()
	if l.segmentList == "" {
		return nil
	}
	if err := l.syncFile(l.segmentList); err != nil {
		return err
	}
	return l.dir.fs.SyncDir(*l.name.Load())
}

// unlist durably removes segments from the list, and gives them a new state.
func (l *Log) unlist(segments []*segment.Segment, state segment.Listing) error {
	l.saving.Lock()
	defer l.saving.Unlock()
	changed := false
	for _, s := range segments {
		changed = changed || s.Listing == segment.Listed
		s.Listing = state
	}
	if !changed {
		return nil
	}
	return l.replaceSegmentList()
}

// replaceSegmentList makes sure that the former list does not return after a power cut. If the new one cannot be
// written, the file is removed: retention has to work on a full disk. The caller holds saving.
func (l *Log) replaceSegmentList() error {
	if l.segmentListStale = l.writeSegmentList() != nil; l.segmentListStale {
		if err := l.removeSegmentList(); err != nil {
			return err
		}
	}
	return l.dir.fs.SyncDir(*l.name.Load())
}

func (l *Log) removeSegmentList() error {
	if l.segmentList == "" {
		return nil
	}
	return removeIfThere(l.dir.fs.Remove(l.path(l.segmentList)))
}

// writeSegmentList replaces the file. Lost segments stay in it, so that the next start finds them missing, too. The
// caller holds saving.
func (l *Log) writeSegmentList() error {
	lost := l.lostEntries()
	entries := slices.Clone(lost)
	for _, s := range *l.segments.Load() {
		if s.Listing == segment.Listed && !slices.ContainsFunc(lost, func(e logfile.ListedSegment) bool { return e.Base == s.Base() }) {
			entries = append(entries, logfile.ListedSegment{Base: s.Base(), Size: s.Size()})
		}
	}
	if len(entries) == 0 {
		return l.removeSegmentList()
	}
	write := vfs.WriteFile
	if len(lost) > 0 {
		write = vfs.WriteFileSync // the list may be the only evidence
	}
	name := max(l.segmentList, logfile.SegmentListName(l.active().Base()))
	if err := write(l.dir.fs, l.path(name+".tmp"), logfile.EncodeSegmentList(l.TopicID(), l.tp.Partition, entries)); err != nil {
		return err
	}
	if l.segmentList != "" && l.segmentList != name {
		if err := removeIfThere(l.dir.fs.Rename(l.path(l.segmentList), l.path(name))); err != nil {
			return err
		}
	}
	l.segmentList = name
	return l.dir.fs.Rename(l.path(name+".tmp"), l.path(name))
}
