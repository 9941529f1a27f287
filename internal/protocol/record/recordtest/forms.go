// Package recordtest builds record batches in unusual forms, and values like those of applications, for tests.
package recordtest

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"io"
	"slices"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"

	"klamm/internal/protocol/record"
)

// Form is one way to encode the records of a batch.
type Form struct {
	Name    string
	Codec   record.Codec
	Payload []byte // the bytes after the batch's header
	// Readable reports whether the consumer of Kafka 3.9 reads the form. interop/wirecheck verifies it.
	Readable bool
}

// Count is the number of records in every form.
const Count = 2

// Batch returns a producer's batch with a correct checksum.
func Batch(codec record.Codec, count int32, payload []byte) []byte {
	b := record.NewBuilder(record.BuilderOptions{})
	b.Append(1000, nil, nil)
	raw := append(must(b.Build())[:record.HeaderSize], payload...)
	binary.BigEndian.PutUint32(raw[8:], uint32(len(raw)-record.LogOverhead))
	binary.BigEndian.PutUint16(raw[21:], uint16(codec))
	binary.BigEndian.PutUint32(raw[23:], uint32(count-1))
	binary.BigEndian.PutUint32(raw[57:], uint32(count))
	binary.BigEndian.PutUint32(raw[17:], crc32.Checksum(raw[21:], crc32.MakeTable(crc32.Castagnoli)))
	return raw
}

// Forms returns the forms of clients, and others that the libraries of the codecs decode.
func Forms() []Form {
	b := record.NewBuilder(record.BuilderOptions{})
	for i := range int64(Count) {
		b.Append(1000+i, []byte("key"), []byte("abcdefgh0abcdefgh1abcdefgh2abcdefgh"), record.Header{Key: "h", Value: []byte("v")})
	}
	plain := must(b.Build())[record.HeaderSize:]
	return slices.Concat(plainForms(plain), gzipForms(plain), snappyForms(plain), lz4Forms(plain), zstdForms(plain))
}

func plainForms(plain []byte) []Form {
	// padded encodes the length of the first record in n bytes.
	padded := func(n int) []byte {
		return slices.Concat([]byte{plain[0] | 0x80}, bytes.Repeat([]byte{0x80}, n-2), []byte{0}, plain[1:])
	}
	return []Form{
		{"not compressed", record.None, plain, true},
		{"a length of 5 bytes", record.None, padded(5), true},
		{"a length of 6 bytes", record.None, padded(6), false},
	}
}

func gzipForms(plain []byte) []Form {
	whole := compressed(record.Gzip, plain)
	var named bytes.Buffer
	w := gzip.NewWriter(&named)
	w.Name, w.Comment, w.Extra = "name", "comment", []byte("extra")
	writeAll(w, plain)
	return []Form{
		{"gzip", record.Gzip, whole, true},
		{"gzip with a name", record.Gzip, named.Bytes(), true},
		{"gzip in two members", record.Gzip, inTwo(record.Gzip, plain), true},
	}
}

func snappyForms(plain []byte) []Form {
	header := compressed(record.Snappy, plain)[:16]
	framed := func(blocks ...[]byte) []byte {
		out := bytes.Clone(header)
		for _, b := range blocks {
			out = append(binary.BigEndian.AppendUint32(out, uint32(len(b))), b...)
		}
		return out
	}
	block := s2.EncodeSnappy(nil, plain)
	// A copy with the offset 0 repeats the previous offset. Only S2, an extension of snappy, has it.
	at := bytes.Index(plain, []byte("abcdefgh0")) + 9
	literal := func(b []byte) []byte { return append([]byte{60 << 2, byte(len(b) - 1)}, b...) }
	repeat := slices.Concat(binary.AppendUvarint(nil, uint64(len(plain))), literal(plain[:at]), []byte{1, 9, 1, 0}, literal(plain[at+8:]))
	return []Form{
		{"snappy", record.Snappy, framed(block), true},
		{"snappy without a frame", record.Snappy, block, true},
		{"snappy in two blocks", record.Snappy, framed(s2.EncodeSnappy(nil, plain[:9]), s2.EncodeSnappy(nil, plain[9:])), true},
		{"snappy with an empty block", record.Snappy, framed([]byte{0}, block), true},
		{"snappy with a repeated offset", record.Snappy, framed(repeat), false},
		{"snappy of version 0", record.Snappy, slices.Concat(header[:8], make([]byte, 8), framed(block)[16:]), true},
	}
}

func lz4Forms(plain []byte) []Form {
	with := func(options ...lz4.Option) []byte {
		var out bytes.Buffer
		w := lz4.NewWriter(&out)
		must(0, w.Apply(options...))
		writeAll(w, plain)
		return out.Bytes()
	}
	whole := compressed(record.LZ4, plain)
	// described replaces the descriptor. It finds the checksum by trying all.
	described := func(descriptor ...byte) []byte {
		for sum := range 256 {
			frame := slices.Concat(whole[:4], descriptor, []byte{byte(sum)}, whole[7:])
			if _, err := io.ReadAll(lz4.NewReader(bytes.NewReader(frame))); err == nil {
				return frame
			}
		}
		return slices.Concat(whole[:4], descriptor, whole[6:])
	}
	// ending has one match, which copies from the first record, and then some literals.
	ending := func(literals int) []byte {
		const match = 8
		at := len(plain) - literals - match
		block := slices.Concat([]byte{0xf0 | (match - 4), byte(at - 15)}, plain[:at], []byte{byte(len(plain) / Count), 0})
		if literals > 0 {
			block = slices.Concat(block, []byte{byte(literals << 4)}, plain[at+match:])
		}
		return slices.Concat(whole[:7], binary.LittleEndian.AppendUint32(nil, uint32(len(block))), block, make([]byte, 4))
	}
	return []Form{
		{"lz4", record.LZ4, whole, true},
		{"lz4 with checksums and a size", record.LZ4, with(lz4.ChecksumOption(true), lz4.BlockChecksumOption(true), lz4.SizeOption(uint64(len(plain)))), true},
		{"lz4 with blocks of 4 MiB", record.LZ4, with(lz4.BlockSizeOption(lz4.Block4Mb)), true},
		{"lz4 that ends with 5 literals", record.LZ4, ending(5), true},
		{"lz4 that ends with 4 literals", record.LZ4, ending(4), false},
		{"lz4 that ends with a match", record.LZ4, ending(0), false},
		{"lz4 in the legacy format", record.LZ4, with(lz4.LegacyOption(true)), false},
		{"lz4 with dependent blocks", record.LZ4, described(0x40, 0x40), false},
		{"lz4 with a reserved bit", record.LZ4, described(0x60, 0x41), false},
		{"lz4 with a dictionary", record.LZ4, described(0x61, 0x40, 0, 0, 0, 0), false},
		{"lz4 with an empty block", record.LZ4, slices.Concat(whole[:7], []byte{0, 0, 0, 0x80}, whole[7:]), false},
		{"lz4 in two frames", record.LZ4, inTwo(record.LZ4, plain), false},
		{"lz4 after a skippable frame", record.LZ4, slices.Concat(skippable, whole), false},
	}
}

// skippable is a frame without records. LZ4 and zstd have the same format for it.
var skippable = []byte{0x50, 0x2a, 0x4d, 0x18, 1, 0, 0, 0, 7}

func zstdForms(plain []byte) []Form {
	var streamed bytes.Buffer
	writeAll(must(zstd.NewWriter(&streamed, zstd.WithEncoderCRC(false))), plain)
	// windowed returns a frame with one block that is not compressed.
	windowed := func(log2 byte, b []byte) []byte {
		block := binary.LittleEndian.AppendUint32(nil, uint32(len(b))<<3|1)[:3]
		return slices.Concat([]byte{0x28, 0xb5, 0x2f, 0xfd, 0, (log2 - 10) << 3}, block, b)
	}
	whole := compressed(record.Zstd, plain)
	return []Form{
		{"zstd", record.Zstd, whole, true},
		{"zstd without a checksum", record.Zstd, streamed.Bytes(), true},
		{"zstd in two frames", record.Zstd, inTwo(record.Zstd, plain), true},
		{"zstd after a skippable frame", record.Zstd, slices.Concat(skippable, whole), true},
		{"zstd with a window of 128 MiB", record.Zstd, windowed(27, plain), true},
		{"zstd with a window of 256 MiB", record.Zstd, windowed(28, plain), false},
		{"zstd with a second window of 256 MiB", record.Zstd, slices.Concat(windowed(17, plain[:9]), windowed(28, plain[9:])), false},
	}
}

func compressed(c record.Codec, plain []byte) []byte {
	return must(record.Compress(nil, plain, record.Compression{Codec: c}))
}

// inTwo compresses two parts separately and joins the results.
func inTwo(c record.Codec, plain []byte) []byte {
	return slices.Concat(compressed(c, plain[:9]), compressed(c, plain[9:]))
}

func writeAll(w io.WriteCloser, b []byte) {
	must(w.Write(b))
	must(0, w.Close())
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
