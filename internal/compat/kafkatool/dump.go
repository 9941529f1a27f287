package kafkatool

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"klamm/internal/protocol/record"
	"klamm/internal/storage/logfile"
)

var dumpLogTool = tool{name: "kafka-dump-log.sh", does: "print what the files of a log hold; needs no cluster", local: true,
	check: func(a *arguments) error { return a.require("files") }, run: dumpLog, options: []option{
		{name: "deep-iteration", help: "Print each record, not only batches. Implied by --print-data-log."},
		{name: "files", arg: "file1,file2", help: "REQUIRED: log segments, indexes and time indexes."},
		{name: "max-bytes", arg: "bytes", bits: 64, help: "Stop after this much of each segment."}, {name: "max-message-size", arg: "bytes", bits: 64, help: noEffect},
		{name: "index-sanity-check", help: "Check only the size and the last entry of indexes."}, {name: "verify-index-only", help: "Check that indexes lead to batches, without printing them."},
		{name: "print-data-log", help: "Print keys and values."}, {name: "skip-record-metadata", help: "With --print-data-log: only keys and values."},
		{name: "offsets-decoder", help: "Print the records of __consumer_offsets."}, {name: "transaction-log-decoder", help: "Print the records of __transaction_state."},
		{name: "key-decoder-class", arg: "class", optional: true, help: "Print keys with Kafka's StringDecoder, IntegerDecoder or LongDecoder."},
		{name: "value-decoder-class", arg: "class", optional: true, help: "Print values with one of these."},
		{name: "cluster-metadata-decoder", instead: onlyKRaft},
		{name: "share-group-state-decoder", instead: "Kafka's own tool reads these files, and 'klamm group describe' shows the state."},
		{name: "remote-log-metadata-decoder", instead: "klamm has no tiered storage. For Kafka's files, use Kafka's own tool."},
	}}

func dumpLog(c *call) error {
	decode, err := c.recordDecoder()
	if err != nil {
		return err
	}
	for _, path := range split(c.value("files"), ",") {
		c.printf("Dumping %s\n", path)
		base, err := strconv.ParseInt(strings.TrimSuffix(filepath.Base(path), filepath.Ext(path)), 10, 64)
		if err != nil {
			base = 0 // a copy under another name
		}
		switch filepath.Ext(path) {
		case logfile.IndexSuffix:
			err = dumpIndex(c, path, base, logfile.OffsetEntryWidth)
		case logfile.TimeIndexSuffix:
			err = dumpIndex(c, path, base, logfile.TimeEntryWidth)
		case logfile.LogSuffix:
			err = dumpSegment(c, path, base, decode)
		default:
			c.errorf("Ignoring unknown file %s\n", path)
			err = nil
		}
		if err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
	}
	return nil
}

// openSegment returns the part of a segment that exists now.
func openSegment(path string) (logfile.Segment, io.Closer, error) {
	f, err := os.Open(path)
	if err != nil {
		return logfile.Segment{}, nil, err
	}
	info, err := f.Stat()
	if err != nil {
		return logfile.Segment{}, nil, errors.Join(err, f.Close())
	}
	return logfile.Segment{File: f, Size: info.Size()}, f, nil
}

func dumpSegment(c *call, path string, base int64, decode recordDecoder) error {
	limit := c.number("max-bytes", math.MaxInt64)
	segment, file, err := openSegment(path)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }() // only read
	c.printf("Log starting offset: %d\n", base)
	segment.Size = min(segment.Size, limit)
	records := recordPrinter{call: c, decode: decode, last: -1}
	for position := int64(0); position < segment.Size; {
		batch, err := segment.Read(position)
		if errors.Is(err, logfile.ErrSegmentEnds) {
			if segment.Size < limit {
				c.printf("Found %d invalid bytes at the end of %s\n", segment.Size-position, filepath.Base(path))
			}
			break
		}
		if err != nil {
			return err
		}
		printBatch(c, batch.BatchHeader, batch.Raw, position)
		if decode != nil || c.has("deep-iteration") {
			if err := batch.ForEach(maxRecords, func(r *record.Record) error { return records.print(batch, r) }); err != nil {
				return fmt.Errorf("offset %d: %w", batch.BaseOffset, err)
			}
		}
		position += int64(len(batch.Raw))
	}
	slices.Reverse(records.gaps) // Kafka's order
	c.printFindings("Non-consecutive offsets in "+absolute(path), records.gaps)
	return nil
}

// printFindings prints lines below a title, if there are any. As in Kafka, they do not change the exit code.
func (c *call) printFindings(title string, lines []string) {
	if len(lines) > 0 {
		c.errorf("%s\n%s\n", title, strings.Join(lines, "\n"))
	}
}

func absolute(path string) string {
	if whole, err := filepath.Abs(path); err == nil {
		return whole
	}
	return path
}

func timestampKind(h record.BatchHeader) string {
	if h.TimestampType() != 0 {
		return "LogAppendTime"
	}
	return "CreateTime"
}

func printBatch(c *call, h record.BatchHeader, raw []byte, position int64) {
	horizon := "OptionalLong.empty"
	if h.Attributes.HasDeleteHorizon() {
		horizon = fmt.Sprintf("OptionalLong[%d]", h.BaseTimestamp)
	}
	const checked = 21 // the checksum covers the bytes after it
	c.printf("baseOffset: %d lastOffset: %d count: %d baseSequence: %d lastSequence: %d producerId: %d producerEpoch: %d partitionLeaderEpoch: %d isTransactional: %v isControl: %v "+
		"deleteHorizonMs: %s position: %d %s: %d size: %d magic: %d compresscodec: %s crc: %d isvalid: %v\n",
		h.BaseOffset, h.LastOffset(), h.NumRecords, h.BaseSequence, h.LastSequence(), h.ProducerID, h.ProducerEpoch, h.PartitionLeaderEpoch, h.IsTransactional(), h.IsControl(),
		horizon, position, timestampKind(h), h.MaxTimestamp, h.Size(), h.Magic, h.Codec(), h.CRC, crc32.Checksum(raw[checked:], crc32.MakeTable(crc32.Castagnoli)) == h.CRC)
}

// maxRecords bounds the memory that one damaged or hostile batch takes.
const maxRecords = 1 << 30

// recordPrinter prints the records of one segment, and collects the gaps between their offsets.
type recordPrinter struct {
	*call
	decode recordDecoder // nil if keys and values are not printed
	last   int64         // -1 before the first record
	gaps   []string
}

func (p *recordPrinter) print(b record.Batch, r *record.Record) (err error) {
	if p.last >= 0 && r.Offset != p.last+1 {
		p.gaps = append(p.gaps, fmt.Sprintf("  %d is followed by %d", p.last, r.Offset))
	}
	p.last = r.Offset
	line := ""
	if !p.has("skip-record-metadata") {
		if line, err = recordMetadata(b, r); err != nil {
			return err
		}
	}
	var key, value *string
	if p.decode != nil && !b.IsControl() {
		if key, value, err = p.decode(r); err != nil {
			return err
		}
	}
	if key != nil {
		line += " key: " + *key
	}
	if line != "" {
		line = "|" + line
	}
	if value != nil {
		line += " payload: " + *value
	}
	p.printf("%s\n", line)
	return nil
}

func recordMetadata(b record.Batch, r *record.Record) (string, error) {
	headers, err := r.Headers()
	if err != nil {
		return "", err
	}
	var keys []string
	for _, h := range headers {
		keys = append(keys, h.Key)
	}
	sequence := int64(record.NoSequence)
	if b.BaseSequence >= 0 {
		sequence = (int64(b.BaseSequence) + r.Offset - b.BaseOffset) & math.MaxInt32
	}
	text := fmt.Sprintf(" offset: %d %s: %d keySize: %d valueSize: %d sequence: %d headerKeys: [%s]",
		r.Offset, timestampKind(b.BatchHeader), r.Timestamp, size(r.Key), size(r.Value), sequence, strings.Join(keys, ","))
	if t, err := record.ControlTypeOf(r.Key); b.IsControl() && err == nil {
		m, _ := record.ParseEndTxnMarker(b) // the type is known, so it can be read
		text += fmt.Sprintf(" endTxnMarker: %s coordinatorEpoch: %d", strings.ToUpper(t.String()), m.CoordinatorEpoch)
	}
	return text, nil
}

func size(b []byte) int {
	if b == nil {
		return -1
	}
	return len(b)
}
