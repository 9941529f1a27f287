package kafkatool

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"klamm/internal/storage/logfile"
)

// indexEntry is an entry of an offset index, which has no timestamp, or of a time index, which has no position.
type indexEntry struct{ offset, position, timestamp int64 }

func decodeIndex(data []byte, entrySize int, base int64) (entries []indexEntry) {
	for ; len(data) >= entrySize; data = data[entrySize:] {
		key, value := logfile.IndexEntry(data, entrySize)
		e := indexEntry{offset: base + key, position: int64(value)}
		if entrySize == logfile.TimeEntryWidth {
			e = indexEntry{timestamp: key, offset: base + int64(value)}
		}
		entries = append(entries, e)
	}
	return entries
}

// dumpIndex prints an offset index or a time index, and compares it with its segment.
func dumpIndex(c *call, path string, base int64, entrySize int) error {
	data, err := os.ReadFile(path) // before the segment, which may be growing
	if err != nil {
		return err
	}
	segment, file, err := openSegment(strings.TrimSuffix(path, filepath.Ext(path)) + logfile.LogSuffix)
	if err != nil {
		return fmt.Errorf("the index needs its segment in the same directory: %w", err)
	}
	defer func() { _ = file.Close() }() // only read
	entries := decodeIndex(data, entrySize, base)
	switch {
	case entrySize == logfile.OffsetEntryWidth && len(entries) == 0:
		c.printf("%s is empty.\n", path)
	case c.has("index-sanity-check"):
		if err := checkIndexEnd(entries, len(data)%entrySize, base); err != nil {
			return fmt.Errorf("the index is damaged or still in use: %w", err)
		}
		c.printf("%s passed sanity check.\n", path)
	case entrySize == logfile.OffsetEntryWidth:
		return verifyOffsets(c, path, segment, usedEntries(entries, base))
	default:
		return verifyTimes(c, path, segment, usedEntries(entries, base))
	}
	return nil
}

// checkIndexEnd checks only the last entry and the number of bytes after it, like Kafka's sanity check.
func checkIndexEnd(entries []indexEntry, extraBytes int, base int64) error {
	if extraBytes != 0 {
		return errors.New("its last entry is incomplete")
	}
	if len(entries) == 0 {
		return nil
	}
	switch first, last := entries[0], entries[len(entries)-1]; {
	case last.offset < base:
		return fmt.Errorf("its last offset %d is below the segment's first offset %d", last.offset, base)
	case last.timestamp < first.timestamp:
		return fmt.Errorf("its last timestamp %d is below its first timestamp %d", last.timestamp, first.timestamp)
	}
	return nil
}

// usedEntries leaves out the zeros with which Kafka reserves room for later entries.
func usedEntries(entries []indexEntry, base int64) []indexEntry {
	for i, e := range entries {
		if i > 0 && e.offset == base {
			return entries[:i]
		}
	}
	return entries
}

func verifyOffsets(c *call, path string, segment logfile.Segment, entries []indexEntry) error {
	var mismatches []string
	for _, e := range entries {
		batch, err := segment.Summary(e.position)
		if err != nil {
			return fmt.Errorf("the entry for offset %d leads to no batch: %w", e.offset, err)
		}
		if batch.LastOffset != e.offset {
			mismatches = append(mismatches, fmt.Sprintf("  Index offset: %d, log offset: %d", e.offset, batch.LastOffset))
		}
		if !c.has("verify-index-only") {
			c.printf("offset: %d position: %d\n", e.offset, e.position)
		}
	}
	slices.Reverse(mismatches) // Kafka's order
	c.printFindings("Mismatches in :"+absolute(path), mismatches)
	return nil
}

func verifyTimes(c *call, path string, segment logfile.Segment, entries []indexEntry) error {
	batches, err := batchesOf(segment, entries)
	if err != nil {
		return err
	}
	var mismatches, unordered, missing []string
	for i, e := range entries {
		if batch := batches[e.offset]; batch.LastOffset != e.offset {
			missing = append(missing, fmt.Sprintf("Indexed offset: %d, found log offset: %d", e.offset, batch.LastOffset))
		} else if batch.MaxTimestamp != e.timestamp {
			mismatches = append(mismatches, fmt.Sprintf("  Index timestamp: %d, log timestamp: %d", e.timestamp, batch.MaxTimestamp))
		}
		if i > 0 && e.timestamp <= entries[i-1].timestamp {
			unordered = append(unordered, fmt.Sprintf("  Index timestamp: %d, Previously indexed timestamp: %d", e.timestamp, entries[i-1].timestamp))
		}
		if !c.has("verify-index-only") {
			c.printf("timestamp: %d offset: %d\n", e.timestamp, e.offset)
		}
	}
	c.printFindings("Found timestamp mismatch in :"+absolute(path), mismatches)
	c.printFindings("Found out of order timestamp in :"+absolute(path), unordered)
	c.printFindings("The following indexed offsets are not found in the log.", missing)
	return nil
}

// batchesOf returns the first batch that reaches the offset of each entry. Its last offset is -1 if there is none.
// It does not use the offset index, which may be damaged too.
func batchesOf(segment logfile.Segment, entries []indexEntry) (map[int64]logfile.BatchSummary, error) {
	found, position := map[int64]logfile.BatchSummary{}, int64(0)
	for _, e := range slices.SortedFunc(slices.Values(entries), func(a, b indexEntry) int { return cmp.Compare(a.offset, b.offset) }) {
		batch, err := segment.Summary(position)
		for err == nil && batch.LastOffset < e.offset {
			position += batch.Size
			batch, err = segment.Summary(position)
		}
		if errors.Is(err, logfile.ErrSegmentEnds) {
			batch.LastOffset = -1
		} else if err != nil {
			return nil, err
		}
		found[e.offset] = batch
	}
	return found, nil
}
