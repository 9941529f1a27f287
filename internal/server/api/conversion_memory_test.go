package api

import (
	"encoding/binary"
	"hash/crc32"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
)

var gzipped = record.BuilderOptions{Compression: record.Compression{Codec: record.Gzip}}

// allocated returns the bytes that were allocated during a call.
func allocated(call func()) int {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	call()
	runtime.ReadMemStats(&after)
	return int(after.TotalAlloc - before.TotalAlloc)
}

// messageOffsets returns the offsets of the outer messages of a set.
func messageOffsets(set []byte) (offsets []int64) {
	for len(set) > 0 {
		offsets = append(offsets, int64(binary.BigEndian.Uint64(set)))
		set = set[record.OldMessageSize(set):]
	}
	return offsets
}

func TestALargeBatchIsConvertedInPieces(t *testing.T) {
	inBubble(t, nil, func(b *testBroker) {
		const records, size = 500, 100 << 10
		b.lead("t", 1)
		b.wantCode("produce", b.produce(9, "t", 1, batch(t, gzipped, slices.Repeat([]string{strings.Repeat("x", size)}, records)...)).ErrorCode, cluster.None)
		b.setMemory(64 << 20)
		for next := int64(0); next < records; {
			var got kmsg.FetchResponseTopicPartition
			if n := allocated(func() { got = b.fetch(3, "t", 0, next) }); n > records*size*2/3 {
				t.Fatalf("a fetch allocated %d MiB", n>>20)
			}
			offsets := messageOffsets(got.RecordBatches)
			if len(offsets) == 0 || offsets[0] < next {
				t.Fatalf("from offset %d: %v, error %d", next, offsets, got.ErrorCode)
			}
			next = offsets[len(offsets)-1] + 1
		}
	})
}

func TestTheConversionOfALargeRecordWaitsForMemory(t *testing.T) {
	inBubble(t, nil, func(b *testBroker) {
		const size, memory = 8 << 20, 256 << 20
		b.lead("t", 1)
		b.produce(9, "t", 1, batch(t, gzipped, strings.Repeat("x", size)))
		b.setMemory(2 * size)
		b.wantCode("a record that never fits", b.fetch(3, "t", 0, 0).ErrorCode, cluster.MessageTooLarge)

		b.setMemory(memory)
		giveBack := b.useUpMemory(size)
		answered := make(chan kmsg.FetchResponseTopicPartition, 1)
		go func() { answered <- b.fetch(3, "t", 0, 0) }()
		if synctest.Wait(); len(answered) > 0 {
			t.Error("the record was converted without memory")
		}
		giveBack()
		same(t, []int64{0}, messageOffsets((<-answered).RecordBatches))
		b.wantUsed("afterwards", 0, 0)
	})
}

// An answer that would be too large leaves partitions for the next fetch. Small records grow when they are converted.
func TestAnOldConsumerGetsAsManyPartitionsAsItHasMemoryFor(t *testing.T) {
	const partitions, memory = 40, 3 << 20
	for name, records := range map[string][]byte{
		"large batches":     batch(t, record.BuilderOptions{}, strings.Repeat("x", 100<<10)),
		"batches that grow": batch(t, gzipped, make([]string, 10_000)...),
	} {
		inBubble(t, nil, func(b *testBroker) {
			b.lead("t", partitions)
			fetch := fetchRequest(3, "t", cluster.TopicID{}, 0, 0)
			fetch.MaxBytes, fetch.Topics[0].Partitions = 50<<20, slices.Repeat(fetch.Topics[0].Partitions, partitions)
			for p := range int32(partitions) {
				req := produceRequest("t", 1, slices.Clone(records))
				req.Topics[0].Partitions[0].Partition, fetch.Topics[0].Partitions[p].Partition = p, p
				b.do(9, req)
			}
			b.setMemory(memory)
			total := 0
			for _, p := range b.do(3, fetch).(*kmsg.FetchResponse).Topics[0].Partitions {
				b.wantCode(name, p.ErrorCode, cluster.None)
				total += len(p.RecordBatches)
			}
			if total == 0 || total > memory {
				t.Errorf("%s: the answer has %d bytes, and all clients may use %d", name, total, memory)
			}
			b.wantUsed("afterwards", 0, 0)
		})
	}
}

// gzippedSet returns a message set with one compressed message of zeros.
func gzippedSet(t *testing.T, size int) []byte {
	packed, err := record.Compress(nil, oldMessage(0, 0, nil, make([]byte, size)), gzipped.Compression)
	if err != nil {
		t.Fatal(err)
	}
	wrapper := oldMessage(0, 0, nil, packed)
	wrapper[17] = byte(record.Gzip)
	binary.BigEndian.PutUint32(wrapper[12:], crc32.ChecksumIEEE(wrapper[16:]))
	return wrapper
}

func TestALargeMessageSetNeedsMemory(t *testing.T) {
	inBubble(t, nil, func(b *testBroker) {
		const size, memory = 10 << 20, 256 << 20
		b.lead("t", 1)
		set := gzippedSet(t, size)
		b.setMemory(size)
		b.wantCode("a set that never fits", b.produce(0, "t", 1, set).ErrorCode, cluster.MessageTooLarge)
		b.setMemory(memory)
		giveBack := b.useUpMemory(size)
		b.wantCode("while others use the memory", b.produce(0, "t", 1, set).ErrorCode, cluster.RequestTimedOut)
		giveBack()
		b.wantCode("with memory", b.produce(0, "t", 1, set).ErrorCode, cluster.None)
		b.wantUsed("afterwards", 0, 0)
	})
}
