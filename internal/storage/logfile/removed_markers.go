package logfile

import (
	"bytes"
	"fmt"
	"hash/crc32"
)

// RemovedMarkers has the offsets of the transaction markers with which the removed segments of a log ended.
const RemovedMarkers = "removed-markers"

// EncodeRemovedMarkers returns the file for the markers from one offset up to another.
func EncodeRemovedMarkers(from, to int64) []byte {
	data := fmt.Appendf(nil, "0\n%d %d\n", from, to)
	return fmt.Appendf(data, "%08x\n", crc32.ChecksumIEEE(data))
}

// DecodeRemovedMarkers decodes the file. ok is false if it is damaged, or has another version.
func DecodeRemovedMarkers(data []byte) (from, to int64, ok bool) {
	_, err := fmt.Sscanf(string(data), "0\n%d %d\n", &from, &to)
	return from, to, err == nil && bytes.Equal(data, EncodeRemovedMarkers(from, to))
}
