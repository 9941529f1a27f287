package record

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"math"
	"slices"
	"testing"

	"github.com/pierrec/lz4/v4"
	"pgregory.net/rapid"
)

// bothValidations checks the records of a batch in both ways, and fails if the fast one accepts anything else than the
// plain one. It reports which of them accept.
func bothValidations(t rapid.TB, b Batch, o *ProduceOptions) (fast, plain bool) {
	var r Reader
	defer r.Close()
	if r.resetToValidate(&b, o) != nil || r.stream != nil {
		return false, false
	}
	got, fast := acceptRecords(r.data, &b.BatchHeader, o)
	scanned, read := *o, *o
	scanned.Schemas, read.Schemas = &SchemaRefs{Keys: true, Values: true}, &SchemaRefs{Keys: true, Values: true}
	if same, alsoFast := acceptRecords(r.data, &b.BatchHeader, &scanned); same != got || alsoFast != fast {
		t.Fatalf("with schemas, the fast validation of %x returns %+v, %v", b.Raw, same, alsoFast)
	}
	want, err := checkEachRecord(&r, &b, &read)
	if fast && !slices.Equal(scanned.Schemas.List, read.Schemas.List) {
		t.Fatalf("%x has the schemas %+v and %+v", b.Raw, scanned.Schemas.List, read.Schemas.List)
	}
	if fast && (err != nil || got != want) {
		t.Fatalf("the fast validation accepts %x with %+v, and the plain one returns %+v, %v", b.Raw, got, want, err)
	}
	return fast, err == nil
}

// FuzzFastValidation passes arbitrary records to both validations, with arbitrary rules.
func FuzzFastValidation(f *testing.F) {
	f.Add(sample(f, None, 3)[HeaderSize:], int32(3), int64(1000), int64(math.MaxInt64), int64(0), 0, byte(0))
	f.Add(sample(f, None, 2)[HeaderSize:], int32(2), int64(10_000), int64(0), int64(1), 160, byte(0x11))
	f.Add([]byte{12, 0, 1, 0, 1, 1, 0}, int32(1), int64(1), int64(10_000), int64(0), 7, byte(0x12))
	named := NewBuilder(BuilderOptions{})
	named.Append(1000, withID(1, 0), withID(2, 1))
	named.Append(1000, withID(1, 0), withID(2, 1), Header{ValueSchemaHeader, withID(3, 0)}, Header{KeySchemaHeader, nil})
	for _, key := range [][]byte{nil, {1}, {1}} {
		named.Append(1000, key, []byte{}, Header{ValueSchemaHeader, withID(4, 0)}, Header{KeySchemaHeader, withID(5, 0)})
	}
	f.Add(named.raw[HeaderSize:], int32(5), int64(1000), int64(math.MaxInt64), int64(0), 0, byte(0))
	f.Fuzz(func(t *testing.T, records []byte, count int32, base, before, after int64, sizeMax int, rules byte) {
		h := BatchHeader{Magic: currentMagic, NumRecords: count, LastOffsetDelta: count - 1, BaseTimestamp: base}
		o := options()
		o.TimestampBeforeMaxMs, o.TimestampAfterMaxMs, o.MaxRecordBytes = max(before, 0), max(after, 0), sizeMax
		o.Compacted, o.TimestampType, o.Origin = rules&1 != 0, TimestampType(rules>>1&1), Origin(rules>>2&1)
		if rules&8 != 0 {
			h.Attributes |= flagLogAppendTime
		}
		if rules&16 != 0 {
			h.Attributes |= Attributes(Snappy)
		}
		raw, err := finishBatch(slices.Concat(make([]byte, HeaderSize), records), &h, Compression{Codec: h.Codec()})
		if err != nil {
			t.Fatal(err)
		}
		bothValidations(t, Batch{h, raw}, o)
	})
}

// The fast validation must also accept all that clients usually send, or else it would only cost time.
func TestTheFastValidationAcceptsExactlyTheValidBatchesOfClients(t *testing.T) {
	field := rapid.Map(rapid.SampledFrom([]int{-1, 0, 1, 63, 64, 9000}), func(n int) []byte {
		if n < 0 {
			return nil
		}
		return make([]byte, n)
	})
	header := rapid.Custom(func(t *rapid.T) Header { return Header{string(field.Draw(t, "name")), field.Draw(t, "value")} })
	rapid.Check(t, func(rt *rapid.T) {
		o := options()
		o.NowMs, o.Compacted = 1_800_000_000_000, rapid.Bool().Draw(rt, "compacted")
		o.TimestampBeforeMaxMs = rapid.SampledFrom([]int64{1000, math.MaxInt64}).Draw(rt, "before")
		o.MaxRecordBytes = rapid.SampledFrom([]int{0, 10_000}).Draw(rt, "record bytes")
		b := NewBuilder(BuilderOptions{Compression: Compression{Codec: rapid.SampledFrom(codecs).Draw(rt, "codec")}})
		for range rapid.IntRange(1, 80).Draw(rt, "records") {
			b.Append(o.NowMs+rapid.Int64Range(-2000, 4_000_000).Draw(rt, "age"), field.Draw(rt, "key"), field.Draw(rt, "value"),
				rapid.SliceOfN(header, 0, 2).Draw(rt, "headers")...)
		}
		raw, err := b.Build()
		if err != nil {
			rt.Fatal(err)
		}
		if fast, plain := bothValidations(rt, first(t, raw), o); fast != plain {
			rt.Fatal("only the plain validation accepts the batch")
		}
	})
}

func TestTheFastValidationAcceptsNoChangedByteThatThePlainOneRefuses(t *testing.T) {
	b := NewBuilder(BuilderOptions{})
	b.Append(9000, nil, []byte("v"), Header{"h", nil}, Header{"", []byte("x")})
	b.Append(8000, []byte("k"), make([]byte, 70))
	b.Append(9500, []byte{}, nil)
	raw, _ := b.Build()
	o, refused := options(), 0
	o.TimestampBeforeMaxMs, o.TimestampAfterMaxMs = 2000, 0
	forEachChangedByte(raw, HeaderSize, func(changed []byte) {
		if _, plain := bothValidations(t, first(t, changed), o); !plain {
			refused++
		}
	})
	if fast, _ := bothValidations(t, first(t, raw), o); !fast || refused == 0 {
		t.Errorf("the batch itself is accepted: %t; %d changes are refused", fast, refused)
	}
}

// forEachChangedByte calls f with b and every value in each of its bytes from an index on.
func forEachChangedByte(b []byte, from int, f func(changed []byte)) {
	for at := from; at < len(b); at++ {
		changed := bytes.Clone(b)
		for v := range 256 {
			changed[at] = byte(v)
			f(changed)
		}
	}
}

// bothLZ4Decoders fails if decodeLZ4Frame accepts anything else than the library. It reports whether it accepts.
func bothLZ4Decoders(t *testing.T, frame, room []byte, limit int) bool {
	beyond := room[min(limit, len(room)):min(limit+64, len(room))]
	before := bytes.Clone(beyond)
	got, ok := decodeLZ4Frame(room[:0], frame, limit, false)
	if !bytes.Equal(beyond, before) {
		t.Fatalf("the fast decoder writes beyond %d bytes for %x", limit, frame)
	}
	if !ok {
		return false
	}
	if _, ok := decodeLZ4Frame(make([]byte, 0, len(got)), frame, limit, true); ok != (checkLZ4Blocks(frame) == nil) {
		t.Fatalf("from a producer, the fast decoder accepts %x: %v, but the check says %v", frame, ok, checkLZ4Blocks(frame))
	}
	r := openLZ4(frame)
	defer r.close()
	if want, err := readAll(nil, r.z, limit); err != nil || !bytes.Equal(got, want) {
		t.Fatalf("the fast decoder reads %x as %x, and the library as %x, %v", frame, got, want, err)
	}
	return true
}

func lz4Frame(t testing.TB, content []byte, opts ...lz4.Option) []byte {
	var frame bytes.Buffer
	w := lz4.NewWriter(&frame)
	err := w.Apply(opts...)
	if err == nil {
		_, err = io.Copy(struct{ io.Writer }{w}, bytes.NewReader(content))
	}
	if err := cmp.Or(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	return frame.Bytes()
}

// lz4Frames returns the frames of Java and librdkafka, those of franz-go, and those with a size.
func lz4Frames(t testing.TB, content []byte) [][]byte {
	return [][]byte{lz4Frame(t, content, lz4.BlockSizeOption(lz4.Block64Kb), lz4.ChecksumOption(false)), lz4Frame(t, content),
		lz4Frame(t, content, lz4.SizeOption(uint64(len(content))))}
}

func FuzzFastLZ4(f *testing.F) {
	for _, frame := range append(lz4Frames(f, []byte("short")), lz4Frames(f, bytes.Repeat([]byte("words "), 12_000))...) {
		f.Add(frame, uint32(100_000))
	}
	room := make([]byte, 200_000)
	f.Fuzz(func(t *testing.T, frame []byte, limit uint32) { bothLZ4Decoders(t, frame, room, 1+int(limit%300_000)) })
}

func TestTheFastLZ4DecoderReadsTheFramesOfClientsLikeTheLibrary(t *testing.T) {
	room := make([]byte, 200_000)
	for _, words := range []int{1, 20, 25_000} {
		content := bytes.Repeat([]byte("words "), words)
		for i, frame := range lz4Frames(t, content) {
			t.Run(fmt.Sprint(words, "/", i), func(t *testing.T) {
				if !bothLZ4Decoders(t, frame, room, len(content)) || bothLZ4Decoders(t, frame, room, len(content)-1) {
					t.Error("the frame must fit exactly into the size of its content")
				}
				if words < 100 {
					forEachChangedByte(frame, 0, func(changed []byte) { bothLZ4Decoders(t, changed, room, len(room)) })
				}
			})
		}
	}
}
