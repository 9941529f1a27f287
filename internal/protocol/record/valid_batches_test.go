package record_test

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"

	"github.com/golang/snappy"
	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/protocol/record/recordtest"
	"klamm/internal/testkit/testsize"
)

var seeds = flag.Int("record.seeds", testsize.Pick(2, 12), "batches for each encoder; -run selects a single one")

// encoder is a way in which producers compress. It takes its level and its other options from rng.
type encoder struct {
	name   string
	codec  record.Codec
	encode func(plain []byte, rng *rand.Rand) []byte
}

var encoders = []encoder{
	ownEncoder(record.None, 0),
	ownEncoder(record.Gzip, 9),
	ownEncoder(record.Snappy, 0),
	ownEncoder(record.LZ4, 17),
	ownEncoder(record.Zstd, 22),
	{"gzip stream", record.Gzip, func(plain []byte, rng *rand.Rand) []byte {
		var out bytes.Buffer
		writeInPieces(must(gzip.NewWriterLevel(&out, rng.IntN(10))), plain, rng)
		return out.Bytes()
	}},
	{"snappy block", record.Snappy, func(plain []byte, _ *rand.Rand) []byte { return snappy.Encode(nil, plain) }},
	{"lz4 stream", record.LZ4, func(plain []byte, rng *rand.Rand) []byte {
		var out bytes.Buffer
		w := lz4.NewWriter(&out)
		must(0, w.Apply(lz4.BlockSizeOption(oneOf(rng, lz4.Block64Kb, lz4.Block256Kb, lz4.Block1Mb, lz4.Block4Mb)),
			lz4.ChecksumOption(oneOf(rng, true, false)), lz4.BlockChecksumOption(oneOf(rng, true, false))))
		writeInPieces(w, plain, rng)
		return out.Bytes()
	}},
	{"zstd stream", record.Zstd, zstdStream},
	{"zstd frames", record.Zstd, func(plain []byte, rng *rand.Rand) []byte {
		at := rng.IntN(len(plain))
		return slices.Concat(zstdStream(plain[:at], rng), ownEncoder(record.Zstd, 3).encode(plain[at:], rng))
	}},
}

// ownEncoder compresses as the broker does for compression.type and in a compaction.
func ownEncoder(c record.Codec, levelMax int) encoder {
	return encoder{c.String(), c, func(plain []byte, rng *rand.Rand) []byte {
		return must(record.Compress(nil, plain, record.Compression{Codec: c, Level: rng.IntN(levelMax + 1)}))
	}}
}

// zstdStream writes a frame that does not state its size, like Java and librdkafka.
func zstdStream(plain []byte, rng *rand.Rand) []byte {
	var out bytes.Buffer
	w := must(zstd.NewWriter(&out, zstd.WithEncoderLevel(zstd.EncoderLevelFromZstd(1+rng.IntN(10))),
		zstd.WithWindowSize(1<<oneOf(rng, 14, 19, 21, 23, 24)), zstd.WithEncoderCRC(oneOf(rng, true, false)),
		zstd.WithEncoderConcurrency(1)))
	writeInPieces(w, plain, rng)
	return out.Bytes()
}

type flushWriter interface {
	io.WriteCloser
	Flush() error
}

// writeInPieces ends a block after each piece, so some results have many small blocks.
func writeInPieces(w flushWriter, plain []byte, rng *rand.Rand) {
	for piece := range slices.Chunk(plain, oneOf(rng, 1000, 16<<10, math.MaxInt32, math.MaxInt32)) {
		must(w.Write(piece))
		must(0, w.Flush())
	}
	must(0, w.Close())
}

func oneOf[T any](rng *rand.Rand, choices ...T) T { return choices[rng.IntN(len(choices))] }

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// randomSize returns a size of up to 12 MiB. Half of them are next to a power of two, as all thresholds are.
func randomSize(rng *rand.Rand) int {
	power := 1 << oneOf(rng, 7, 12, 15, 16, 16, 17, 17, 18, 18, 19, 20, 21, 22, 23)
	return power + oneOf(rng, rng.IntN(3)-1, rng.IntN(power/2))
}

// randomRecords returns values, and their encoded records with a random size. Record i has the timestamp 1000+i.
func randomRecords(rng *rand.Rand) (values [][]byte, plain []byte) {
	encode := func() []byte {
		b := record.NewBuilder(record.BuilderOptions{})
		for i, v := range values {
			b.Append(1000+int64(i), []byte("key"), v, record.Header{Key: "h", Value: []byte("v")})
		}
		return must(b.Build())[record.HeaderSize:]
	}
	const overheadMax = 32 // of a record
	size, payload := randomSize(rng), oneOf(rng, recordtest.Payloads()...)
	each := oneOf(rng, 100, 5000, 300_000, size)
	for range size/(each+overheadMax) - 1 {
		values = append(values, payload.Value(rng, each))
	}
	// The last value fills the rest. It is made twice, because its length changes the size of its record's fields.
	values = append(values, nil)
	for range 2 {
		last := &values[len(values)-1]
		*last = payload.Value(rng, len(*last)+size-len(encode()))
	}
	return values, encode()
}

// emptyPools needs two collections, because a sync.Pool keeps its items for one.
func emptyPools() {
	runtime.GC()
	runtime.GC()
}

func TestEveryValidBatchIsAcceptedAndStaysReadable(t *testing.T) {
	// A sync.Pool has a part for each processor, and each of the many collections would wake all of them.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	for i, e := range encoders {
		for seed := range *seeds {
			t.Run(fmt.Sprintf("%s/%d", e.name, seed), func(t *testing.T) {
				rng := rand.New(rand.NewPCG(uint64(seed), uint64(i)))
				values, plain := randomRecords(rng)
				raw := recordtest.Batch(e.codec, int32(len(values)), e.encode(plain, rng))
				others, otherPlain := randomRecords(rng)
				other := e.encode(otherPlain, rng)
				damaged := bytes.Clone(other)
				damaged[len(damaged)/2]++
				for history, earlier := range map[string][]byte{"no": nil, "another": other, "a damaged": damaged} {
					for name, use := range usesOf(raw, values, plain) {
						emptyPools()
						if earlier != nil {
							_ = produce(recordtest.Batch(e.codec, int32(len(others)), earlier)) // only to fill the pools
						}
						if err := use(); err != nil {
							t.Errorf("%s of %d bytes in %d, after %s batch: %v", name, len(plain), len(raw), history, err)
						}
					}
				}
			})
		}
	}
}

// usesOf returns the ways in which the broker and the tools read a batch. Each checks its result.
func usesOf(raw []byte, values [][]byte, plain []byte) map[string]func() error {
	batch, _, err := record.NextBatch(raw)
	must(0, err)
	expect := func(equal bool, err error) error {
		if err == nil && !equal {
			return errors.New("the result differs")
		}
		return err
	}
	validate := func(limit int) error {
		info, err := record.ValidateProduce(bytes.Clone(raw), &record.ProduceOptions{
			TimestampAfterMaxMs: math.MaxInt64, Pace: func() {}, MaxDecompressed: limit,
		})
		return expect(info.MaxTimestamp == 999+int64(len(values)), err)
	}
	return map[string]func() error{
		"produce":              func() error { return validate(0) },
		"produce at the limit": func() error { return validate(len(plain)) },
		"produce above the limit": func() error {
			err := validate(len(plain) - 1)
			if batch.Codec() != record.None && record.Code(err) != cluster.MessageTooLarge {
				return fmt.Errorf("want MESSAGE_TOO_LARGE, got %v", err)
			}
			return nil
		},
		"compaction": func() error {
			n := 0
			err := batch.ForEach(record.DefaultMaxDecompressed, func(r *record.Record) error {
				n++
				return expect(bytes.Equal(r.Value, values[r.Offset]), nil)
			})
			return expect(n == len(values), err)
		},
		"search by time": func() error {
			n := 0
			err := batch.ForEachStamp(func() {}, func(r *record.Record) error {
				n++
				return expect(r.Timestamp == 1000+r.Offset, nil)
			})
			return expect(n == len(values), err)
		},
		"compression.type": func() error {
			out, err := record.Recompress(raw, record.Compression{}, 0)
			return expect(len(out) == record.HeaderSize+len(plain) && bytes.HasSuffix(out, plain), err)
		},
		"console": func() error {
			out, err := record.Decompress(nil, raw[record.HeaderSize:], batch.Codec(), len(plain))
			return expect(bytes.Equal(out, plain), err)
		},
	}
}

func TestEachStoredFormIsReadTheSameAfterEveryOther(t *testing.T) {
	forms := recordtest.Forms()
	read := func(f recordtest.Form) string {
		out, err := record.Decompress(nil, f.Payload, f.Codec, 0)
		return fmt.Sprintf("%q, %v", out, err)
	}
	for _, form := range forms {
		emptyPools()
		want := read(form)
		for _, earlier := range forms {
			read(earlier)
			if got := read(form); got != want {
				t.Errorf("%s after %s: %s, want %s", form.Name, earlier.Name, got, want)
			}
		}
	}
}

// Producers split a batch after MESSAGE_TOO_LARGE, which would not help here.
func TestADamagedZstdBatchOfAnySizeIsCorrupt(t *testing.T) {
	for _, size := range []int{1000, 300_000, 5 << 20} {
		b := record.NewBuilder(record.BuilderOptions{})
		b.Append(1000, nil, bytes.Repeat([]byte("0123456789"), size/10))
		var out bytes.Buffer
		w := must(zstd.NewWriter(&out, zstd.WithEncoderCRC(true)))
		writeInPieces(w, must(b.Build())[record.HeaderSize:], rand.New(rand.NewPCG(1, 1)))
		out.Bytes()[out.Len()-1]++ // the frame's checksum
		if err := produce(recordtest.Batch(record.Zstd, 1, out.Bytes())); record.Code(err) != cluster.CorruptMessage {
			t.Errorf("%d bytes: %v", size, err)
		}
	}
}
