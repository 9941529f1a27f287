package record

import (
	"bytes"
	"io"
	"runtime"
	"slices"
	"testing"
	"testing/iotest"

	"klamm/internal/testkit/fuzz"
)

// codecAllowance has room for the buffers of a compressor and a decompressor. LZ4 has blocks of up to 4 MiB.
const codecAllowance = 32 << 20

// FuzzBatches passes arbitrary bytes to all parsers. It also tries them with a correct checksum, because otherwise few
// inputs would pass the first check.
func FuzzBatches(f *testing.F) {
	for _, c := range codecs {
		f.Add(sample(f, c, 2), true)
	}
	f.Add(EndTxnMarker{ProducerID: 1, Type: Commit}.Batch(), false)
	f.Fuzz(func(t *testing.T, b []byte, seal bool) {
		fuzz.LimitAllocations(t, codecAllowance, len(b))
		if batch, _, err := NextBatch(b); err == nil && seal {
			reseal(batch.Raw)
		}
		o := options()
		o.MaxDecompressed = 1 << 20
		if info, err := ValidateProduce(b, o); err == nil {
			if next := Assign(b[:info.Bytes], 7, 1, -1); next != 7+int64(info.Records) {
				t.Fatalf("next offset %d after %d records", next, info.Records)
			}
			batch := first(t, b)
			if err := batch.Validate(); err != nil {
				t.Fatalf("accepted and then invalid: %v", err)
			}
			n := 0
			if err := batch.ForEach(1<<20, func(r *Record) error { n++; _, err := r.Headers(); return err }); err != nil || n != int(info.Records) {
				t.Fatalf("accepted and then unreadable: %v after %d records", err, n)
			}
			if _, err := Recompress(b[:info.Bytes], Compression{Codec: Snappy}, 0); err != nil {
				t.Fatalf("accepted and then not recompressible: %v", err)
			}
		}
		for rest := b; len(rest) > 0; {
			batch, next, err := NextBatch(rest)
			if err != nil {
				break
			}
			_ = batch.ForEach(1<<20, func(*Record) error { return nil })
			_, _ = ParseEndTxnMarker(batch)
			rest = next
		}
	})
}

// FuzzRecords passes arbitrary records to the three ways of reading them: as a whole, as a stream, and as a stream
// without keys and values. All must accept the same. Only large batches use streams, so FuzzBatches misses them.
func FuzzRecords(f *testing.F) {
	f.Add(sample(f, None, 2)[HeaderSize:], int32(2), byte(0))
	f.Add([]byte{12, 0, 0, 0, 1, 1, 0}, int32(1), byte(0xff))
	header := first(f, sample(f, None, 1))
	f.Fuzz(func(t *testing.T, records []byte, count int32, rules byte) {
		fuzz.LimitAllocations(t, fuzz.Small, len(records))
		b := Batch{header.BatchHeader, slices.Concat(header.Raw[:HeaderSize], records)}
		b.NumRecords, b.LastOffsetDelta = count, count-1
		putHeader(b.Raw, &b.BatchHeader)
		read := func(streamed bool, keepMax int) (seen []stamp, ok bool) {
			r := Reader{strict: true, keepMax: keepMax}
			defer r.Close()
			if r.Reset(b, 0) == nil && streamed {
				r.data, r.scratch = nil, scratchPool.Get().(*[]byte)
				r.stream = &stream{Reader: iotest.OneByteReader(bytes.NewReader(records)), close: func() {}}
			}
			for r.Next() {
				seen = append(seen, stamp{r.rec.Offset, r.rec.Timestamp, r.rec.Key != nil})
			}
			return seen, r.Err() == nil
		}
		want, isValid := read(false, 0)
		for _, keepMax := range []int{0, 1} {
			if got, ok := read(true, keepMax); ok != isValid || ok && !slices.Equal(got, want) {
				t.Errorf("as a whole: %v, %v; as a stream that keeps %d bytes: %v, %v", want, isValid, keepMax, got, ok)
			}
		}
		o := options()
		o.Compacted, o.TimestampType = rules&1 != 0, TimestampType(rules>>1&1)
		if _, err := ValidateProduce(b.Raw, o); err == nil && !isValid {
			t.Error("a producer may send records that cannot be read")
		}
	})
}

// stamp is the part of a record that every way of reading returns.
type stamp struct {
	offset, timestamp int64
	hasKey            bool
}

// FuzzDecompress checks that every codec respects its limit, whatever size the bytes claim. A stream must not decode
// them differently.
func FuzzDecompress(f *testing.F) {
	for _, c := range codecs {
		packed, err := Compress(nil, []byte("some words, some words, some words"), Compression{Codec: c})
		if err != nil {
			f.Fatal(err)
		}
		f.Add(packed, int8(c))
	}
	f.Fuzz(func(t *testing.T, b []byte, c int8) {
		fuzz.LimitAllocations(t, codecAllowance, len(b))
		out, err := Decompress(nil, b, Codec(c), 100_000)
		if err == nil && len(out) > 100_000 {
			t.Fatalf("%d bytes over a cap of 100000", len(out))
		}
		if err != nil || Codec(c) == None || checkFrames(b, Codec(c)) != nil {
			return
		}
		// Hundreds of blocks may need a larger window than the limit above.
		if _, window, _ := fitZstdWindows(b); Codec(c) == Zstd && window > windowMax {
			return
		}
		s, err := openStream(b, Codec(c), true)
		if err != nil {
			return
		}
		defer s.close()
		if streamed, err := io.ReadAll(s); err == nil && !bytes.Equal(streamed, out) {
			t.Errorf("as a whole: %x; as a stream: %x", out, streamed)
		}
	})
}

func TestClaimedSizesAllocateNothing(t *testing.T) {
	zstdHuge := []byte{0x28, 0xb5, 0x2f, 0xfd, 0xe0, 0, 0, 0, 0x40, 0, 0, 0, 0, 0x01, 0, 0} // frame of 1 GiB, single segment, one empty block
	zstdWindow := []byte{0x28, 0xb5, 0x2f, 0xfd, 0x00, 0x98, 0x01, 0, 0}                    // window of 512 MiB, one empty block
	snappyHuge := []byte{0xff, 0xff, 0xff, 0x7f, 0}
	xerialHuge := append([]byte(xerialMagic), 0, 0, 0, 1, 0, 0, 0, 1, 0x7f, 0xff, 0xff, 0xff, 0)
	for _, c := range []struct {
		name  string
		codec Codec
		src   []byte
	}{{"zstd content size", Zstd, zstdHuge}, {"zstd window", Zstd, zstdWindow}, {"snappy length", Snappy, snappyHuge}, {"xerial length", Snappy, xerialHuge}} {
		_, _ = Decompress(nil, sample(t, None, 1), c.codec, 0) // start the codec
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, _ = Decompress(nil, c.src, c.codec, 0)
		runtime.ReadMemStats(&after)
		if n := after.TotalAlloc - before.TotalAlloc; n > 2<<20 {
			t.Errorf("%s: %d bytes allocated for %d bytes of input", c.name, n, len(c.src))
		}
	}
}
