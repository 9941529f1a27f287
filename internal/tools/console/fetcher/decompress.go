package fetcher

import (
	"context"
	"encoding/binary"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/tools/console/memory"
	"klamm/internal/tools/records"
)

// The console reads records in a broker's process. A batch of some kilobytes may decompress to gigabytes, and small
// records grow to forty times their size when they are decoded.
const (
	batchMemoryMax = 64 << 20 // for the records of one compressed batch
	firstAttempt   = 1 << 20  // the limit with which a batch is decompressed first
)

var errBatchTooLarge = fmt.Errorf("a batch needs more than %d MiB when it is decompressed, so only klamm consume shows it", batchMemoryMax>>20)

// batchDecoder decodes one batch. It reserves the memory before the client library allocates it.
type batchDecoder struct {
	ctx      context.Context
	meter    *memory.Meter
	reserved int
	refused  error // by the meter
}

// decode returns the records of the batch from an offset on, and the offset after it.
func (d *batchDecoder) decode(topic string, partition int32, from int64, batch []byte) (_ []*kgo.Record, next int64, err error) {
	if h, err := record.ParseHeader(batch); err == nil && h.Codec() == record.None && !d.reserve(decodedMemory(batch[record.HeaderSize:])) {
		return nil, 0, d.refused
	}
	options := kgo.ProcessFetchPartitionOpts{Topic: topic, Partition: partition, Offset: from}
	got, next := kgo.ProcessFetchPartition(options, &kmsg.FetchResponseTopicPartition{Partition: partition, RecordBatches: batch}, d, nil)
	if d.refused != nil {
		return nil, 0, d.refused
	}
	return got.Records, next, records.Unreadable(topic, partition, got.Err)
}

// Decompress implements kgo.Decompressor. The size is not known in advance, so each attempt has twice the memory of the
// one before.
func (d *batchDecoder) Decompress(src []byte, codec kgo.CompressionCodecType) ([]byte, error) {
	for most := firstAttempt; most <= batchMemoryMax; most *= 2 {
		if !d.reserve(2 * int64(most)) { // the buffer is copied when it grows
			return nil, d.refused
		}
		out, err := record.Decompress(nil, src, record.Codec(codec), most)
		switch memory := decodedMemory(out); {
		case record.Code(err) == cluster.MessageTooLarge:
		case err != nil:
			return nil, err
		case memory > batchMemoryMax:
			return nil, errBatchTooLarge
		case !d.reserve(int64(cap(out)) + memory):
			return nil, d.refused
		default:
			return out, nil
		}
	}
	return nil, errBatchTooLarge
}

// reserve replaces the reservation, and reports whether it could.
func (d *batchDecoder) reserve(n int64) bool {
	if d.refused = d.meter.Change(d.ctx, d.reserved, int(n)); d.refused != nil {
		n = 0
	}
	d.reserved = int(n)
	return d.refused == nil
}

func (d *batchDecoder) release() { d.meter.Release(d.reserved) }

// decodedMemory returns the approximate memory of encoded records when they are decoded, with one copy of their bytes.
// It stops at an invalid one.
func decodedMemory(encoded []byte) int64 {
	memory := int64(len(encoded))
	for {
		rec, ok := takeBytes(&encoded)
		if !ok || len(rec) == 0 {
			return memory
		}
		rec = rec[1:]    // attributes
		takeVarint(&rec) // timestamp
		takeVarint(&rec) // offset
		takeBytes(&rec)  // key
		takeBytes(&rec)  // value
		headers := takeVarint(&rec)
		memory += records.RecordMemory + records.HeaderMemory*min(max(headers, 0), int64(len(rec)))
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
