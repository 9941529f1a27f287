package schemas

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"time"
)

// avroWriter converts a document to Avro's binary encoding. It is the inverse of avroReader.
type avroWriter struct {
	encoding
	out []byte
	// steps is the work that is left. The branches of nested unions, and defaults of defaults, multiply each other.
	steps int
	// inDefault is set within a default, whose unions have the first branch that fits.
	inDefault bool
}

func newAvroWriter(out []byte, o encoding) *avroWriter {
	return &avroWriter{encoding: o, out: out, steps: 1<<20 + 16*o.size}
}

func (w *avroWriter) long(v int64) { w.out = binary.AppendVarint(w.out, v) }

func (w *avroWriter) sized(b []byte) {
	w.long(int64(len(b)))
	w.out = append(w.out, b...)
	w.steps -= len(b) / 8
}

// value converts one value.
func (w *avroWriter) value(t *avroType, v value, depth int) error {
	if w.steps--; w.steps < 0 {
		return errTooMuchWork
	}
	if depth > maxAvroNesting {
		return errTooDeep
	}
	switch t.kind {
	case avroUnion:
		return w.union(t, v, depth)
	case avroArray:
		return w.array(t, v, depth)
	case avroMap:
		return w.entries(t, v, depth)
	case avroRecord:
		return w.record(t, v, depth)
	}
	return w.scalar(t, v)
}

func (w *avroWriter) scalar(t *avroType, v value) error {
	switch t.kind {
	case avroNull:
		if v.kind() != null {
			return want("null", v)
		}
		return nil
	case avroBoolean:
		b, err := booleanOf(v)
		w.out = append(w.out, b)
		return err
	case avroInt, avroLong:
		n, err := w.integer(t, v)
		w.long(n)
		return err
	case avroFloat:
		f, err := floatOf(v, 32)
		w.out = binary.LittleEndian.AppendUint32(w.out, uint32(f))
		return err
	case avroDouble:
		f, err := floatOf(v, 64)
		w.out = binary.LittleEndian.AppendUint64(w.out, f)
		return err
	case avroString:
		b, err := bytesOf(v, "a string")
		// Java's consumers fail at other strings.
		if err == nil && t.logical == "uuid" && w.dialect != Klamm && !w.inDefault && !isUUID(b) {
			if b, err = uuidOf(v); err == nil {
				b = appendUUID(nil, b)
			}
		}
		w.sized(b)
		return err
	case avroBytes:
		b, err := w.bytes(t, v)
		w.sized(b)
		return err
	case avroFixed:
		b, err := w.bytes(t, v)
		if err == nil && len(b) != t.size {
			return fmt.Errorf("want %d bytes, not %d", t.size, len(b))
		}
		w.out, w.steps = append(w.out, b...), w.steps-len(b)/8
		return err
	case avroEnum:
		i, ok := t.index[string(v.text())]
		if !ok || v.kind() != str {
			return want("one of "+strings.Join(t.names[:min(len(t.names), 50)], ", "), v)
		}
		w.long(int64(i))
		return nil
	}
	return errUndefined(t)
}

func (w *avroWriter) array(t *avroType, v value, depth int) error {
	if v.kind() != array {
		return want("an array", v)
	}
	if v.len() > 0 {
		w.long(int64(v.len()))
	}
	i := 0
	for item := range v.children {
		if err := w.value(t.element, item, depth+1); err != nil {
			return atIndex(i, err)
		}
		i++
	}
	w.long(0)
	return nil
}

func (w *avroWriter) entries(t *avroType, v value, depth int) error {
	if v.kind() != object {
		return want("an object", v)
	}
	entries, err := v.entries(w.isKey)
	if w.steps -= v.len(); len(entries) > 0 {
		w.long(int64(len(entries)))
	}
	for _, entry := range entries {
		w.sized(entry.name())
		if err := w.value(t.element, entry, depth+1); err != nil {
			return atField(string(entry.name()), err)
		}
	}
	w.long(0)
	return err
}

var errMissing = errors.New("it is missing, and has no default")

func (w *avroWriter) record(t *avroType, v value, depth int) error {
	if v.kind() != object {
		return want("an object", v)
	}
	w.steps -= len(t.fields) + v.len()
	var few [24]value
	members := slices.Grow(few[:0], len(t.fields))[:len(t.fields)]
	if err := t.sortMembers(v, members); err != nil {
		return err
	}
	for i, f := range t.fields {
		err := errMissing
		if members[i] != nil {
			err = w.value(f.avroType, members[i], depth+1)
		} else if f.fallback != nil {
			err = w.fallback(f, depth+1)
		}
		if err != nil {
			return atField(t.names[i], err)
		}
	}
	return nil
}

// fallback writes the default of a field.
func (w *avroWriter) fallback(f avroField, depth int) error {
	wasInDefault, dialect, v := w.inDefault, w.dialect, f.fallback
	if f.kind == avroFloat || f.kind == avroDouble { // Java takes those in quotes, too
		v = unquotedNumber(v)
	}
	w.inDefault, w.dialect = true, AvroJSON
	err := w.value(f.avroType, v, depth)
	if w.inDefault, w.dialect = wasInDefault, dialect; err != nil && !wasInDefault {
		return fmt.Errorf("it is missing, and its default does not fit: %w", err)
	}
	return err
}

// sortMembers puts each member of an object at the place of its field.
func (t *avroType) sortMembers(v value, members []value) error {
	next := 0 // most documents have the order of their schema
	for m := range v.children {
		i, ok := next, next < len(t.names) && t.names[next] == string(m.name())
		if !ok {
			i, ok = t.index[string(m.name())]
		}
		switch {
		case ok && members[i] != nil:
			return atField(t.names[i], errTwice)
		case ok:
			members[i], next = m, i+1
		case string(m.name()) != typeMember:
			return atField(string(m.name()), &noField{shortName(t.name), string(m.name()), t.names})
		default:
			if err := checkType(m, t.name); err != nil {
				return err
			}
		}
	}
	return nil
}

// integer is the inverse of avroReader.integerOrTime.
func (w *avroWriter) integer(t *avroType, v value) (int64, error) {
	bits := 64
	if t.kind == avroInt {
		bits = 32
	}
	if t.time == nil || v.kind() == number {
		n, err := integerOf(v, bits)
		if err == nil && t.time != nil && w.dialect == AnyDialect {
			err = t.time.checkNumber(n, t.logical)
		}
		return n, err
	}
	if at, ok := parseTime(v.text(), t.time.form); ok {
		if n, ok := t.time.units(at); ok && (bits == 64 || n == int64(int32(n))) {
			return n, nil
		}
	}
	example := time.Date(2026, 12, 17, 14, 30, 0, 0, time.UTC).Format(t.time.layout)
	return 0, want(fmt.Sprintf("a %s such as %q", t.logical, example), v)
}

// bytes is the inverse of avroReader.logicalBytes.
func (w *avroWriter) bytes(t *avroType, v value) ([]byte, error) {
	if v.kind() == str && w.dialect == AvroJSON {
		if b, ok := asLatin1(v.text()); ok && (t.logical != "uuid" || len(b) == t.size) {
			return b, nil
		} else if !ok {
			return nil, want("letters up to U+00FF, one for each byte", v)
		}
	}
	switch {
	case t.logical == "decimal":
		return w.decimal(t, v)
	case t.logical == "big-decimal":
		unscaled, scale, ok := numberOf(unquotedNumber(v))
		if !ok {
			return nil, want("a number", v)
		}
		var inner avroWriter
		inner.sized(twosComplement(unscaled, 0))
		inner.long(int64(scale))
		return inner.out, nil
	case t.logical == "uuid" && t.size == 16:
		return uuidOf(v)
	case t.logical == "duration" && t.size == 12:
		return durationOf(v)
	case v.kind() == str && w.dialect == AnyDialect && mayBeLatin1(v.text()):
		return nil, ambiguity(klammOrAvro, "%s can be a text in UTF-8, or have a letter for each byte as in Avro's JSON",
			described(v))
	}
	return bytesOf(v, textOrBase64)
}

func (w *avroWriter) decimal(t *avroType, v value) ([]byte, error) {
	fits := func(n *big.Int) bool { return precisionOf(n) <= t.precision }
	// In Avro's JSON, a digit is a byte like any other. But hardly any bytes look like a number with a point.
	if text := v.text(); v.kind() == str && w.dialect == AnyDialect && !(isNumber(text) && bytes.ContainsRune(text, '.')) {
		b, ok := asLatin1(text)
		switch {
		case !ok, len(b) == 0, len(b) > maxDecimal, t.kind == avroFixed && len(b) != t.size, !fits(fromTwosComplement(b)):
		case isNumber(text):
			return nil, ambiguity(klammOrAvro, "%s can be a number in quotes, or the bytes of a decimal as in Avro's JSON",
				described(v))
		default:
			return nil,
				ambiguity([]Dialect{AvroJSON}, "%s is not a number, unless it is the bytes of one as in Avro's JSON",
					described(v))
		}
	}
	unscaled, ok := scaled(unquotedNumber(v), t.scale)
	if !ok || !fits(unscaled) && w.dialect != Klamm || t.size > maxDecimal {
		return nil, want(fmt.Sprintf("a number with at most %d digits before the point and %d after it",
			t.precision-t.scale, t.scale), v)
	}
	return twosComplement(unscaled, t.size), nil
}

// isUUID reports whether a text is a UUID with its dashes.
func isUUID(text []byte) bool {
	for i, c := range text {
		isHex := isDigit(c) || 'a' <= c|0x20 && c|0x20 <= 'f'
		if isDash := i == 8 || i == 13 || i == 18 || i == 23; isDash && c != '-' || !isDash && !isHex {
			return false
		}
	}
	return len(text) == 36
}

func appendUUID(text, b []byte) []byte {
	return fmt.Appendf(text, "%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}

func uuidOf(v value) ([]byte, error) {
	b, err := hex.AppendDecode(nil, bytes.ReplaceAll(v.text(), []byte{'-'}, nil))
	if err != nil || len(b) != 16 || v.kind() != str {
		return nil, want("a UUID", v)
	}
	return b, nil
}

func durationOf(v value) (b []byte, _ error) {
	for _, name := range []string{"months", "days", "milliseconds"} {
		part := v.member(name)
		if part == nil || v.len() != 3 {
			return nil, want("an object with months, days and milliseconds", v)
		}
		n, err := unsignedOf(part, 32)
		if err != nil {
			return nil, atField(name, err)
		}
		b = binary.LittleEndian.AppendUint32(b, uint32(n))
	}
	return b, nil
}
