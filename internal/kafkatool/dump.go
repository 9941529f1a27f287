package kafkatool

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"klamm/internal/record"
)

var dumpLogTool = tool{name: "kafka-dump-log.sh", does: "print what the files of a log hold; needs no cluster", local: true, run: dumpLog, options: []option{
	{name: "deep-iteration", help: "Print each record, not only batches. Implied by --print-data-log."},
	{name: "files", arg: "file1,file2", help: "REQUIRED: log segments, indexes and time indexes."},
	{name: "max-bytes", arg: "bytes", help: "Stop after this much of each segment."}, {name: "max-message-size", arg: "bytes", help: noEffect},
	{name: "index-sanity-check", help: "Check indexes without printing them."}, {name: "verify-index-only", help: "Check that indexes lead to batches, without printing them."},
	{name: "print-data-log", help: "Print keys and values."}, {name: "skip-record-metadata", help: "With --print-data-log: only keys and values."},
}}

const (
	indexEntry     = 8
	timeIndexEntry = 12
)

func dumpLog(c *call) error {
	if err := c.require("files"); err != nil {
		return err
	}
	for _, path := range strings.Split(c.value("files"), ",") {
		c.printf("Dumping %s\n", path)
		base, err := strconv.ParseInt(strings.TrimSuffix(filepath.Base(path), filepath.Ext(path)), 10, 64)
		if err != nil {
			base = 0 // a copy under another name
		}
		switch filepath.Ext(path) {
		case ".index":
			err = dumpIndex(c, path, base)
		case ".timeindex":
			err = dumpTimeIndex(c, path, base)
		case ".log":
			err = dumpSegment(c, path, base)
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

func dumpSegment(c *call, path string, base int64) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // only read
	limit, err := c.number("max-bytes", 1<<62)
	if err != nil {
		return err
	}
	c.printf("Log starting offset: %d\n", base)
	r := bufio.NewReaderSize(f, 1<<20)
	for position := int64(0); position < limit; {
		raw, err := nextBatch(r)
		if err == io.EOF || err == io.ErrUnexpectedEOF && len(raw) == 0 {
			return nil
		}
		if err != nil {
			c.printf("Found %d invalid bytes at the end of %s\n", len(raw), filepath.Base(path))
			return nil
		}
		h, err := record.ParseHeader(raw)
		if err != nil {
			return fmt.Errorf("position %d: %w", position, err)
		}
		printBatch(c, h, raw, position)
		if c.has("print-data-log") || c.has("deep-iteration") {
			if err := printRecords(c, record.Batch{BatchHeader: h, Raw: raw}); err != nil {
				return fmt.Errorf("offset %d: %w", h.BaseOffset, err)
			}
		}
		position += int64(len(raw))
	}
	return nil
}

// nextBatch returns the bytes of the next batch. An error other than io.EOF comes with the bytes that are there.
func nextBatch(r *bufio.Reader) ([]byte, error) {
	head, err := r.Peek(record.LogOverhead)
	if len(head) < record.LogOverhead {
		if len(head) == 0 {
			return nil, io.EOF
		}
		return head, io.ErrUnexpectedEOF
	}
	if err != nil {
		return nil, err
	}
	size := int64(binary.BigEndian.Uint32(head[8:])) + record.LogOverhead
	if size < record.HeaderSize || size > 1<<31 {
		return head, errors.New("no batch")
	}
	raw, err := io.ReadAll(io.LimitReader(r, size)) // grows with the data, not with the header's length
	if err == nil && int64(len(raw)) < size {
		err = io.ErrUnexpectedEOF
	}
	return raw, err
}

func printBatch(c *call, h record.BatchHeader, raw []byte, position int64) {
	horizon := "OptionalLong.empty"
	if h.Attributes.HasDeleteHorizon() {
		horizon = fmt.Sprintf("OptionalLong[%d]", h.BaseTimestamp)
	}
	kind := "CreateTime"
	if h.TimestampType() != 0 {
		kind = "LogAppendTime"
	}
	const checked = 21 // the checksum covers the bytes after it
	c.printf("baseOffset: %d lastOffset: %d count: %d baseSequence: %d lastSequence: %d producerId: %d producerEpoch: %d partitionLeaderEpoch: %d isTransactional: %v isControl: %v "+
		"deleteHorizonMs: %s position: %d %s: %d size: %d magic: %d compresscodec: %s crc: %d isvalid: %v\n",
		h.BaseOffset, h.LastOffset(), h.NumRecords, h.BaseSequence, h.LastSequence(), h.ProducerID, h.ProducerEpoch, h.PartitionLeaderEpoch, h.IsTransactional(), h.IsControl(),
		horizon, position, kind, h.MaxTimestamp, h.Size(), h.Magic, h.Codec(), h.CRC, crc32.Checksum(raw[checked:], crc32.MakeTable(crc32.Castagnoli)) == h.CRC)
}

// maxRecords bounds the memory that one damaged or hostile batch takes.
const maxRecords = 1 << 30

func printRecords(c *call, b record.Batch) error {
	kind := "CreateTime"
	if b.TimestampType() != 0 {
		kind = "LogAppendTime"
	}
	n := int32(-1)
	return b.ForEach(maxRecords, func(r *record.Record) error {
		n++
		c.printf("|")
		if !c.has("skip-record-metadata") {
			var headers []string
			decoded, err := r.Headers()
			if err != nil {
				return err
			}
			for _, h := range decoded {
				headers = append(headers, h.Key)
			}
			sequence := int32(-1)
			if b.BaseSequence >= 0 {
				sequence = b.BaseSequence + n
			}
			c.printf(" offset: %d %s: %d keySize: %d valueSize: %d sequence: %d headerKeys: [%s]", r.Offset, kind, r.Timestamp, size(r.Key), size(r.Value), sequence, strings.Join(headers, ","))
			if b.IsControl() {
				if t, err := record.ControlTypeOf(r.Key); err == nil {
					m, _ := record.ParseEndTxnMarker(b) // the type is known, so it can be read
					c.printf(" endTxnMarker: %s coordinatorEpoch: %d", strings.ToUpper(t.String()), m.CoordinatorEpoch)
				}
			}
		}
		if c.has("print-data-log") && !b.IsControl() {
			if r.Key != nil {
				c.printf(" key: %s", r.Key)
			}
			if r.Value != nil {
				c.printf(" payload: %s", r.Value)
			}
		}
		c.printf("\n")
		return nil
	})
}

func size(b []byte) int {
	if b == nil {
		return -1
	}
	return len(b)
}

func dumpIndex(c *call, path string, base int64) error {
	text, err := readFile(path)
	if err != nil {
		return err
	}
	last := int64(-1)
	for i := 0; i+indexEntry <= len(text); i += indexEntry {
		offset, position := base+int64(binary.BigEndian.Uint32(text[i:])), binary.BigEndian.Uint32(text[i+4:])
		if offset <= last || offset == base && i > 0 { // the rest is room for later entries
			break
		}
		last = offset
		if !c.has("index-sanity-check") && !c.has("verify-index-only") {
			c.printf("offset: %d position: %d\n", offset, position)
		}
	}
	if c.has("index-sanity-check") {
		c.printf("%s passed sanity check.\n", path)
	}
	return nil
}

func dumpTimeIndex(c *call, path string, base int64) error {
	text, err := readFile(path)
	if err != nil {
		return err
	}
	for i := 0; i+timeIndexEntry <= len(text); i += timeIndexEntry {
		when, offset := int64(binary.BigEndian.Uint64(text[i:])), base+int64(binary.BigEndian.Uint32(text[i+8:]))
		if when == 0 && offset == base && i > 0 {
			break
		}
		if !c.has("index-sanity-check") && !c.has("verify-index-only") {
			c.printf("timestamp: %d offset: %d\n", when, offset)
		}
	}
	if c.has("index-sanity-check") {
		c.printf("%s passed sanity check.\n", path)
	}
	return nil
}
