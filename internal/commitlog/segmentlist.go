package commitlog

import (
	"fmt"
	"slices"
	"strings"

	"klamm/internal/vfs"
)

// segmentListFile lists the sealed and durable segments of a log. Without it, a lost segment would look like the work
// of retention or compaction. It is one line with a checksum, like those of replicasFile:
//
//	<topic id> <partition> <base>:<size> <base>:<size> ...
//
// A segment enters the list after it is durable, and leaves it durably before it is changed or removed. A list that is
// missing or damaged proves nothing, and is written again.
//
// A Kafka broker that takes over the disk does not keep the list up to date. The suffix makes it remove the file when
// it loads the log (Kafka: LogLoader.removeTempFilesAndCollectSwapFiles).
const segmentListFile = ".klamm_segments" + deletedSuffix

// listing is the state of a segment in segmentListFile.
type listing uint8

const (
	notListed listing = iota
	listed
	leaving // the segment is being removed, and must not be listed again
)

// segmentEntry is an entry of segmentListFile.
type segmentEntry struct{ base, size int64 }

func (l *Log) segmentListOwner() string { return fmt.Sprintf("%s %d", l.TopicID(), l.tp.Partition) }

func encodeSegmentList(owner string, entries []segmentEntry) []byte {
	text := []byte(owner)
	for _, e := range entries {
		text = fmt.Appendf(text, " %d:%d", e.base, e.size)
	}
	return []byte(registerLine(string(text)))
}

// decodeSegmentList returns no entries if the list is damaged or belongs to another partition.
func decodeSegmentList(owner string, data []byte) []segmentEntry {
	text, intact := checkedLine(string(data))
	text, own := strings.CutPrefix(text, owner+" ")
	if !intact || !own {
		return nil
	}
	var entries []segmentEntry
	for field := range strings.FieldsSeq(text) {
		var e segmentEntry
		if _, err := fmt.Sscanf(field, "%d:%d", &e.base, &e.size); err != nil || e.base < 0 {
			return nil
		}
		entries = append(entries, e)
	}
	return entries
}

// listSegments adds the sealed segments below the recovery point to the list. If the file cannot be written, the next
// call retries: no record depends on it.
func (l *Log) listSegments() {
	l.saving.Lock()
	defer l.saving.Unlock()
	list, durable := *l.segments.Load(), l.recovery.Load()
	for i, s := range list[:len(list)-1] {
		if s.listing == notListed && list[i+1].base <= durable {
			s.listing, l.segmentListStale = listed, true
		}
	}
	if l.segmentListStale {
		l.segmentListStale = l.writeSegmentList() != nil
	}
}

// unlist durably removes segments from the list, and gives them a new state.
func (l *Log) unlist(segments []*segment, state listing) error {
	l.saving.Lock()
	defer l.saving.Unlock()
	changed := false
	for _, s := range segments {
		changed = changed || s.listing == listed
		s.listing = state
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
		if err := removeIfThere(l.dir.fs.Remove(l.path(segmentListFile))); err != nil {
			return err
		}
	}
	return l.dir.fs.SyncDir(*l.name.Load())
}

// writeSegmentList writes the file without a sync. Lost segments stay in it, so that the next start finds them
// missing, too. The caller holds saving.
func (l *Log) writeSegmentList() error {
	entries := slices.Clone(l.lostEntries())
	for _, s := range *l.segments.Load() {
		if s.listing == listed {
			entries = append(entries, segmentEntry{s.base, s.size.Load()})
		}
	}
	name := l.path(segmentListFile)
	if len(entries) == 0 {
		return removeIfThere(l.dir.fs.Remove(name))
	}
	if err := vfs.WriteFile(l.dir.fs, name+".tmp", encodeSegmentList(l.segmentListOwner(), entries)); err != nil {
		return err
	}
	return l.dir.fs.Rename(name+".tmp", name)
}
