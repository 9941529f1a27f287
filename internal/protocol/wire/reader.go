package wire

import (
	"encoding/binary"
)

// reader parses a message. A read beyond the end sets bad. All later reads return zero.
type reader struct {
	b   []byte
	bad bool
}

// span returns the next n bytes.
func (r *reader) span(n int) []byte {
	if n < 0 || n > len(r.b) {
		r.bad, r.b = true, nil
		return nil
	}
	s := r.b[:n:n]
	r.b = r.b[n:]
	return s
}

func (r *reader) int16() int16 {
	if s := r.span(2); s != nil {
		return int16(binary.BigEndian.Uint16(s))
	}
	return 0
}

func (r *reader) int32() int32 {
	if s := r.span(4); s != nil {
		return int32(binary.BigEndian.Uint32(s))
	}
	return 0
}

// uvarint reads an unsigned varint of at most 32 bits.
func (r *reader) uvarint() uint32 {
	if len(r.b) > 0 && r.b[0] < 0x80 {
		v := r.b[0]
		r.b = r.b[1:]
		return uint32(v)
	}
	v, n := binary.Uvarint(r.b)
	if n <= 0 || n > 5 || v > 1<<32-1 {
		r.bad, r.b = true, nil
		return 0
	}
	r.b = r.b[n:]
	return uint32(v)
}

// length reads a nullable length, as an int32 or in compact form. -1 means null.
func (r *reader) length(compact bool) int {
	if compact {
		return int(r.uvarint()) - 1
	}
	return int(r.int32())
}

// nullableBytes reads bytes with a nullable length. It returns nil for null.
func (r *reader) nullableBytes(compact bool) []byte {
	n := r.length(compact)
	if n < 0 {
		return nil
	}
	return r.span(n)
}

// nullableBytes16 reads bytes with an int16 length. It returns nil for null.
func (r *reader) nullableBytes16() []byte {
	n := r.int16()
	if n < 0 {
		return nil
	}
	return r.span(int(n))
}

// str reads the bytes of a string. ok is false for null.
func (r *reader) str(compact bool) (s []byte, ok bool) {
	var n int
	if compact {
		n = int(r.uvarint()) - 1
	} else {
		n = int(r.int16())
	}
	if n < 0 {
		return nil, false
	}
	return r.span(n), !r.bad
}

// arrayLen reads the length of an array, which is 0 for null. Every element has at least minSize bytes. So a length
// that exceeds the rest of the message sets bad before any memory is allocated for it.
func (r *reader) arrayLen(compact bool, minSize int) int {
	n := r.length(compact)
	if n > len(r.b)/minSize {
		r.bad, r.b = true, nil
		return 0
	}
	return max(n, 0)
}

// skipTags skips tagged fields.
func (r *reader) skipTags() {
	for n := r.uvarint(); n > 0 && !r.bad; n-- {
		r.uvarint()
		r.span(int(r.uvarint()))
	}
}
