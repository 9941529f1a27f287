package commitlog

import (
	"slices"
	"sync/atomic"

	"klamm/internal/base/vfs"
	"klamm/internal/storage/logfile"
	"klamm/internal/storage/segment"
)

// segmentList is a file with the sealed and durable segments of a log. Without it, a lost segment would look like
// the work of retention or compaction.
//
// A segment enters the list after it is durable, and leaves it durably before it is changed or removed. A list that is
// missing or damaged proves nothing, and is written again.
//
// Log.saving guards name, isStale and the Listing of each segment.
type segmentList struct {
	log     *Log
	name    string // the last name of the file, or ""
	isStale bool   // the file has to be written
	// missing has the entries of lost segments, or is nil if there are none. The value is immutable.
	missing atomic.Pointer[[]logfile.ListedSegment]
}

// update adds the sealed segments below the recovery point to the list. If the file cannot be written, the next
// call retries: no record depends on it.
func (sl *segmentList) update() {
	l := sl.log
	l.saving.Lock()
	defer l.saving.Unlock()
	list, durable := *l.segments.Load(), l.recovery.Load()
	for i, s := range list[:len(list)-1] {
		if s.Listing == segment.NotListed && list[i+1].Base() <= durable {
			s.Listing, sl.isStale = segment.Listed, true
		}
	}
	if sl.isStale {
		sl.isStale = sl.write() != nil
	}
}

// sync makes the list durable, if the log has one.
func (sl *segmentList) sync() error {
	l := sl.log
	l.saving.Lock()
	defer l.saving.Unlock()
	if sl.name == "" {
		return nil
	}
	if err := l.syncFile(sl.name); err != nil {
		return err
	}
	return l.dir.fs.SyncDir(*l.name.Load())
}

// unlist durably removes segments from the list, and gives them a new state.
func (sl *segmentList) unlist(segments []*segment.Segment, state segment.Listing) error {
	sl.log.saving.Lock()
	defer sl.log.saving.Unlock()
	changed := false
	for _, s := range segments {
		changed = changed || s.Listing == segment.Listed
		s.Listing = state
	}
	if !changed {
		return nil
	}
	return sl.replace()
}

// replace makes sure that the former list does not return after a power cut. If the new one cannot be
// written, the file is removed: retention has to work on a full disk. The caller holds saving.
func (sl *segmentList) replace() error {
	if sl.isStale = sl.write() != nil; sl.isStale {
		if err := sl.remove(); err != nil {
			return err
		}
	}
	return sl.log.dir.fs.SyncDir(*sl.log.name.Load())
}

func (sl *segmentList) remove() error {
	if sl.name == "" {
		return nil
	}
	return removeIfThere(sl.log.dir.fs.Remove(sl.log.path(sl.name)))
}

// write replaces the file. Lost segments stay in it, so that the next start finds them missing, too. The
// caller holds saving.
func (sl *segmentList) write() error {
	l := sl.log
	lost := sl.lost()
	entries := slices.Clone(lost)
	for _, s := range *l.segments.Load() {
		if s.Listing == segment.Listed && !slices.ContainsFunc(lost, func(e logfile.ListedSegment) bool { return e.Base == s.Base() }) {
			entries = append(entries, logfile.ListedSegment{Base: s.Base(), Size: s.Size()})
		}
	}
	if len(entries) == 0 {
		return sl.remove()
	}
	write := vfs.WriteFile
	if len(lost) > 0 {
		write = vfs.WriteFileSync // the list may be the only evidence
	}
	name := max(sl.name, logfile.SegmentListName(l.active().Base()))
	if err := write(l.dir.fs, l.path(name+".tmp"), logfile.EncodeSegmentList(l.TopicID(), l.tp.Partition, entries)); err != nil {
		return err
	}
	if sl.name != "" && sl.name != name {
		if err := removeIfThere(l.dir.fs.Rename(l.path(sl.name), l.path(name))); err != nil {
			return err
		}
	}
	sl.name = name
	return l.dir.fs.Rename(l.path(name+".tmp"), l.path(name))
}

// read returns the entries of the segment list.
func (sl *segmentList) read() ([]logfile.ListedSegment, error) {
	l := sl.log
	if sl.name == "" {
		return nil, nil
	}
	data, err := vfs.ReadFile(l.dir.fs, l.path(sl.name))
	return logfile.DecodeSegmentList(l.TopicID(), l.tp.Partition, data), removeIfThere(err)
}

// lost returns the lost segments, sorted by base offset.
func (sl *segmentList) lost() []logfile.ListedSegment {
	if lost := sl.missing.Load(); lost != nil {
		return *lost
	}
	return nil
}

// setLost durably replaces the lost segments. The caller holds mu.
func (sl *segmentList) setLost(lost []logfile.ListedSegment) error {
	sl.log.saving.Lock()
	defer sl.log.saving.Unlock()
	if len(lost) == 0 {
		sl.missing.Store(nil)
	} else {
		sl.missing.Store(&lost)
	}
	return sl.replace()
}
