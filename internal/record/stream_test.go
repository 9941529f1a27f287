package record

import (
	"bytes"
	"math/rand/v2"
	"runtime"
	"sync"
	"testing"

	"klamm/internal/cluster"
	"klamm/internal/testsize"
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
	for _, c := range allCodecs {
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
// Regression test for D7.
func TestCheckingLargeBatchesTakesLittleMemory(t *testing.T) {
	for _, c := range []Codec{Gzip, LZ4, Zstd} {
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
			for _, skim := range []bool{false, true} {
				batch := first(t, bytes.Clone(raw))
				change(&batch)
				if err := batch.forEach(0, skim, func(*Record) error { return nil }); err == nil {
					t.Errorf("%s, %s, skim %v: no error", c, name, skim)
				}
			}
		}
	}
}

func TestACompactedTopicRefusesBatchesThatItCouldNotClean(t *testing.T) {
	if !testsize.IsFull() {
		t.Skip("decompresses 256 MiB")
	}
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
