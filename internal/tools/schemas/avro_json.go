package schemas

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/twmb/avro"
)

// avroReader converts Avro's binary encoding to JSON.
type avroReader struct {
	*jsonWriter
	rest []byte
}

func (r *avroReader) long() int64 {
	v, n := binary.Varint(r.rest)
	if n <= 0 {
		r.fail(errCutOff)
		return 0
	}
	r.rest = r.rest[n:]
	return v
}

func (r *avroReader) take(n int64) (b []byte) {
	if n < 0 || n > int64(len(r.rest)) {
		r.fail(errCutOff)
		return nil
	}
	b, r.rest = r.rest[:n], r.rest[n:]
	return b
}

// littleEndian reads an unsigned number of up to 8 bytes.
func (r *avroReader) littleEndian(size int64) uint64 {
	var b [8]byte
	copy(b[:], r.take(size))
	return binary.LittleEndian.Uint64(b[:])
}

// choice reads the index of a symbol or a branch.
func (r *avroReader) choice(of int) (int, bool) {
	i := r.long()
	if i < 0 || i >= int64(of) {
		r.fail(fmt.Errorf("an enum or a union with %d choices has the index %d", of, i))
	}
	return int(i), r.ok()
}

// items yields once for each element of an array or a map.
func (r *avroReader) items(yield func() bool) {
	for n := r.long(); n != 0 && r.ok(); n = r.long() {
		if n < 0 { // the size of the block follows
			n = -n
			r.long()
		}
		for range n {
			if !r.ok() || !yield() {
				return
			}
		}
	}
}

// value converts one value.
func (r *avroReader) value(t *avroType, depth int) {
	if depth > maxAvroNesting {
		r.fail(errTooDeep)
	}
	if !r.ok() {
		return
	}
	switch t.kind {
	case avroNull:
		r.write("null")
	case avroBoolean:
		r.boolean(r.littleEndian(1) == 1)
	case avroInt, avroLong:
		r.integerOrTime(t, r.long())
	case avroFloat:
		r.float(float64(math.Float32frombits(uint32(r.littleEndian(4)))), 32)
	case avroDouble:
		r.float(math.Float64frombits(r.littleEndian(8)), 64)
	case avroString:
		b := r.take(r.long())
		r.text(b)
		r.needsDialect = r.needsDialect || t.logical == "uuid" && !isUUID(b)
	case avroBytes:
		r.logicalBytes(t, r.take(r.long()))
	case avroFixed:
		r.logicalBytes(t, r.take(int64(t.size)))
	case avroEnum:
		if i, ok := r.choice(len(t.names)); ok {
			r.write(t.quotes[i])
		}
	case avroUnion:
		if i, ok := r.choice(len(t.branches)); ok {
			r.branch(t, i, depth)
		}
	case avroArray:
		r.write("[")
		for range r.items {
			r.item()
			r.value(t.element, depth+1)
		}
		r.write("]")
	case avroMap:
		r.write("{")
		for range r.items {
			r.key(r.take(r.long()))
			r.value(t.element, depth+1)
		}
		r.write("}")
	case avroRecord:
		r.record(t, "", depth)
	default:
		r.fail(errUndefined(t))
	}
}

func errUndefined(t *avroType) error { return fmt.Errorf("the type %s is not defined", t.name) }

// record converts a record. typeName is for jsonWriter.begin.
func (r *avroReader) record(t *avroType, typeName string, depth int) {
	r.begin(typeName)
	for i := 0; i < len(t.fields) && r.ok(); i++ {
		r.member(t.quotes[i])
		r.value(t.fields[i].avroType, depth+1)
	}
	r.write("}")
}

func (r *avroReader) integerOrTime(t *avroType, n int64) {
	if t.kind == avroInt && n != int64(int32(n)) {
		r.fail(errors.New("an int has more than 32 bits"))
	}
	if t.time != nil {
		if at, ok := t.time.time(n); ok {
			r.out = append(t.time.append(append(r.out, '"'), at), '"')
			return
		}
	}
	r.integer(n)
}

func (r *avroReader) logicalBytes(t *avroType, b []byte) {
	switch {
	case t.logical == "decimal":
		n := r.unscaled(b)
		r.decimal(n, t.scale)
		r.needsDialect = r.needsDialect || precisionOf(n) > t.precision
	case t.logical == "big-decimal":
		inner := avroReader{r.jsonWriter, b}
		r.decimal(r.unscaled(inner.take(inner.long())), int(int32(inner.long())))
	case t.logical == "uuid" && len(b) == 16:
		r.out = append(appendUUID(append(r.out, '"'), b), '"')
	case t.logical == "duration" && len(b) == 12:
		d := avro.DurationFromBytes(b)
		r.out = fmt.Appendf(r.out, `{"months":%d,"days":%d,"milliseconds":%d}`, d.Months, d.Days, d.Milliseconds)
	case r.binary(b) && mayBeLatin1(b):
		r.needsDialect = true
	}
}
