package record

import (
	"encoding/binary"
	"errors"
	"math"
	"sync"

	"klamm/internal/protocol/cluster"
)

// Header is a header of a record.
type Header struct {
	Key   string
	Value []byte // nil means null
}

// Record is a record of a batch. Its slices alias the batch or memory for decompression, and are valid until the Reader
// moves to the next record.
type Record struct {
	Offset    int64
	Timestamp int64  // ms; the batch's with LogAppendTime; NoTimestamp if unset
	Key       []byte // nil means null
	Value     []byte // nil means null: a tombstone
	Size      int    // encoded bytes, including the length

	offsetDelta int32
	numHeaders  int32
	headers     []byte
	content     []byte // the encoded key, value and headers
	isSkimmed   bool   // most of the key, the value and the headers is missing; see Reader.keepMax
}

// Headers decodes the headers. Their values alias the record.
func (r *Record) Headers() ([]Header, error) {
	var out []Header
	p := parser{b: r.headers}
	for range r.numHeaders {
		key := p.bytes()
		value := p.bytes()
		if p.bad {
			return nil, errRecord
		}
		out = append(out, Header{string(key), value})
	}
	return out, nil
}

// The errors for malformed records have no details, so that malicious batches cause no formatting.
var (
	errRecord   = &BatchError{cluster.InvalidRecord, "Found a malformed record"}
	errTooFew   = &BatchError{cluster.InvalidRecord, "Incorrect declared batch size, premature EOF reached"}
	errTooMany  = &BatchError{cluster.InvalidRecord, "Incorrect declared batch size, records still remaining in file"}
	errNegative = &BatchError{cluster.InvalidRecord, "Found invalid record count in a record batch"}
)

// Reader iterates over the records of a batch, and decompresses it if necessary. The zero value is ready for Reset. It
// keeps its memory between batches.
type Reader struct {
	data    []byte // records that were not read yet
	scratch *[]byte
	stream  *stream // the bytes after data; nil if there are none
	max     int     // limit for the output of stream; 0 means no limit
	total   int     // output of stream so far
	keepMax int     // larger records of a stream are read without key, value and headers; 0 means no limit
	pace    func()  // called before a stream begins and after every wholeMax bytes; may be nil
	paced   int     // value of total at the last call
	// strict refuses formats that Kafka's consumers cannot read. It is for new batches: stored ones must stay readable.
	strict bool
	h      BatchHeader
	left   int32
	rec    Record
	err    error
}

// A batch that is larger than usual when decompressed, for its size, waits for its turn. Otherwise many connections
// could keep all processors busy with a few kilobytes each.
const (
	usualMax   = 256 << 10
	usualRatio = 16
)

// Reset starts reading a batch. It returns an error if the compressed data is invalid or its output exceeds maxBytes (0
// means no limit). A single record of more than DefaultMaxDecompressed is also an error.
func (r *Reader) Reset(b Batch, maxBytes int) error {
	r.Close()
	r.h, r.left, r.err = b.BatchHeader, b.NumRecords, nil
	if b.NumRecords < 0 {
		r.err = errNegative
		return r.err
	}
	r.data = b.Raw[HeaderSize:]
	if b.Codec() == None {
		return nil
	}
	if r.strict {
		if err := checkFrames(r.data, b.Codec()); err != nil {
			return r.fail(err)
		}
	}
	r.scratch = scratchPool.Get().(*[]byte)
	whole := wholeMax
	if maxBytes > 0 {
		whole = min(maxBytes, wholeMax)
	}
	first := whole
	if r.pace != nil {
		first = min(whole, max(usualMax, usualRatio*len(r.data)))
	}
	out, err := decompress((*r.scratch)[:0], r.data, b.Codec(), first, r.strict)
	if errors.Is(err, errTooLarge) && first < whole {
		r.paceEmpty()
		out, err = decompress((*r.scratch)[:0], r.data, b.Codec(), whole, r.strict)
	}
	if errors.Is(err, errTooLarge) && whole != maxBytes {
		r.max, r.total, r.paced = maxBytes, 0, 0
		if r.pace != nil {
			r.paceEmpty()
		}
		if r.stream, err = openStream(r.data, b.Codec(), r.strict); err == nil {
			r.data = nil
			return nil
		}
	}
	if err != nil {
		return r.fail(err)
	}
	*r.scratch, r.data = out, out
	return nil
}

// fail ends the batch because of an error of its codec.
func (r *Reader) fail(err error) error {
	r.err, r.data, r.left = streamError(err, r.h.Codec()), nil, 0
	return r.err
}

// paceEmpty calls pace without holding memory for decompression, because any number of batches may wait there.
func (r *Reader) paceEmpty() {
	releaseScratch(r.scratch)
	r.scratch = nil
	r.pace()
	r.scratch = scratchPool.Get().(*[]byte)
}

// Next moves to the next record and reports whether there is one. If not, Err returns the reason.
func (r *Reader) Next() bool {
	if r.err != nil {
		return false
	}
	if r.stream != nil {
		r.rec.isSkimmed = false
		if large, err := r.fill(); err != nil {
			r.err = streamError(err, r.h.Codec())
			return false
		} else if large > 0 {
			return r.skipLarge(large)
		}
	}
	if r.left == 0 {
		if len(r.data) > 0 {
			r.err = errTooMany
		}
		return false
	}
	if len(r.data) == 0 {
		r.err = errTooFew
		return false
	}
	n, ok := parseRecord(r.data, &r.h, &r.rec, r.strict)
	if !ok {
		r.err = errRecord
		return false
	}
	r.data = r.data[n:]
	r.left--
	return true
}

// skipLarge moves to a record that is too large to be kept in memory.
func (r *Reader) skipLarge(length int) bool {
	if r.left == 0 {
		r.err = errTooMany
		return false
	}
	r.left--
	if err := r.skimRecord(length); err != nil {
		r.err = streamError(err, r.h.Codec())
	}
	return r.err == nil
}

// Record returns the present record. It is valid until the next call of Next, Reset or Close.
func (r *Reader) Record() *Record { return &r.rec }

// Err returns the error that ended the iteration: a *BatchError, or nil at the regular end.
func (r *Reader) Err() error { return r.err }

// Close releases the memory for decompression. Reset makes the Reader usable again.
func (r *Reader) Close() {
	if r.stream != nil {
		r.stream.close()
		r.stream = nil
	}
	if r.scratch != nil {
		releaseScratch(r.scratch)
		r.scratch = nil
	}
	r.data, r.left, r.rec = nil, 0, Record{}
}

var readerPool = sync.Pool{New: func() any { return new(Reader) }}

// ForEach calls fn for every record. It decompresses at most maxBytes (0 means no limit). It stops at the first error
// of fn and returns it. For an invalid batch it returns a *BatchError. A record is only valid during the call.
func (b Batch) ForEach(maxBytes int, fn func(*Record) error) error {
	return b.forEach(maxBytes, 0, nil, fn)
}

// ForEachStamp does the same for callers that only need offsets and timestamps. Keys and values may be missing. pace
// may be nil; see ProduceOptions.Pace.
func (b Batch) ForEachStamp(pace func(), fn func(*Record) error) error {
	return b.forEach(0, wholeMax, pace, fn)
}

func (b Batch) forEach(maxBytes, keepMax int, pace func(), fn func(*Record) error) error {
	r := readerPool.Get().(*Reader)
	defer func() {
		r.Close()
		r.pace = nil
		readerPool.Put(r)
	}()
	r.keepMax, r.pace, r.strict = keepMax, pace, false
	if err := r.Reset(b, maxBytes); err != nil {
		return err
	}
	for r.Next() {
		if err := fn(&r.rec); err != nil {
			return err
		}
	}
	return r.err
}

// parseRecord parses the record at the start of b into rec and returns its encoded size.
func parseRecord(b []byte, h *BatchHeader, rec *Record, strict bool) (size int, ok bool) {
	p := parser{b: b, strict: strict}
	length := p.varint()
	if p.bad || length < 0 || int(length) > len(p.b) {
		return 0, false
	}
	size = len(b) - len(p.b) + int(length)
	p.b = p.b[:length]
	p.byte() // record attributes, which are unused so far and ignored by Kafka
	timestampDelta := p.varlong()
	rec.offsetDelta = p.varint()
	rec.content = p.b
	rec.Key = p.bytes()
	rec.Value = p.bytes()
	rec.numHeaders = p.varint()
	rec.headers = p.b
	if p.bad || rec.numHeaders < 0 || int(rec.numHeaders) > len(p.b) {
		return 0, false
	}
	for range rec.numHeaders {
		p.header()
	}
	if p.bad || len(p.b) != 0 {
		return 0, false
	}
	rec.Size = size
	rec.place(h, timestampDelta)
	return size, true
}

// place computes the offset and the timestamp of a record from its deltas.
func (rec *Record) place(h *BatchHeader, timestampDelta int64) {
	rec.Offset = h.BaseOffset + int64(rec.offsetDelta)
	rec.Timestamp = h.BaseTimestamp + timestampDelta
	if h.Attributes&flagLogAppendTime != 0 {
		rec.Timestamp = h.MaxTimestamp
	}
}

// parser parses fields at the start of b. After an invalid field, bad is set and all results are zero.
type parser struct {
	b      []byte
	bad    bool
	strict bool // see Reader
}

func (p *parser) byte() {
	if len(p.b) == 0 {
		p.bad = true
		return
	}
	p.b = p.b[1:]
}

// varint reads a zigzag varint of 32 bits.
func (p *parser) varint() int32 {
	if len(p.b) > 0 && p.b[0] < 0x80 { // a single byte, as for most lengths and deltas
		v := uint32(p.b[0])
		p.b = p.b[1:]
		return int32(v>>1) ^ -int32(v&1)
	}
	before := len(p.b)
	v := p.uvarint()
	if v > math.MaxUint32 || p.strict && before-len(p.b) > binary.MaxVarintLen32 {
		p.bad = true
		return 0
	}
	return int32(uint32(v)>>1) ^ -int32(v&1)
}

func (p *parser) varlong() int64 {
	v := p.uvarint()
	return int64(v>>1) ^ -int64(v&1)
}

func (p *parser) uvarint() uint64 {
	v, n := binary.Uvarint(p.b)
	if n <= 0 {
		p.bad, p.b = true, nil
		return 0
	}
	p.b = p.b[n:]
	return v
}

// bytes reads a length and that number of bytes. The length -1 means null.
func (p *parser) bytes() []byte {
	n := p.varint()
	if n == -1 {
		return nil
	}
	if n < 0 || int(n) > len(p.b) {
		p.bad, p.b = true, nil
		return nil
	}
	v := p.b[:n:n]
	p.b = p.b[n:]
	return v
}

// header skips a header. Its key must not be null.
func (p *parser) header() {
	if p.bytes() == nil {
		p.bad = true
	}
	p.bytes()
}
