package commitlog

import (
	"fmt"
	"slices"
	"strings"

	"klamm/internal/base/vfs"
)

// The segment list is a file with the sealed and durable segments of a log. Without it, a lost segment would look like
// the work of retention or compaction. It is one line with a checksum, like those of replicasFile:
//
//	<topic id> <partition> <base>:<size> <base>:<size> ...
//
// A segment enters the list after it is durable, and leaves it durably before it is changed or removed. A lost segment
// has a "+" after its size. A list that is missing or damaged proves nothing, and is written again.

// segmentListPrefix begins the name of the segment list.
const segmentListPrefix = ".klamm_segments."

// segmentListName returns the name of the list while the active segment has this base. So older files that are copied
// over the directory do not replace a newer list, and the last name in sorted order is the valid one.
//
// A Kafka broker that takes over the disk does not keep the list up to date. The suffix makes it remove the file when
// it loads the log (Kafka: LogLoader.removeTempFilesAndCollectSwapFiles).
func segmentListName(base int64) string { return segmentListPrefix + fileName(base, deletedSuffix) }

// isSegmentList reports whether segmentListName has returned the name.
func isSegmentList(name string) bool {
	rest, ok := strings.CutPrefix(name, segmentListPrefix)
	_, suffix, numbered := parseFileName(rest)
	return ok && numbered && suffix == deletedSuffix
}

// listing is the state of a segment in the segment list.
type listing uint8

const (
	notListed listing = iota
	listed
	leaving // the segment is being removed, and must not be listed again
)

// segmentEntry is an entry of the segment list.
type segmentEntry struct {
	base, size int64
	lost       bool // a larger file is accepted, because a backup may be from before a compaction
}

func (l *Log) segmentListOwner() string { return fmt.Sprintf("%s %d", l.TopicID(), l.tp.Partition) }

func encodeSegmentList(owner string, entries []segmentEntry) []byte {
	text := []byte(owner)
	for _, e := range entries {
		text = fmt.Appendf(text, " %d:%d", e.base, e.size)
		if e.lost {
			text = append(text, '+')
		}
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
		e := segmentEntry{lost: strings.HasSuffix(field, "+")}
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
		if s.listing == listed && !slices.ContainsFunc(lost, func(e segmentEntry) bool { return e.base == s.base }) {
			entries = append(entries, segmentEntry{base: s.base, size: s.size.Load()})
		}
	}
	if len(entries) == 0 {
		return l.removeSegmentList()
	}
	write := vfs.WriteFile
	if len(lost) > 0 {
		write = vfs.WriteFileSync // the list may be the only evidence
	}
	name := max(l.segmentList, segmentListName(l.active().base))
	if err := write(l.dir.fs, l.path(name+".tmp"), encodeSegmentList(l.segmentListOwner(), entries)); err != nil {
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
