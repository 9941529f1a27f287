package logfile

import (
	"encoding/binary"
)

// An index file is a sequence of big-endian entries that are sorted by both of their fields (Kafka: OffsetIndex,
// TimeIndex). Kafka preallocates the files of the active segment and truncates them when it rolls or closes. klamm's
// are always as long as their entries, which Kafka can read.
const (
	// OffsetEntryWidth is the size of an entry of an offset index: relative offset int32, position int32.
	OffsetEntryWidth = 8
	// TimeEntryWidth is the size of an entry of a time index: timestamp int64, relative offset int32.
	TimeEntryWidth = 12
)

// PutIndexEntry writes the two fields of an entry with this width to b.
func PutIndexEntry(b []byte, width int, key int64, value int32) {
	if width == TimeEntryWidth {
		binary.BigEndian.PutUint64(b, uint64(key))
	} else {
		binary.BigEndian.PutUint32(b, uint32(key))
	}
	binary.BigEndian.PutUint32(b[width-4:], uint32(value))
}

// IndexEntry returns the two fields of the entry with this width at the start of b.
func IndexEntry(b []byte, width int) (key int64, value int32) {
	value = int32(binary.BigEndian.Uint32(b[width-4:]))
	if width == TimeEntryWidth {
		return int64(binary.BigEndian.Uint64(b)), value
	}
	return int64(int32(binary.BigEndian.Uint32(b))), value
}
