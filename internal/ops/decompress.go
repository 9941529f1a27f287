package ops

import (
	"encoding/binary"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/cluster"
	"klamm/internal/record"
)

// The console reads records in a broker's process, and a batch of some kilobytes may decompress to gigabytes. The
// client library decodes all batches of a response at once.
const (
	batchMemoryMax = 64 << 20 // for the records of one batch
	pollMemory     = 16 << 20 // from this much memory on, further batches wait for the next poll
	// consoleFetchBytes limits a response. Small records grow to forty times their size, also without compression.
	consoleFetchBytes = 4 << 20

	// The approximate memory of a decoded record and of a header, without their bytes.
	recordMemory = 300
	headerMemory = 80
)

var (
	// errNextPoll refuses a batch for now. The client library fetches it again.
	errNextPoll      = errors.New("the batch waits for the next poll")
	errBatchTooLarge = fmt.Errorf("a batch needs more than %d MiB when it is decompressed, so only klamm consume shows it", batchMemoryMax>>20)
)

// boundedDecompressor is a kgo.Decompressor that limits the memory of the records between two polls.
type boundedDecompressor struct{ used atomic.Int64 }

// Decompress implements kgo.Decompressor.
func (d *boundedDecompressor) Decompress(src []byte, codec kgo.CompressionCodecType) ([]byte, error) {
	if d.used.Load() >= pollMemory {
		return nil, errNextPoll
	}
	out, err := record.Decompress(nil, src, record.Codec(codec), batchMemoryMax)
	memory := decodedMemory(out)
	if err != nil || memory > batchMemoryMax {
		d.used.Add(pollMemory) // the other partitions need not try
		if err == nil || record.Code(err) == cluster.MessageTooLarge {
			err = errBatchTooLarge
		}
		return nil, err
	}
	d.used.Add(memory)
	return out, nil
}

// polled makes room for the batches of the next poll.
func (d *boundedDecompressor) polled() { d.used.Store(0) }

// decodedMemory returns the approximate memory of encoded records when they are decoded. It stops at an invalid one.
func decodedMemory(records []byte) int64 {
	memory := int64(len(records))
	for {
		rec, ok := takeBytes(&records)
		if !ok || len(rec) == 0 {
			return memory
		}
		rec = rec[1:]    // attributes
		takeVarint(&rec) // timestamp
		takeVarint(&rec) // offset
		takeBytes(&rec)  // key
		takeBytes(&rec)  // value
		headers := takeVarint(&rec)
		memory += recordMemory + headerMemory*min(max(headers, 0), int64(len(rec)))
	}
}

// takeVarint removes a varint from the start of b. It returns 0 if there is none.
func takeVarint(b *[]byte) int64 {
	v, n := binary.Varint(*b)
	*b = (*b)[max(n, 0):]
	return v
}

// takeBytes removes a length and that number of bytes from the start of b.
func takeBytes(b *[]byte) (field []byte, ok bool) {
	n := max(takeVarint(b), 0)
	if n > int64(len(*b)) {
		return nil, false
	}
	field, *b = (*b)[:n], (*b)[n:]
	return field, true
}
