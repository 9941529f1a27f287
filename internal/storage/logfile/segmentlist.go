package logfile

import (
	"fmt"
	"strings"

	"klamm/internal/protocol/cluster"
)

// The segment list of a log has its sealed and durable segments, in one line with a checksum. A lost segment has a "+"
// after its size:
//
//	<topic id> <partition> <base>:<size> <base>:<size> ...

const segmentListPrefix = ".klamm_segments."

// SegmentListName returns the name of the list while the active segment has this base. So older files that are copied
// over the directory do not replace a newer list, and the last name in sorted order is the valid one.
//
// A Kafka broker that takes over the disk does not keep the list up to date. The suffix makes it remove the file when
// it loads the log (Kafka: LogLoader.removeTempFilesAndCollectSwapFiles).
func SegmentListName(base int64) string { return segmentListPrefix + Name(base, DeletedSuffix) }

// IsSegmentList reports whether SegmentListName has returned the name.
func IsSegmentList(name string) bool {
	rest, ok := strings.CutPrefix(name, segmentListPrefix)
	_, suffix, numbered := ParseName(rest)
	return ok && numbered && suffix == DeletedSuffix
}

// ListedSegment is an entry of the segment list.
type ListedSegment struct {
	Base, Size int64
	Lost       bool // a larger file is accepted, because a backup may be from before a compaction
}

// EncodeSegmentList returns the segment list of a partition.
func EncodeSegmentList(id cluster.TopicID, partition int32, entries []ListedSegment) []byte {
	text := fmt.Appendf(nil, "%s %d", id, partition)
	for _, e := range entries {
		text = fmt.Appendf(text, " %d:%d", e.Base, e.Size)
		if e.Lost {
			text = append(text, '+')
		}
	}
	return []byte(withChecksum(string(text)))
}

// DecodeSegmentList returns no entries if the list is damaged or belongs to another partition.
func DecodeSegmentList(id cluster.TopicID, partition int32, data []byte) []ListedSegment {
	text, intact := checkedLine(string(data))
	text, own := strings.CutPrefix(text, fmt.Sprintf("%s %d ", id, partition))
	if !intact || !own {
		return nil
	}
	var entries []ListedSegment
	for field := range strings.FieldsSeq(text) {
		e := ListedSegment{Lost: strings.HasSuffix(field, "+")}
		if _, err := fmt.Sscanf(field, "%d:%d", &e.Base, &e.Size); err != nil || e.Base < 0 {
			return nil
		}
		entries = append(entries, e)
	}
	return entries
}
