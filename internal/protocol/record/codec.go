package record

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/golang/snappy"
	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/snappy/xerial"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"

	"klamm/internal/protocol/cluster"
)

// Codec is a compression codec of batches.
type Codec int8

// The codecs, with their numbers in a batch's attributes.
const (
	None   Codec = 0
	Gzip   Codec = 1
	Snappy Codec = 2
	LZ4    Codec = 3
	Zstd   Codec = 4
)

var codecNames = [...]string{"none", "gzip", "snappy", "lz4", "zstd"}

func (c Codec) known() bool { return c >= None && c <= Zstd }

// String returns Kafka's name of the codec, or "codec N" if it is unknown.
func (c Codec) String() string {
	if !c.known() {
		return fmt.Sprintf("codec %d", int8(c))
	}
	return codecNames[c]
}

// ParseCodec returns the codec with Kafka's name.
func ParseCodec(name string) (Codec, bool) {
	for i, n := range codecNames {
		if n == name {
			return Codec(i), true
		}
	}
	return None, false
}

// Compression is a codec and its level.
type Compression struct {
	Codec Codec
	Level int // as in compression.<codec>.level; 0 is the codec's default
}

// DefaultMaxDecompressed limits the decompressed size of one batch if the caller sets no limit: 256 MiB.
const DefaultMaxDecompressed = 256 << 20

const (
	scratchStart = 64 << 10
	scratchKeep  = 4 << 20 // the garbage collector frees larger buffers
)

var scratchPool = sync.Pool{New: func() any {
	b := make([]byte, 0, scratchStart)
	return &b
}}

func releaseScratch(b *[]byte) {
	if cap(*b) <= scratchKeep {
		*b = (*b)[:0]
		scratchPool.Put(b)
	}
}

// Decompress appends the decompressed src to dst. It returns a *BatchError with MESSAGE_TOO_LARGE if the output exceeds
// maxBytes (0 means DefaultMaxDecompressed), and with CORRUPT_MESSAGE if src is invalid. The memory depends on what
// the blocks of src can produce, not on a size that src claims. After an error it returns dst.
func Decompress(dst, src []byte, c Codec, maxBytes int) ([]byte, error) {
	if maxBytes <= 0 {
		maxBytes = DefaultMaxDecompressed
	}
	out, err := decompress(dst, src, c, maxBytes, false)
	if err != nil {
		return dst, streamError(err, c)
	}
	return out, nil
}

// decompress does the same as Decompress, but returns errTooLarge if the output exceeds maxBytes, and the codec's
// errors unchanged. For strict, see Reader.
func decompress(dst, src []byte, c Codec, maxBytes int, strict bool) ([]byte, error) {
	limit := len(dst) + maxBytes
	var out []byte
	var err error
	switch c {
	case None:
		if len(src) > maxBytes {
			err = errTooLarge
			break
		}
		out = append(dst, src...)
	case Gzip:
		out, err = gunzip(dst, src, limit)
	case Snappy:
		out, err = unsnappy(dst, src, limit, strict)
	case LZ4:
		out, err = unlz4(dst, src, limit, strict)
	case Zstd:
		out, err = unzstd(dst, src, limit)
	default:
		return dst, &BatchError{cluster.UnsupportedCompressionType, fmt.Sprintf("Unknown compression type id: %d", int8(c))}
	}
	if err != nil {
		return dst, err
	}
	return out, nil
}

var (
	errTooLarge  = errors.New("the decompressed size is above the limit")
	errMalformed = errors.New("malformed block")
)

// readAll appends the output of r to dst, up to a total length of limit.
func readAll(dst []byte, r io.Reader, limit int) ([]byte, error) {
	for {
		if len(dst) == cap(dst) {
			if len(dst) >= limit {
				return probeEnd(dst, r)
			}
			dst = grow(dst, 4096)
		}
		n, err := r.Read(dst[len(dst):min(cap(dst), limit)])
		dst = dst[:len(dst)+n]
		switch {
		case err == io.EOF:
			return dst, nil
		case err != nil:
			return dst, err
		case len(dst) >= limit:
			return probeEnd(dst, r)
		}
	}
}

// probeEnd is called when dst has reached its limit. It returns an error if r has more output.
func probeEnd(dst []byte, r io.Reader) ([]byte, error) {
	var one [1]byte
	for {
		n, err := r.Read(one[:])
		switch {
		case n > 0:
			return dst, errTooLarge
		case err == io.EOF:
			return dst, nil
		case err != nil:
			return dst, err
		}
	}
}

// grow returns b with capacity for n more bytes. It at least doubles the capacity if that is too small.
func grow(b []byte, n int) []byte {
	if cap(b)-len(b) >= n {
		return b
	}
	nb := make([]byte, len(b), max(2*cap(b), len(b)+n, scratchStart))
	copy(nb, b)
	return nb
}

type gzipReader struct {
	src bytes.Reader
	z   gzip.Reader
}

var gzipReaders = sync.Pool{New: func() any { return new(gzipReader) }}

func gunzip(dst, src []byte, limit int) ([]byte, error) {
	r := gzipReaders.Get().(*gzipReader)
	defer gzipReaders.Put(r)
	r.src.Reset(src)
	defer r.src.Reset(nil)
	if err := r.z.Reset(&r.src); err != nil {
		return dst, err
	}
	return readAll(dst, &r.z, limit)
}

type lz4Reader struct {
	src bytes.Reader
	z   *lz4.Reader
	// After dependent blocks, z keeps their output even if it is reset. The next batch could copy from it.
	isReusable bool
}

var lz4Readers = sync.Pool{New: func() any { return &lz4Reader{z: lz4.NewReader(nil)} }}

// openLZ4 returns a reader of src, which the caller must close.
func openLZ4(src []byte) *lz4Reader {
	r := lz4Readers.Get().(*lz4Reader)
	r.isReusable = checkLZ4Frame(src) == nil
	r.src.Reset(src)
	r.z.Reset(&r.src)
	return r
}

func (r *lz4Reader) close() {
	r.src.Reset(nil)
	if r.isReusable {
		lz4Readers.Put(r)
	}
}

// unlz4 decodes a frame, which must have passed checkLZ4Frame if strict is set. It checks all blocks before it returns
// errTooLarge, so a stream that follows need not.
func unlz4(dst, src []byte, limit int, strict bool) ([]byte, error) {
	if out, ok := decodeLZ4Frame(dst, src, limit, strict); ok {
		return out, nil
	}
	if strict {
		if err := checkLZ4Blocks(src); err != nil {
			return dst, err
		}
	}
	r := openLZ4(src)
	defer r.close()
	return readAll(dst, r.z, limit)
}

// xerialMagic begins the format of Java's snappy library, which Kafka's clients use. Some clients send a single plain
// block instead.
const xerialMagic = "\x82SNAPPY\x00"

const xerialHeaderSize = 16

func unsnappy(dst, src []byte, limit int, strict bool) ([]byte, error) {
	if len(src) < len(xerialMagic) || string(src[:len(xerialMagic)]) != xerialMagic {
		return snappyBlock(dst, src, limit, strict)
	}
	if len(src) < xerialHeaderSize {
		return dst, errMalformed
	}
	for src = src[xerialHeaderSize:]; len(src) > 0; {
		if len(src) < 4 {
			return dst, errMalformed
		}
		n := binary.BigEndian.Uint32(src)
		src = src[4:]
		if uint64(n) > uint64(len(src)) {
			return dst, errMalformed
		}
		var err error
		if dst, err = snappyBlock(dst, src[:n], limit, strict); err != nil {
			return dst, err
		}
		src = src[n:]
	}
	return dst, nil
}

// snappyMaxRatio is the maximum compression ratio of a snappy block: an element of 3 bytes can produce 64.
const snappyMaxRatio = 22

func snappyBlock(dst, block []byte, limit int, strict bool) ([]byte, error) {
	n, err := s2.DecodedLen(block)
	if err != nil || n > snappyMaxRatio*len(block) {
		return dst, errMalformed
	}
	if n > limit-len(dst) {
		return dst, errTooLarge
	}
	dst = grow(dst, n)
	if _, err := decodeSnappy(dst[len(dst):len(dst)+n], block, strict); err != nil {
		return dst, err
	}
	return dst[:len(dst)+n], nil
}

// decodeSnappy decodes a block. Unless strict is set, it also accepts S2, an extension that Kafka's consumers lack.
func decodeSnappy(dst, block []byte, strict bool) ([]byte, error) {
	if strict {
		return snappy.Decode(dst, block)
	}
	return s2.Decode(dst, block)
}

// zstdDecoder is shared, because DecodeAll keeps no state between calls. It never exceeds the capacity of its output
// buffer, whatever window or content size a frame claims.
var zstdDecoder = sync.OnceValue(func() *zstd.Decoder {
	d, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(0), zstd.WithDecoderLowmem(true), zstd.WithDecodeAllCapLimit(true))
	if err != nil {
		panic("record: zstd decoder: " + err.Error())
	}
	return d
})

// zstdSlack is the room after the output with which the decoder uses its faster copies.
const zstdSlack = 64

// unzstd takes the size of its buffer from the headers of the blocks. It cannot try a smaller one first, because the
// decoder reports a full buffer like damaged data. For the same reason, damaged blocks that could have exceeded the
// limit count as too large. A Reader then opens a stream, which finds the damage.
func unzstd(dst, src []byte, limit int) ([]byte, error) {
	outputMax, err := zstdOutputMax(src)
	if err != nil {
		return dst, err
	}
	start := len(dst)
	room := int(min(outputMax+zstdSlack, uint64(limit-start)))
	dst = grow(dst, room)
	out, err := zstdDecoder().DecodeAll(src, dst[start:start:start+room])
	switch {
	case err != nil && outputMax > uint64(room):
		return dst, errTooLarge
	case err != nil:
		return dst, err
	}
	// The copy costs nothing unless the decoder has moved its output. dst keeps its capacity for the pool.
	return dst[:start+copy(dst[start:start+room], out)], nil
}

// Compress appends the compressed src to dst, in the format that Kafka's clients expect.
func Compress(dst, src []byte, c Compression) ([]byte, error) {
	switch c.Codec {
	case None:
		return append(dst, src...), nil
	case Gzip:
		return gzipTo(dst, src, c.Level)
	case Snappy:
		return append(dst, xerial.Encode(nil, src)...), nil
	case LZ4:
		return lz4To(dst, src, c.Level)
	case Zstd:
		enc, err := zstdEncoder(c.Level)
		if err != nil {
			return dst, err
		}
		return enc.EncodeAll(src, dst), nil
	}
	return dst, &BatchError{cluster.UnsupportedCompressionType, fmt.Sprintf("Unknown compression type id: %d", int8(c.Codec))}
}

func gzipTo(dst, src []byte, level int) ([]byte, error) {
	if level == 0 {
		level = gzip.DefaultCompression
	}
	buf := bytes.NewBuffer(dst)
	w, err := gzip.NewWriterLevel(buf, level)
	if err != nil {
		return dst, fmt.Errorf("gzip level %d: %w", level, err)
	}
	if _, err := w.Write(src); err != nil {
		return dst, err
	}
	if err := w.Close(); err != nil {
		return dst, err
	}
	return buf.Bytes(), nil
}

// kafkaFastLZ4 is the default level of Kafka's lz4, which selects the fast compressor. Other levels select the high
// compression.
const kafkaFastLZ4 = 9

func lz4To(dst, src []byte, level int) ([]byte, error) {
	opts := []lz4.Option{lz4.BlockSizeOption(lz4.Block64Kb), lz4.ChecksumOption(false), lz4.ConcurrencyOption(1)}
	if level > 0 && level != kafkaFastLZ4 {
		opts = append(opts, lz4.CompressionLevelOption(lz4.CompressionLevel(1<<(8+min(level, 9)))))
	}
	buf := bytes.NewBuffer(dst)
	w := lz4.NewWriter(buf)
	if err := w.Apply(opts...); err != nil {
		return dst, fmt.Errorf("lz4 level %d: %w", level, err)
	}
	if _, err := w.Write(src); err != nil {
		return dst, err
	}
	if err := w.Close(); err != nil {
		return dst, err
	}
	return buf.Bytes(), nil
}

const defaultZstdLevel = 3

var zstdEncoders sync.Map // zstd.EncoderLevel to *zstd.Encoder; EncodeAll is safe for concurrent use

func zstdEncoder(level int) (*zstd.Encoder, error) {
	if level == 0 {
		level = defaultZstdLevel
	}
	l := zstd.EncoderLevelFromZstd(level)
	if e, ok := zstdEncoders.Load(l); ok {
		return e.(*zstd.Encoder), nil
	}
	e, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(l), zstd.WithEncoderConcurrency(1), zstd.WithLowerEncoderMem(true))
	if err != nil {
		return nil, fmt.Errorf("zstd level %d: %w", level, err)
	}
	kept, _ := zstdEncoders.LoadOrStore(l, e)
	return kept.(*zstd.Encoder), nil
}
