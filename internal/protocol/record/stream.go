package record

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"sync"

	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"
)

// A batch of a few kilobytes may decompress to gigabytes. Batches that remain small are decompressed at once, which is
// fastest. Larger ones are read as a stream, which only needs memory for the largest record or for the codec's window.
const (
	// wholeMax is the size up to which a batch is decompressed at once.
	wholeMax = scratchKeep
	// windowMax is the memory that a codec may use for each of several concurrent streams. Kafka's clients need less,
	// unless they use the highest levels of zstd.
	windowMax = 8 << 20
	// largeWindowMax is the memory for the highest level of zstd.
	largeWindowMax = 128 << 20
)

// A stream that needs more than windowMax holds largeMemory, so there is only one at a time. Likewise, a batch above
// wholeMax holds largeConversion while its codec is changed.
var (
	largeMemory     sync.Mutex
	largeConversion sync.Mutex
)

// stream reads the decompressed bytes of a batch.
type stream struct {
	io.Reader
	close func()
	alone bool // holds largeMemory
}

func openStream(src []byte, c Codec, strict bool) (*stream, error) {
	switch c {
	case Gzip:
		r := gzipReaders.Get().(*gzipReader)
		r.src.Reset(src)
		if err := r.z.Reset(&r.src); err != nil {
			gzipReaders.Put(r)
			return nil, err
		}
		return &stream{Reader: &r.z, close: func() { r.src.Reset(nil); gzipReaders.Put(r) }}, nil
	case LZ4:
		r := openLZ4(src)
		return &stream{Reader: r.z, close: r.close}, nil
	case Snappy:
		s := &stream{}
		r := &snappyReader{src: src, strict: strict, stream: s}
		s.Reader, s.close = r, r.close
		return s, nil
	default:
		return openZstd(src)
	}
}

// CopyRecords writes the decompressed records of the batch to w, without holding them in memory.
func (b Batch) CopyRecords(w io.Writer) error {
	if b.Codec() == None {
		_, err := w.Write(b.Raw[HeaderSize:])
		return err
	}
	s, err := openStream(b.Raw[HeaderSize:], b.Codec(), false)
	if err != nil {
		return err
	}
	defer s.close()
	_, err = io.Copy(w, struct{ io.Reader }{s}) // a codec's own WriteTo may use more memory
	return err
}

func openZstd(src []byte) (*stream, error) {
	src, window, err := fitZstdWindows(src)
	if err != nil {
		return nil, err
	}
	unlock, most := func() {}, uint64(windowMax)
	if window > windowMax {
		largeMemory.Lock()
		unlock, most = largeMemory.Unlock, largeWindowMax
	}
	d, err := zstd.NewReader(bytes.NewReader(src), zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true), zstd.WithDecoderMaxWindow(most))
	if err != nil {
		unlock()
		return nil, err
	}
	return &stream{Reader: d, close: func() { d.Close(); unlock() }, alone: window > windowMax}, nil
}

// snappyReader reads one block after another. A block can only be decompressed as a whole.
type snappyReader struct {
	src    []byte
	strict bool
	begun  bool
	framed bool
	block  []byte
	left   []byte  // rest of block
	stream *stream // that reads from this reader
}

func (r *snappyReader) Read(p []byte) (int, error) {
	for len(r.left) == 0 {
		if err := r.next(); err != nil {
			return 0, err
		}
	}
	n := copy(p, r.left)
	r.left = r.left[n:]
	return n, nil
}

func (r *snappyReader) next() error {
	if !r.begun {
		r.begun = true
		if r.framed = bytes.HasPrefix(r.src, []byte(xerialMagic)); r.framed {
			if len(r.src) < xerialHeaderSize {
				return errMalformed
			}
			r.src = r.src[xerialHeaderSize:]
		}
	}
	if len(r.src) == 0 {
		return io.EOF
	}
	block := r.src
	r.src = nil
	if r.framed {
		if len(block) < 4 || uint64(binary.BigEndian.Uint32(block)) > uint64(len(block)-4) {
			return errMalformed
		}
		n := binary.BigEndian.Uint32(block)
		block, r.src = block[4:4+n], block[4+n:]
	}
	n, err := s2.DecodedLen(block)
	if err != nil || n > snappyMaxRatio*len(block) {
		return errMalformed
	}
	if n > DefaultMaxDecompressed {
		return errTooLarge
	}
	if n > windowMax && !r.stream.alone {
		largeMemory.Lock()
		r.stream.alone = true
	}
	if n > cap(r.block) {
		r.block = make([]byte, n)
	}
	r.left, err = decodeSnappy(r.block[:n], block, r.strict)
	return err
}

func (r *snappyReader) close() {
	r.block, r.left = nil, nil
	if r.stream.alone {
		r.stream.alone = false
		largeMemory.Unlock()
	}
}

// fill makes r.data contain the next record completely. It grows the buffer as data arrives, whatever length a record
// claims. A record above keepMax stays in the stream, and large is its length.
func (r *Reader) fill() (large int, err error) {
	for {
		length, n := binary.Varint(r.data)
		want := n + int(length)
		switch {
		case n < 0, r.strict && n > binary.MaxVarintLen32, n > 0 && (length < 0 || length > 1<<31-1):
			return 0, nil // parseRecord returns the error
		case length > 0 && r.keepMax > 0 && want > r.keepMax:
			r.data = r.data[n:]
			return int(length), nil
		case n > 0 && want > DefaultMaxDecompressed:
			return 0, errTooLarge
		case n > 0 && want <= len(r.data): // after the limits, so that they do not depend on the size of the buffer
			return 0, nil
		}
		if more, err := r.more(); err != nil || !more {
			return 0, err
		}
	}
}

// more reads more data after r.data. It returns false at the end of the stream.
func (r *Reader) more() (bool, error) {
	buf := *r.scratch
	if len(r.data) == cap(buf) {
		buf = make([]byte, max(2*cap(buf), scratchStart))
	}
	buf = buf[:cap(buf)]
	n := copy(buf, r.data)
	for {
		read, err := r.stream.Read(buf[n:])
		r.total += read
		// The holder of largeMemory must not wait for a turn, because the owner of the turn may be waiting for
		// largeMemory.
		if r.pace != nil && r.total-r.paced >= wholeMax && !r.stream.alone {
			r.paced = r.total
			r.pace()
		}
		*r.scratch, r.data = buf, buf[:n+read]
		switch {
		case r.max > 0 && r.total > r.max:
			return false, errTooLarge
		case r.pace != nil && r.stream.alone && r.total > DefaultMaxDecompressed: // others wait until it ends
			return false, errTooLarge
		case read > 0:
			return true, nil
		case err == io.EOF:
			return false, nil
		case err != nil:
			return false, err
		}
	}
}

// skimRecord reads a record of the given length. Of its key, value and headers it only keeps what names their schemas.
func (r *Reader) skimRecord(length int) error {
	s := skimmer{r: r, left: length}
	s.skip(1)
	timestampDelta := s.varlong()
	r.rec = Record{offsetDelta: int32(s.varint()), Size: length, isSkimmed: true}
	r.rec.Key, r.rec.Value = s.field(make([]byte, schemaIDSize)), s.field(make([]byte, schemaIDSize))
	headers := s.varint()
	names, values := [...]string{KeySchemaHeader, ValueSchemaHeader}, [2][]byte{}
	var nameBuf [len(ValueSchemaHeader) + 1]byte // so that a longer name differs
	var valueBufs [len(names)][schemaGUIDSize]byte
	for i := int64(0); i < headers && s.err == nil; i++ {
		name := s.field(nameBuf[:])
		if name == nil {
			return errRecord
		}
		if at := slices.Index(names[:], string(name)); at >= 0 {
			values[at] = s.field(valueBufs[at][:])
		} else {
			s.field(nameBuf[:0])
		}
	}
	for i, value := range values {
		if value != nil {
			r.rec.headers = appendBytes(appendBytes(r.rec.headers, []byte(names[i])), value)
			r.rec.numHeaders++
		}
	}
	if s.err != nil {
		return s.err
	}
	if s.left != 0 || headers < 0 {
		return errRecord
	}
	r.rec.place(&r.h, timestampDelta)
	return nil
}

// skimmer parses fields of one record in the stream.
type skimmer struct {
	r    *Reader
	left int
	err  error
}

// varint reads a number of 32 bits.
func (s *skimmer) varint() int64 {
	before := s.left
	v := s.varlong()
	if s.err == nil && s.r.strict && (before-s.left > binary.MaxVarintLen32 || v != int64(int32(v))) {
		s.err = errRecord
	}
	return v
}

func (s *skimmer) varlong() int64 {
	for s.err == nil {
		v, n := binary.Varint(s.r.data)
		if n < 0 || n > s.left {
			s.err = errRecord
		} else if n > 0 {
			s.r.data = s.r.data[n:]
			s.left -= n
			return v
		} else {
			s.more()
		}
	}
	return 0
}

func (s *skimmer) more() {
	if more, err := s.r.more(); err != nil {
		s.err = err
	} else if !more {
		s.err = errTooFew
	}
}

func (s *skimmer) skip(n int) {
	if n < 0 || n > s.left {
		s.err = errRecord
		return
	}
	s.left -= n
	for s.err == nil {
		cut := min(n, len(s.r.data))
		s.r.data = s.r.data[cut:]
		if n -= cut; n == 0 {
			return
		}
		s.more()
	}
}

// field skips a field with a length prefix, and returns as much of its beginning as fits into buf. It returns nil for
// null.
func (s *skimmer) field(buf []byte) []byte {
	n := s.varint()
	if n == -1 {
		return nil
	}
	size := int(max(min(n, 1<<40), -2))
	buf = buf[:max(0, min(size, s.left, len(buf)))]
	for s.err == nil && len(s.r.data) < len(buf) {
		s.more()
	}
	copy(buf, s.r.data)
	s.skip(size)
	return buf
}

// streamError converts an error of a stream to a BatchError.
func streamError(err error, c Codec) error {
	var known *BatchError
	switch {
	case errors.As(err, &known):
		return err
	case errors.Is(err, errTooLarge):
		return errBatchTooLarge
	}
	return corrupt("Cannot decompress the records with %s: %v", c, err)
}
