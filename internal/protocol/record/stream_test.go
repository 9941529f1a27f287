package record

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"runtime"
	"sync"
	"testing"

	"github.com/klauspost/compress/s2"

	"klamm/internal/protocol/cluster"
	"klamm/internal/testkit/testsize"
)

// largeBatch builds a batch of records with values of zeros, and a small record at the end.
func largeBatch(t testing.TB, c Codec, records, size int) []byte {
	t.Helper()
	b := NewBuilder(BuilderOptions{Compression: Compression{Codec: c}})
	value := make([]byte, size)
	for range records {
		b.Append(1000, nil, value, Header{"h", []byte("v")})
	}
	b.Append(2000, []byte("last"), nil)
	raw, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	return raw
}

var allCodecs = []Codec{Gzip, Snappy, LZ4, Zstd}

func TestLargeBatchesAreReadAsAStream(t *testing.T) {
	for _, c := range testsize.Pick([]Codec{Snappy, Zstd}, allCodecs) {
		for _, size := range []int{100, 70_000, wholeMax + 1000} {
			records := 3*wholeMax/size + 2
			raw := largeBatch(t, c, records, size)
			info, err := ValidateProduce(raw, &ProduceOptions{NowMs: 2000, TimestampBeforeMaxMs: 1 << 40, TimestampAfterMaxMs: 1 << 40})
			if err != nil || int(info.Records) != records+1 || info.MaxTimestamp != 2000 || int(info.OffsetDeltaOfMax) != records {
				t.Errorf("%s, %d records of %d bytes: %+v, %v", c, records, size, info, err)
			}
			batch := first(t, raw)
			n := 0
			err = batch.ForEach(0, func(r *Record) error {
				headers, err := r.Headers()
				if n < records && (len(r.Value) != size || len(headers) != 1) || n == records && (!bytes.Equal(r.Key, []byte("last")) || r.Value != nil) {
					t.Fatalf("%s: record %d has key %q, %d bytes, %d headers", c, n, r.Key, len(r.Value), len(headers))
				}
				n++
				return err
			})
			if err != nil || n != records+1 {
				t.Errorf("%s: %d of %d records, then %v", c, n, records+1, err)
			}
		}
	}
}

// A long check gives way to other clients, before it starts and repeatedly during it. That includes a few kilobytes
// that become a megabyte: many connections could send these at the same time.
func TestTheCheckOfALargeBatchPausesForOthers(t *testing.T) {
	for _, c := range allCodecs {
		for size, want := range map[int]int{usualMax / 4: 0, wholeMax / 4: 1, 2 * wholeMax: 3} {
			pauses := 0
			o := ProduceOptions{NowMs: 2000, TimestampBeforeMaxMs: 1 << 40, TimestampAfterMaxMs: 1 << 40, Pace: func() { pauses++ }}
			if _, err := ValidateProduce(largeBatch(t, c, 2, size), &o); err != nil || pauses < want || want == 0 && pauses > 0 {
				t.Errorf("%s, records of %d bytes: %d pauses, want %d or more; %v", c, size, pauses, want, err)
			}
		}
	}
}

// A batch of random values has its usual size when decompressed, and does not wait.
func TestTheCheckOfAUsualBatchDoesNotWait(t *testing.T) {
	value := make([]byte, wholeMax/2)
	_, _ = rand.NewChaCha8([32]byte{}).Read(value)
	for _, c := range allCodecs {
		b := NewBuilder(BuilderOptions{Compression: Compression{Codec: c}})
		b.Append(1000, nil, value)
		raw, err := b.Build()
		if err != nil {
			t.Fatal(err)
		}
		o := ProduceOptions{NowMs: 2000, TimestampBeforeMaxMs: 1 << 40, TimestampAfterMaxMs: 1 << 40, Pace: func() { t.Errorf("%s: the check waits", c) }}
		if _, err := ValidateProduce(raw, &o); err != nil {
			t.Error(err)
		}
	}
}

// Checking ten batches of a few kilobytes that decompress to 60 MB each used to take 1.6 GB.
func TestCheckingLargeBatchesTakesLittleMemory(t *testing.T) {
	for _, c := range testsize.Pick([]Codec{Zstd}, []Codec{Gzip, LZ4, Zstd}) {
		raw := largeBatch(t, c, 60, 1<<20)
		var before, after runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&before)
		var all sync.WaitGroup
		const clients = 3
		for range clients {
			all.Go(func() {
				if _, err := ValidateProduce(bytes.Clone(raw), &ProduceOptions{NowMs: 2000, TimestampBeforeMaxMs: 1 << 40, TimestampAfterMaxMs: 1 << 40}); err != nil {
					t.Error(err)
				}
			})
		}
		all.Wait()
		runtime.ReadMemStats(&after)
		if n := (after.TotalAlloc - before.TotalAlloc) / clients; n > 30<<20 {
			t.Errorf("%s: checking a batch allocated %d MiB in all, want less than half of what is in it", c, n>>20)
		}
	}
}

func TestADamagedStreamIsRefused(t *testing.T) {
	for _, c := range allCodecs {
		raw := largeBatch(t, c, 3, wholeMax)
		for name, change := range map[string]func(b *Batch){
			"a record more than there is": func(b *Batch) { b.NumRecords++ },
			"a record less than there is": func(b *Batch) { b.NumRecords-- },
			"cut off":                     func(b *Batch) { b.Raw = b.Raw[:len(b.Raw)/2] },
		} {
			for _, keepMax := range []int{0, wholeMax} {
				batch := first(t, bytes.Clone(raw))
				change(&batch)
				if err := batch.forEach(0, keepMax, nil, func(*Record) error { return nil }); err == nil {
					t.Errorf("%s, %s, records up to %d: no error", c, name, keepMax)
				}
			}
		}
	}
}

func TestACompactedTopicRefusesBatchesThatItCouldNotClean(t *testing.T) {
	testsize.SkipInSample(t, "decompresses 256 MiB")
	b := NewBuilder(BuilderOptions{Compression: Compression{Codec: Gzip, Level: 1}})
	value := make([]byte, 16<<20)
	for range 17 {
		b.Append(1000, []byte("k"), value)
	}
	raw, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	_, err = ValidateProduce(raw, &ProduceOptions{Compacted: true, NowMs: 2000, TimestampBeforeMaxMs: 1 << 40, TimestampAfterMaxMs: 1 << 40})
	if Code(err) != cluster.MessageTooLarge {
		t.Errorf("a batch of 272 MiB: %v, want MESSAGE_TOO_LARGE, upon which producers split it", err)
	}
}

// A few kilobytes of a fetch can be gigabytes to convert. The consumer gets the rest with its next fetches.
func TestOneConversionDecompressesLittle(t *testing.T) {
	for _, size := range []int{wholeMax / 2, 2 * wholeMax} {
		const batches = 40
		raw := bytes.Repeat(largeBatch(t, Gzip, 1, size), batches)
		Assign(raw, 0, 0, -1)
		_, messages, err := ToMessageSet(raw, 1, 0, 3*wholeMax)
		if converted := messages / 2 * size; err != nil || messages == 0 || converted > 5*wholeMax {
			t.Errorf("records of %d bytes: %d bytes were converted at once; %v", size, converted, err)
		}
	}
}

// Conversions of many clients run at the same time, and must not hold a large record without memory for it.
func TestAConsumerGetsEachRecordOfALargeBatch(t *testing.T) {
	sizes := []int{10, pieceMax, 10, 3 * wholeMax, 2 * wholeMax, 10, pieceMax / 2, pieceMax / 2, pieceMax / 2, wholeMax, 10}
	for _, c := range testsize.Pick([]Codec{LZ4}, []Codec{Gzip, Snappy, LZ4}) {
		b := NewBuilder(BuilderOptions{BaseOffset: 100, Compression: Compression{Codec: c}})
		for i, size := range sizes {
			b.Append(1000, nil, bytes.Repeat([]byte{byte(i)}, size))
		}
		raw, err := b.Build()
		if err != nil {
			t.Fatal(err)
		}
		for magic := range int8(2) {
			next, refused := int64(100), 0
			for range sizes { // each set has at least one new record
				set, _, err := ToMessageSet(raw, magic, next, 0)
				if large, ok := errors.AsType[*LargeRecordError](err); ok {
					refused++
					set, _, err = ToMessageSet(raw, magic, next, large.Size)
				}
				if err != nil {
					t.Fatal(err)
				}
				next = readOn(t, set, next, func(offset int64) []byte { return bytes.Repeat([]byte{byte(offset - 100)}, sizes[offset-100]) })
			}
			if next != int64(100+len(sizes)) || refused == 0 {
				t.Errorf("%s, magic %d: the consumer is at offset %d after %d large records", c, magic, next, refused)
			}
		}
	}
}

// readOn checks the messages of a set from an offset on, and returns the offset after them.
func readOn(t *testing.T, set []byte, next int64, want func(offset int64) []byte) int64 {
	t.Helper()
	batches, _, err := ConvertMessages(set)
	for err == nil && len(batches) > 0 {
		b := first(t, batches)
		batches = batches[len(b.Raw):]
		err = b.ForEach(0, func(r *Record) error {
			if r.Offset > next || !bytes.Equal(r.Value, want(r.Offset)) {
				t.Errorf("offset %d has %d bytes, and the consumer is at %d", r.Offset, len(r.Value), next)
			}
			next = max(next, r.Offset+1)
			return nil
		})
	}
	if err != nil {
		t.Fatal(err)
	}
	return next
}

// The check of a batch with a large window cannot pause, and a megabyte of zstd can have 32 GiB.
func TestTheCheckOfABatchWithALargeWindowIsLimited(t *testing.T) {
	const blocks, blockSize = 2 * DefaultMaxDecompressed / (128 << 10), 128 << 10
	fields := binary.AppendVarint([]byte{0, 0, 0, 1}, blocks*blockSize-1) // the last zero is the number of headers
	start := append(binary.AppendVarint(nil, int64(len(fields)+blocks*blockSize)), fields...)
	block := func(to []byte, kind, size int, content ...byte) []byte {
		header := kind<<1 | size<<3
		return append(append(to, byte(header), byte(header>>8), byte(header>>16)), content...)
	}
	const plain, repeated = 0, 1
	raw := append(make([]byte, HeaderSize), 0x28, 0xb5, 0x2f, 0xfd, 0, 14<<3) // a frame with a window of 16 MiB
	raw = block(raw, plain, len(start), start...)
	for range blocks {
		raw = block(raw, repeated, blockSize, 0)
	}
	raw[len(raw)-4] |= 1 // the last block
	putHeader(raw, &BatchHeader{Magic: currentMagic, Attributes: Attributes(Zstd), ProducerID: NoProducerID, NumRecords: 1})
	if _, err := ValidateProduce(raw, &ProduceOptions{Pace: func() {}}); Code(err) != cluster.MessageTooLarge {
		t.Errorf("a batch of %d bytes with %d MiB: %v", len(raw), blocks*blockSize>>20, err)
	}
}

// The client that gets the turn may wait for largeMemory. Then neither of the two would ever continue.
func TestTheCheckOfALargeSnappyBlockDoesNotPauseWithItsLock(t *testing.T) {
	raw := largeBatch(t, None, 3, windowMax/2)
	h := first(t, raw).BatchHeader
	h.Attributes = Attributes(Snappy)
	raw = append(raw[:HeaderSize:HeaderSize], s2.EncodeSnappy(nil, raw[HeaderSize:])...) // one block, as librdkafka sends
	putHeader(raw, &h)
	o := ProduceOptions{NowMs: 2000, TimestampBeforeMaxMs: 1 << 40, TimestampAfterMaxMs: 1 << 40, Pace: func() {
		if largeMemory.TryLock() {
			largeMemory.Unlock()
		} else {
			t.Error("the check waits for a turn while it holds largeMemory")
		}
	}}
	if _, err := ValidateProduce(raw, &o); err != nil {
		t.Error(err)
	}
}

// A conversion for an old consumer only reserves memory for a record that the reader has skipped.
func TestALargeRecordIsSkippedAlsoIfTheBufferHoldsIt(t *testing.T) {
	batch := first(t, largeBatch(t, LZ4, 1, wholeMax+1000))
	for _, capacity := range []int{scratchStart, wholeMax * 3 / 2} {
		r := Reader{keepMax: wholeMax}
		if err := r.Reset(batch, 0); err != nil {
			t.Fatal(err)
		}
		*r.scratch = make([]byte, 0, capacity)
		if !r.Next() || !r.rec.isSkimmed {
			t.Errorf("a buffer of %d bytes: got a value of %d bytes, %v", capacity, len(r.rec.Value), r.Err())
		}
		r.Close()
	}
}
