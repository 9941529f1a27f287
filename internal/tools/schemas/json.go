package schemas

import (
	"bytes"
	"encoding/base64"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"math"
	"math/big"
	"slices"
	"strconv"
	"unicode"
	"unicode/utf8"
)

var (
	errTooDeep = errors.New("it is nested too deeply")
	errCutOff  = errors.New("it ends within a value")
)

// budget limits the memory for decoding one record. Names, nulls and defaults take no bytes in a record, so its size
// does not tell the size of its JSON.
type budget struct {
	most    int
	reserve func(bytes int) error // is asked before more memory is used; may be nil
}

// jsonWriter writes the values of Avro and Protobuf in one form. The JSON encodings of the two formats are meant for
// their own parsers: they have bytes for decimals, strings for integers and nothing for false. People and filters need
// the values.
type jsonWriter struct {
	budget
	out      []byte
	spent    int   // of the budget, beside out: on other memory, and on work that writes nothing
	reserved int   // for out and spent
	err      error // the first one
	refusal  error // of reserve

	// needsDialect is set when a value has been written that AnyDialect would refuse or read in another way.
	needsDialect bool
	// hasFields is set if the whole JSON is an object with the fields of a record or a message.
	hasFields bool
}

func (w *jsonWriter) fail(err error) {
	if w.err == nil {
		w.err = err
	}
}

// ok reports whether to go on. Every loop and recursion must ask.
func (w *jsonWriter) ok() bool { return w.room(0) }

// room reports whether n more bytes may be written.
func (w *jsonWriter) room(n int) bool {
	if needed := len(w.out) + w.spent + n; needed > w.reserved && w.err == nil {
		w.grow(needed)
	}
	return w.err == nil
}

func (w *jsonWriter) grow(needed int) {
	if needed > w.most {
		w.fail(fmt.Errorf("its JSON needs more than %d MiB", w.most>>20))
		return
	}
	size := min(max(needed, 2*w.reserved), w.most)
	if w.reserve != nil {
		w.refusal = w.reserve(size - w.reserved)
		w.fail(w.refusal)
	}
	if w.err == nil {
		// A little more, because short values are written before the next check.
		w.out, w.reserved = append(make([]byte, 0, size-w.spent+size/64), w.out...), size
	}
}

func (w *jsonWriter) write(text string) { w.out = append(w.out, text...) }
func (w *jsonWriter) integer(n int64)   { w.out = strconv.AppendInt(w.out, n, 10) }
func (w *jsonWriter) unsigned(n uint64) { w.out = strconv.AppendUint(w.out, n, 10) }
func (w *jsonWriter) boolean(b bool)    { w.out = strconv.AppendBool(w.out, b) }

// quoted returns the JSON of a name in a schema.
func quoted(name string) string {
	text, _ := jsontext.AppendQuote(nil, name) // it replaces what is not UTF-8
	return string(text)
}

// item begins an element of an array.
func (w *jsonWriter) item() {
	if last := w.out[len(w.out)-1]; last != '[' && last != '{' {
		w.out = append(w.out, ',')
	}
}

// member begins a member of an object, whose name is quoted already.
func (w *jsonWriter) member(name string) {
	w.item()
	w.out = append(append(w.out, name...), ':')
}

// begin begins the object of a record or a message. typeName is quoted, or "" to leave it out.
func (w *jsonWriter) begin(typeName string) {
	w.hasFields = w.hasFields || len(w.out) == 0
	if w.write("{"); typeName != "" {
		w.member(`"` + typeMember + `"`)
		w.write(typeName)
	}
}

// wrap puts the value from start on into an object that names its type.
func (w *jsonWriter) wrap(start int, typeName string) {
	w.spent += (len(w.out) - start) / 16
	w.out = append(slices.Insert(w.out, start, []byte(`{"`+typeMember+`":`+typeName+`,"`+ValueMember+`":`)...), '}')
}

// key begins an entry of a map.
func (w *jsonWriter) key(name []byte) {
	w.item()
	if !w.string(name) {
		w.fail(errors.New("the key of a map is not UTF-8"))
	}
	w.write(":")
}

// string writes a string, unless it is not UTF-8.
func (w *jsonWriter) string(b []byte) (isUTF8 bool) {
	if len(b) > 1<<10 {
		size := len(b)
		for _, c := range b {
			if c < ' ' || c == '"' || c == '\\' {
				size += len(`u0000`)
			}
		}
		if !w.room(size) {
			return true
		}
	}
	out, err := jsontext.AppendQuote(w.out, b)
	if err == nil {
		w.out = out
	}
	return err == nil
}

// text writes a string. It keeps the bytes of one that is not UTF-8.
func (w *jsonWriter) text(b []byte) {
	if !w.string(b) {
		w.base64(b)
	}
}

// binary writes bytes as a string if they are text, and reports that. Others become an object, so that no text looks
// like them.
func (w *jsonWriter) binary(b []byte) (isText bool) {
	isControl := func(r rune) bool { return unicode.IsControl(r) && !unicode.IsSpace(r) }
	if isText = utf8.Valid(b) && !bytes.ContainsFunc(b, isControl); isText {
		w.string(b)
	} else {
		w.base64(b)
	}
	return isText
}

func (w *jsonWriter) base64(b []byte) {
	if w.room(base64.StdEncoding.EncodedLen(len(b))) {
		w.out = append(base64.StdEncoding.AppendEncode(append(w.out, `{"base64":"`...), b), `"}`...)
	}
}

func (w *jsonWriter) float(f float64, bits int) {
	switch {
	case math.IsNaN(f):
		w.write(`"NaN"`)
	case math.IsInf(f, 1):
		w.write(`"Infinity"`)
	case math.IsInf(f, -1):
		w.write(`"-Infinity"`)
	default:
		w.out = jsontext.AppendFloat(w.out, f, bits)
	}
}

// maxDecimal limits the bytes of a decimal, whose conversion takes more than linear time, and the zeros before it.
const maxDecimal = 1000

// unscaled reads the bytes of a decimal, which are in two's complement with the highest one first.
func (w *jsonWriter) unscaled(b []byte) *big.Int {
	if len(b) > maxDecimal {
		w.fail(fmt.Errorf("a decimal has more than %d bytes", maxDecimal))
		b = nil
	}
	return fromTwosComplement(b)
}

// decimal writes all digits of a number.
func (w *jsonWriter) decimal(unscaled *big.Int, scale int) {
	if unscaled.Sign() < 0 {
		w.write("-")
	}
	if scale < 0 || scale > maxDecimal {
		w.out = fmt.Appendf(appendDigits(w.out, unscaled), "e%d", -scale)
		return
	}
	for range scale + 1 - precisionOf(unscaled) {
		w.write("0")
	}
	if w.out = appendDigits(w.out, unscaled); scale > 0 {
		w.out = slices.Insert(w.out, len(w.out)-scale, '.')
	}
}
