package logfile

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"klamm/internal/protocol/cluster"
)

// All checkpoints have Kafka's format: a line with the version 0, a line with the number of entries, and one line per
// entry with fields separated by white space (Kafka: CheckpointFile).

const checkpointVersion0 = "0"

// encodeFrame returns a checkpoint with n entry lines.
func encodeFrame(n int, lines []byte) []byte {
	out := make([]byte, 0, len(lines)+16)
	out = append(out, checkpointVersion0+"\n"...)
	out = strconv.AppendInt(out, int64(n), 10)
	out = append(out, '\n')
	return append(out, lines...)
}

// decodeFrame calls entry with the fields of each entry line. Empty data has no entries.
func decodeFrame(data []byte, fields int, entry func([]string) error) error {
	if len(data) == 0 {
		return nil
	}
	lines := strings.Split(strings.TrimSuffix(string(data), "\n"), "\n")
	if v := strings.TrimSpace(lines[0]); v != checkpointVersion0 {
		return fmt.Errorf("line 1: unknown version %q", v)
	}
	if len(lines) < 2 {
		return nil // like Kafka, which treats it as empty
	}
	want, err := strconv.Atoi(strings.TrimSpace(lines[1]))
	if err != nil || want < 0 {
		return fmt.Errorf("line 2: %q is not a number of entries", lines[1])
	}
	if got := len(lines) - 2; got != want {
		return fmt.Errorf("expected %d entries, found %d", want, got)
	}
	for i, line := range lines[2:] {
		f := strings.Fields(line)
		if len(f) != fields {
			return fmt.Errorf("line %d: %q has %d fields, not %d", i+3, line, len(f), fields)
		}
		if err := entry(f); err != nil {
			return fmt.Errorf("line %d: %w", i+3, err)
		}
	}
	return nil
}

// Offset is an entry of a log dir's checkpoint.
type Offset struct {
	cluster.TopicPartition
	Offset int64
}

// EncodeOffsets returns a checkpoint with "topic partition offset" lines, sorted by partition.
func EncodeOffsets(offsets map[cluster.TopicPartition]int64) []byte {
	list := make([]Offset, 0, len(offsets))
	for tp, offset := range offsets {
		list = append(list, Offset{tp, offset})
	}
	slices.SortFunc(list, func(a, b Offset) int { return a.Compare(b.TopicPartition) })
	return EncodeSortedOffsets(list)
}

// EncodeSortedOffsets is like EncodeOffsets for entries that are sorted by partition.
func EncodeSortedOffsets(offsets []Offset) []byte {
	const usualLine = 32
	b := make([]byte, 0, usualLine*len(offsets))
	for _, o := range offsets {
		b = append(append(b, o.Topic...), ' ')
		b = append(strconv.AppendInt(b, int64(o.Partition), 10), ' ')
		b = append(strconv.AppendInt(b, o.Offset, 10), '\n')
	}
	return encodeFrame(len(offsets), b)
}

// DecodeOffsets parses a checkpoint of a log dir.
func DecodeOffsets(data []byte) (map[cluster.TopicPartition]int64, error) {
	out := map[cluster.TopicPartition]int64{}
	err := decodeFrame(data, 3, func(f []string) error {
		p, err := strconv.ParseInt(f[1], 10, 32)
		if err != nil {
			return fmt.Errorf("%q is not a partition", f[1])
		}
		offset, err := strconv.ParseInt(f[2], 10, 64)
		if err != nil {
			return fmt.Errorf("%q is not an offset", f[2])
		}
		out[cluster.TopicPartition{Topic: f[0], Partition: int32(p)}] = offset
		return nil
	})
	return out, err
}

// EpochStart is the start offset of a leader epoch.
type EpochStart struct {
	Epoch cluster.LeaderEpoch
	Start int64
}

// EncodeEpochs returns the contents of LeaderEpochs.
func EncodeEpochs(entries []EpochStart) []byte {
	var b []byte
	for _, e := range entries {
		b = strconv.AppendInt(b, int64(e.Epoch), 10)
		b = append(b, ' ')
		b = strconv.AppendInt(b, e.Start, 10)
		b = append(b, '\n')
	}
	return encodeFrame(len(entries), b)
}

// DecodeEpochs parses LeaderEpochs. The result is sorted by epoch.
func DecodeEpochs(data []byte) ([]EpochStart, error) {
	var out []EpochStart
	err := decodeFrame(data, 2, func(f []string) error {
		epoch, err := strconv.ParseInt(f[0], 10, 32)
		if err != nil || epoch < 0 {
			return fmt.Errorf("%q is not a leader epoch", f[0])
		}
		start, err := strconv.ParseInt(f[1], 10, 64)
		if err != nil || start < 0 {
			return fmt.Errorf("%q is not an offset", f[1])
		}
		out = append(out, EpochStart{cluster.LeaderEpoch(epoch), start})
		return nil
	})
	if err != nil {
		return nil, err
	}
	slices.SortFunc(out, func(a, b EpochStart) int { return int(a.Epoch) - int(b.Epoch) })
	return out, nil
}

// TxnSummary identifies the content of a transaction index.
type TxnSummary struct {
	Count    int64
	Checksum uint32 // CRC-32C of the entries, or 0 if it is unknown
}

// EncodeTxnSummaries returns the contents of TxnSummaries: a checkpoint with a line "base count:checksum" for the index
// of each segment.
func EncodeTxnSummaries(byBase map[int64]TxnSummary) []byte {
	var lines []byte
	for _, base := range slices.Sorted(maps.Keys(byBase)) {
		lines = fmt.Appendf(lines, "%d %d:%08x\n", base, byBase[base].Count, byBase[base].Checksum)
	}
	return encodeFrame(len(byBase), lines)
}

// DecodeTxnSummaries parses TxnSummaries. A line may lack its checksum.
func DecodeTxnSummaries(data []byte) (map[int64]TxnSummary, error) {
	byBase := map[int64]TxnSummary{}
	err := decodeFrame(data, 2, func(f []string) error {
		base, err := strconv.ParseInt(f[0], 10, 64)
		if err != nil {
			return err
		}
		number, hex, hasChecksum := strings.Cut(f[1], ":")
		count, err := strconv.ParseUint(number, 10, 63)
		var checksum uint64
		if err == nil && hasChecksum {
			checksum, err = strconv.ParseUint(hex, 16, 32)
		}
		byBase[base] = TxnSummary{int64(count), uint32(checksum)}
		return err
	})
	return byBase, err
}
