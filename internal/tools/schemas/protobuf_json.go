package schemas

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"unsafe"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// protobufReader converts Protobuf's wire format to JSON. The library's messages would drop what their schema lacks,
// and take many times the memory of a record.
type protobufReader struct {
	*jsonWriter
	codec *protobufCodec
	stack []wireField // of the messages that are being converted
	depth int
}

// wireField is one occurrence of a field in a record.
type wireField struct {
	field  *field // nil if the schema lacks it
	number protowire.Number
	wire   protowire.Type
	bits   uint64 // of a number
	bytes  []byte // of anything else
}

func (f wireField) order() int64 {
	if f.field == nil {
		return math.MaxInt64
	}
	return f.field.order
}

// consume reads the value of f from data, and returns the rest.
func (r *protobufReader) consume(f *wireField, data []byte) []byte {
	n := -1
	switch f.wire {
	case protowire.VarintType:
		f.bits, n = protowire.ConsumeVarint(data)
	case protowire.Fixed32Type:
		var bits uint32
		bits, n = protowire.ConsumeFixed32(data)
		f.bits = uint64(bits)
	case protowire.Fixed64Type:
		f.bits, n = protowire.ConsumeFixed64(data)
	case protowire.BytesType:
		f.bytes, n = protowire.ConsumeBytes(data)
	case protowire.StartGroupType:
		f.bytes, n = protowire.ConsumeGroup(f.number, data)
		r.spent += len(f.bytes) / 16 // groups in groups are read again and again
	}
	if n < 0 {
		r.fail(errInvalidWire)
		return nil
	}
	return data[n:]
}

var errInvalidWire = errors.New("it is not in Protobuf's wire format")

// extensionCost is the work of a search for an extension, in the bytes of a budget.
const extensionCost = 64

// split returns the fields of a message in the order of the record. They are valid until release gets them.
func (r *protobufReader) split(m *layout, data []byte) []wireField {
	start := len(r.stack)
	for len(data) > 0 && r.ok() {
		number, wire, n := protowire.ConsumeTag(data)
		if n < 0 || number > protowire.MaxValidNumber {
			r.fail(errInvalidWire)
			break
		}
		f := wireField{field: m.numbered(number), number: number, wire: wire}
		if f.field == nil && m.hasExtensions {
			f.field = r.codec.extension(r.codec.Types.FindExtensionByNumber(protoreflect.FullName(m.name), number))
			r.spent += extensionCost
		}
		if f.field != nil && wire != f.field.wire && !(f.field.isList && wire == protowire.BytesType &&
			f.field.wire != protowire.StartGroupType) {
			f.field = nil // as for parsers, which also accept any list of numbers both packed and not
		}
		if data = r.consume(&f, data[n:]); len(r.stack) == cap(r.stack) {
			more := max(len(r.stack), 16)
			if r.spent += 2 * more * int(unsafe.Sizeof(f)); !r.ok() {
				break
			}
			r.stack = slices.Grow(r.stack, more)
		}
		r.stack = append(r.stack, f)
	}
	return r.stack[start:]
}

func (r *protobufReader) release(fields []wireField) { r.stack = r.stack[:len(r.stack)-len(fields)] }

// withoutReplaced removes the fields of a oneof that another of its fields follows.
func withoutReplaced(fields []wireField) []wireField {
	inOneofs := 0
	for i := range fields {
		if f := fields[i].field; f != nil && f.oneof >= 0 {
			inOneofs++
		}
	}
	if inOneofs < 2 {
		return fields
	}
	last := map[int]*field{} // nil for a oneof of which nothing earlier counts
	for i, w := range slices.Backward(fields) {
		if f := w.field; f != nil && f.oneof >= 0 {
			if later, ok := last[f.oneof]; ok && later != f {
				fields[i].number, last[f.oneof] = 0, nil
			} else {
				last[f.oneof] = f
			}
		}
	}
	return slices.DeleteFunc(fields, func(f wireField) bool { return f.number == 0 })
}

// message converts a message, and names its type if withType is set.
func (r *protobufReader) message(m *layout, data []byte, withType bool) {
	if r.depth++; r.depth > maxNesting {
		r.fail(errTooDeep)
	}
	all := r.split(m, data)
	fields := withoutReplaced(all)
	byOrder := func(a, b wireField) int { return cmp.Compare(a.order(), b.order()) }
	if !slices.IsSortedFunc(fields, byOrder) {
		slices.SortStableFunc(fields, byOrder)
	}
	switch start := len(r.out); {
	case !r.ok():
	case m.fold == nil:
		r.object(m, fields, withType)
	case r.folded(m, fields):
		if withType {
			r.wrap(start, m.quoted)
		}
	case m.fold.takesObjects: // so an object with its fields would stand for another value
		r.begin(m.quoted)
		r.unknown(fields)
		r.write("}")
	default:
		r.object(m, fields, withType)
	}
	r.release(all)
	r.depth--
}

// cutRun returns the fields at the beginning of a list that are f, and the rest.
func cutRun(fields []wireField, f *field) (run, rest []wireField) {
	n := 0
	for n < len(fields) && fields[n].field == f {
		n++
	}
	return fields[:n], fields[n:]
}

// object writes the fields that are set, and those whose absence means a value.
func (r *protobufReader) object(m *layout, fields []wireField, withType bool) {
	if withType {
		r.begin(m.quoted)
	} else {
		r.begin("")
	}
	var run []wireField
	var unset []*field
	for _, f := range m.fields {
		switch run, fields = cutRun(fields, f); {
		case !r.ok():
			return
		case len(run) > 0:
			r.member(f.quoted)
			r.field(f, run)
		case len(m.required) > 0 && f.Cardinality() == protoreflect.Required:
			r.fail(fmt.Errorf("the required field %s is missing", f.name))
		case f.absent == "":
			r.spent++ // so that the budget holds for the work, too
		default:
			r.member(f.quoted)
			if r.write(f.absent); f.hasPresence {
				unset = append(unset, f)
			}
		}
	}
	for len(fields) > 0 && fields[0].field != nil && r.ok() {
		run, fields = cutRun(fields, fields[0].field)
		r.member(run[0].field.quoted)
		r.field(run[0].field, run)
	}
	if len(unset) > 0 {
		r.member(`"` + unsetMember + `"`)
		r.write("[")
		for _, f := range unset {
			r.item()
			r.write(f.quoted)
		}
		r.write("]")
	}
	if len(fields) > 0 {
		r.unknown(fields)
	}
	r.write("}")
}

// wireNames are the names of the wire types in the JSON of unknown fields.
var wireNames = [...]string{protowire.VarintType: "varint", protowire.Fixed64Type: "fixed64", protowire.BytesType: "bytes",
	protowire.StartGroupType: "group", protowire.Fixed32Type: "fixed32"}

// unknown writes fields by their numbers, as in "@unknown":[{"number":7,"varint":5}].
func (r *protobufReader) unknown(fields []wireField) {
	r.member(`"` + UnknownMember + `"`)
	r.write("[")
	for i := 0; i < len(fields) && r.ok(); i++ {
		f := fields[i]
		r.item()
		r.out = fmt.Appendf(r.out, `{"number":%d,"%s":`, f.number, wireNames[f.wire])
		if f.wire == protowire.BytesType || f.wire == protowire.StartGroupType {
			r.binary(f.bytes)
		} else {
			r.unsigned(f.bits)
		}
		r.write("}")
	}
	r.write("]")
}

// field writes the value that some occurrences of a field make.
func (r *protobufReader) field(f *field, run []wireField) {
	switch {
	case f.isMap:
		r.entries(f, run)
	case f.isList:
		r.write("[")
		for i := 0; i < len(run) && r.ok(); i++ {
			r.elements(f, run[i])
		}
		r.write("]")
	default:
		r.value(f, r.merged(f, run))
	}
}

// merged returns the value of a single field: the last one, or all parts of a message. It is zero if there is none.
func (r *protobufReader) merged(f *field, run []wireField) (whole wireField) {
	if len(run) > 1 && f.message != nil {
		for _, part := range run {
			if r.spent += 2 * len(part.bytes); r.ok() {
				whole.bytes = append(whole.bytes, part.bytes...)
			}
		}
	} else if len(run) > 0 {
		whole = run[len(run)-1]
	}
	return whole
}

func (r *protobufReader) elements(f *field, w wireField) {
	if w.wire == f.wire {
		r.item()
		r.value(f, w)
		return
	}
	for packed := w.bytes; len(packed) > 0 && r.ok(); {
		element := wireField{wire: f.wire}
		packed = r.consume(&element, packed)
		r.item()
		r.value(f, element)
	}
}

// entries writes a map in the order of the record. The last entry with a key counts.
func (r *protobufReader) entries(f *field, run []wireField) {
	entry := r.codec.layoutIn(f)
	keyField, valueField := entry.numbered(1), entry.numbered(2)
	type key struct {
		bits  uint64
		bytes string
	}
	var last map[key]int
	if len(run) > 1 {
		const entryCost = 64
		r.spent += entryCost * len(run)
		last = map[key]int{}
		for i := 0; i < len(run) && r.ok(); i++ {
			k := r.part(entry, keyField, run[i].bytes)
			last[key{k.bits, string(k.bytes)}] = i
		}
	}
	r.write("{")
	for i := 0; i < len(run) && r.ok(); i++ {
		k := r.part(entry, keyField, run[i].bytes)
		switch {
		case len(last) < len(run) && last[key{k.bits, string(k.bytes)}] != i:
			continue
		case keyField.kind == protoreflect.StringKind:
			r.key(k.bytes)
		default:
			r.item()
			r.write(`"`)
			r.value(keyField, k)
			r.write(`":`)
		}
		r.value(valueField, r.part(entry, valueField, run[i].bytes))
	}
	r.write("}")
}

// part returns a single field of a message.
func (r *protobufReader) part(m *layout, f *field, data []byte) wireField {
	fields := r.split(m, data)
	defer r.release(fields)
	return r.merged(f, slices.DeleteFunc(fields, func(w wireField) bool { return w.field != f }))
}

// value writes a single value of a field.
func (r *protobufReader) value(f *field, w wireField) {
	switch f.kind {
	case protoreflect.MessageKind, protoreflect.GroupKind:
		r.message(r.codec.layoutIn(f), w.bytes, false)
	case protoreflect.StringKind:
		if !r.string(w.bytes) {
			if r.base64(w.bytes); f.isUTF8 {
				r.fail(fmt.Errorf("the field %s is not UTF-8", f.name))
			}
		}
	case protoreflect.BytesKind:
		if f.isBase64 {
			r.base64(w.bytes)
		} else if r.binary(w.bytes) && mayBeBase64(w.bytes) {
			r.needsDialect = true
		}
	case protoreflect.EnumKind:
		if symbol, ok := f.symbols[int32(w.bits)]; ok {
			r.write(symbol)
		} else {
			r.integer(int64(int32(w.bits)))
			r.needsDialect = r.needsDialect || f.Enum().IsClosed()
		}
	case protoreflect.BoolKind:
		r.boolean(w.bits != 0)
	case protoreflect.FloatKind:
		r.float(float64(math.Float32frombits(uint32(w.bits))), 32)
	case protoreflect.DoubleKind:
		r.float(math.Float64frombits(w.bits), 64)
	case protoreflect.Int32Kind, protoreflect.Sfixed32Kind:
		r.integer(int64(int32(w.bits)))
	case protoreflect.Sint32Kind:
		r.integer(protowire.DecodeZigZag(w.bits & math.MaxUint32))
	case protoreflect.Sint64Kind:
		r.integer(protowire.DecodeZigZag(w.bits))
	case protoreflect.Uint32Kind, protoreflect.Fixed32Kind:
		r.unsigned(uint64(uint32(w.bits)))
	case protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		r.unsigned(w.bits)
	default:
		r.integer(int64(w.bits))
	}
}

// defaultOf returns the JSON of the default of a field that is no message.
func defaultOf(f *field) string {
	w := &jsonWriter{budget: budget{most: math.MaxInt}}
	switch v := f.Default().Interface().(type) {
	case protoreflect.EnumNumber:
		return cmp.Or(f.symbols[int32(v)], fmt.Sprint(v))
	case string:
		w.text([]byte(v))
	case []byte:
		w.binary(v)
	case float32:
		w.float(float64(v), 32)
	case float64:
		w.float(v, 64)
	default:
		return fmt.Sprint(v)
	}
	return string(w.out)
}
