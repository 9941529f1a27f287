package schemas

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// protobufWriter converts a document to Protobuf's wire format. It is the inverse of protobufReader, and writes fields
// in the order of their numbers, as generated code does. Like the parsers of Protobuf's JSON, it also takes names in
// camel case, and numbers in strings.
type protobufWriter struct {
	encoding
	codec *protobufCodec
	out   []byte
	depth int
	tries int // of readings that may be discarded
}

// fieldValue is a member of an object with its field.
type fieldValue struct {
	*field
	value value
}

func (w *protobufWriter) message(m *layout, v value) error {
	w.depth++
	defer func() { w.depth-- }()
	if w.depth > maxNesting {
		return errTooDeep
	}
	if m.fold == nil {
		return w.object(m, v)
	}
	isTagged := isNameOf(v.stringMember(typeMember), m.name) && v.len() == 2
	if inner := v.member(ValueMember); isTagged && inner != nil && w.depth == 1 {
		v = inner
	} else if isTagged && v.member(UnknownMember) != nil {
		return w.unknown(v.member(UnknownMember))
	}
	if v.kind() == object && !m.fold.takesObjects {
		return w.object(m, v)
	}
	return m.fold.write(w, m, v)
}

func (w *protobufWriter) object(m *layout, v value) error {
	if v.kind() != object {
		return want("an object", v)
	}
	var few [16]fieldValue
	members, unknown, err := w.sortMembers(m, v, few[:0])
	if err != nil {
		return err
	}
	for _, member := range members {
		if err := w.field(member.field, member.value); err != nil {
			return atField(string(member.value.name()), err)
		}
	}
	if unknown != nil {
		return w.unknown(unknown)
	}
	return nil
}

// sortMembers appends the members of an object that set a field, in the order of the fields' numbers. It also returns
// the member with the unknown fields, or nil.
func (w *protobufWriter) sortMembers(m *layout, v value, members []fieldValue) (_ []fieldValue, unknown value, _ error) {
	var unset value
	for member := range v.children {
		name := member.name()
		f := m.byName[string(name)]
		if f == nil && m.hasExtensions && bytes.HasPrefix(name, []byte{'['}) {
			f = w.codec.extension(w.codec.Types.FindExtensionByName(protoreflect.FullName(bytes.Trim(name, "[]"))))
		}
		switch {
		case f != nil && (f.order < 1<<32 || string(f.ContainingMessage().FullName()) == m.name):
			members = append(members, fieldValue{f, member})
		case string(name) == UnknownMember:
			unknown = member
		case string(name) == unsetMember:
			unset = member
		case string(name) != typeMember:
			return nil, nil, atField(string(name), &noField{shortName(m.name), string(name), m.fieldNames()})
		default:
			if err := checkType(member, m.name); err != nil {
				return nil, nil, err
			}
		}
	}
	slices.SortStableFunc(members, func(a, b fieldValue) int { return cmp.Compare(a.number, b.number) })
	for i := 1; i < len(members); i++ {
		if members[i].field == members[i-1].field {
			return nil, nil, atField(string(members[i].value.name()), errTwice)
		}
	}
	members = slices.DeleteFunc(members, func(f fieldValue) bool {
		return f.value.kind() == null && !takesNull(f.field) || unset != nil && showsDefault(f, unset)
	})
	return members, unknown, checkPresence(m, members)
}

func (m *layout) fieldNames() (names []string) {
	for _, f := range m.fields {
		names = append(names, f.name)
	}
	return names
}

// showsDefault reports whether a field is in the list of those that are not set, and nobody has changed its value.
func showsDefault(f fieldValue, unset value) bool {
	for name := range unset.children {
		if string(name.text()) == f.name && f.absent != "" {
			absent, _ := new(documentReader).parse([]byte(f.absent))
			return slices.EqualFunc(absent, f.value, func(a, b node) bool {
				return a.kind == b.kind && bytes.Equal(a.text, b.text)
			})
		}
	}
	return false
}

// checkPresence returns an error if a required field is missing, or a oneof has several.
func checkPresence(m *layout, members []fieldValue) error {
	for _, f := range m.required {
		if _, ok := slices.BinarySearchFunc(members, f.number, func(f fieldValue, n protowire.Number) int {
			return cmp.Compare(f.number, n)
		}); !ok {
			return atField(f.name, errors.New("it is required"))
		}
	}
	set := map[int]*field{}
	for _, f := range members {
		if f.oneof < 0 {
			continue
		}
		if other := set[f.oneof]; other != nil {
			return atField(string(f.value.name()), fmt.Errorf("%s is set, too, and the oneof %s takes one field",
				other.name, f.ContainingOneof().Name()))
		}
		set[f.oneof] = f.field
	}
	return nil
}

const (
	nullValue = "google.protobuf.NullValue"
	anyValue  = "google.protobuf.Value"
)

// takesNull reports whether null is a value of a field. For others it means that the field is not set.
func takesNull(f *field) bool {
	return !f.isList && (f.symbols[0] == "null" || f.message != nil && f.message.FullName() == anyValue)
}

// unknown is the inverse of protobufReader.unknown.
func (w *protobufWriter) unknown(list value) error {
	wrong := atField(UnknownMember, errors.New(`want an array like [{"number": 7, "varint": 5}]`))
	if list.kind() != array {
		return wrong
	}
	for f := range list.children {
		if f.member("number") == nil || f.len() != 2 {
			return wrong
		}
		v := f.without("number")[1:]
		n, err := unsignedOf(f.member("number"), 29)
		wire := slices.Index(wireNames[:], string(v.name()))
		if err != nil || n == 0 || wire < 0 || len(v.name()) == 0 {
			return wrong
		}
		if err := w.wireField(protowire.Number(n), protowire.Type(wire), v); err != nil {
			return atField(UnknownMember, err)
		}
	}
	return nil
}

func (w *protobufWriter) wireField(number protowire.Number, wire protowire.Type, v value) error {
	w.out = protowire.AppendTag(w.out, number, wire)
	switch wire {
	case protowire.BytesType:
		b, err := bytesOf(v, textOrBase64)
		w.out = protowire.AppendBytes(w.out, b)
		return err
	case protowire.StartGroupType:
		b, err := bytesOf(v, textOrBase64)
		start := len(w.out)
		w.out = protowire.AppendGroup(w.out, number, b)
		if group := w.out[start:]; protowire.ConsumeFieldValue(number, wire, group) != len(group) {
			return errInvalidWire
		}
		return err
	case protowire.Fixed32Type:
		bits, err := unsignedOf(v, 32)
		w.number(wire, bits)
		return err
	}
	bits, err := unsignedOf(v, 64)
	w.number(wire, bits)
	return err
}

func (w *protobufWriter) number(wire protowire.Type, bits uint64) {
	switch wire {
	case protowire.Fixed32Type:
		w.out = protowire.AppendFixed32(w.out, uint32(bits))
	case protowire.Fixed64Type:
		w.out = protowire.AppendFixed64(w.out, bits)
	default:
		w.out = protowire.AppendVarint(w.out, bits)
	}
}

// open begins a field whose length is not known yet. close needs its result.
func (w *protobufWriter) open(number protowire.Number) (start int) {
	w.out = append(protowire.AppendTag(w.out, number, protowire.BytesType), 0)
	return len(w.out)
}

func (w *protobufWriter) close(start int) {
	var length [10]byte
	w.out = slices.Replace(w.out, start-1, start, protowire.AppendVarint(length[:0], uint64(len(w.out)-start))...)
}

// field writes all of a field, and nothing if that means the same.
func (w *protobufWriter) field(f *field, v value) error {
	switch {
	case f.isList:
		return w.list(f, v)
	case f.isMap:
		return w.entries(f, v)
	}
	start := len(w.out)
	err := w.tagged(f, v)
	isSet := func(b byte) bool { return b != 0 }
	if err == nil && !f.hasPresence && !slices.ContainsFunc(w.out[start+protowire.SizeTag(f.number):], isSet) {
		w.out = w.out[:start] // zero, false or empty
	}
	return err
}

func (w *protobufWriter) list(f *field, v value) error {
	if v.kind() != array {
		return want("an array", v)
	}
	write, i := w.tagged, 0
	if f.isPacked && v.len() > 0 {
		write = w.scalar
		defer w.close(w.open(f.number))
	}
	for item := range v.children {
		if err := write(f, item); err != nil {
			return atIndex(i, err)
		}
		i++
	}
	return nil
}

func (w *protobufWriter) entries(f *field, v value) error {
	if v.kind() != object {
		return want("an object", v)
	}
	entries, err := v.entries(w.isKey)
	layout := w.codec.layoutIn(f)
	keyField, valueField := layout.numbered(1), layout.numbered(2)
	for _, entry := range entries {
		key := scalarOf(str, entry.name())
		if name := string(entry.name()); keyField.kind == protoreflect.BoolKind && (name == "true" || name == "false") {
			key[0].kind = boolean
		}
		start := w.open(f.number)
		if err := cmp.Or(w.tagged(keyField, key), w.tagged(valueField, entry)); err != nil {
			return atField(string(entry.name()), err)
		}
		w.close(start)
	}
	return err
}

// tagged writes a single value of a field with its tag.
func (w *protobufWriter) tagged(f *field, v value) error {
	if f.kind == protoreflect.MessageKind {
		defer w.close(w.open(f.number))
		return w.message(w.codec.layoutIn(f), v)
	}
	if w.out = protowire.AppendTag(w.out, f.number, f.wire); f.kind != protoreflect.GroupKind {
		return w.scalar(f, v)
	}
	err := w.message(w.codec.layoutIn(f), v)
	w.out = protowire.AppendTag(w.out, f.number, protowire.EndGroupType)
	return err
}

func (w *protobufWriter) scalar(f *field, v value) error {
	switch f.kind {
	case protoreflect.StringKind:
		b, err := bytesOf(v, "a string")
		if w.out = protowire.AppendBytes(w.out, b); v.kind() == object && f.isUTF8 && !utf8.Valid(b) {
			return errors.New("it is not UTF-8")
		}
		return err
	case protoreflect.BytesKind:
		b, err := w.bytes(f, v)
		w.out = protowire.AppendBytes(w.out, b)
		return err
	}
	bits, err := w.bitsOf(f, v)
	w.number(f.wire, bits)
	return err
}

func (w *protobufWriter) bytes(f *field, v value) ([]byte, error) {
	switch {
	case v.kind() != str:
	case w.dialect == ProtoJSON, f.isBase64:
		b, err := asBase64(v.text())
		if err != nil {
			return nil, want("base64", v)
		}
		return b, nil
	case w.dialect == AnyDialect && mayBeBase64(v.text()):
		return nil, ambiguity(klammOrProtobuf, "%s can be a text, or base64 as in Protobuf's JSON", described(v))
	}
	return bytesOf(v, textOrBase64)
}

// bitsOf returns the value of a field as the wire format has it.
func (w *protobufWriter) bitsOf(f *field, v value) (uint64, error) {
	switch f.kind {
	case protoreflect.BoolKind:
		b, err := booleanOf(v)
		return uint64(b), err
	case protoreflect.EnumKind:
		n, err := w.enum(f, v)
		return uint64(n), err
	}
	switch v = unquotedNumber(v); f.kind {
	case protoreflect.FloatKind:
		return floatOf(v, 32)
	case protoreflect.DoubleKind:
		return floatOf(v, 64)
	case protoreflect.Uint32Kind, protoreflect.Fixed32Kind:
		return unsignedOf(v, 32)
	case protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		return unsignedOf(v, 64)
	}
	bits := 64
	if f.kind == protoreflect.Int32Kind || f.kind == protoreflect.Sint32Kind || f.kind == protoreflect.Sfixed32Kind {
		bits = 32
	}
	n, err := integerOf(v, bits)
	if f.kind == protoreflect.Sint32Kind || f.kind == protoreflect.Sint64Kind {
		return protowire.EncodeZigZag(n), err
	}
	return uint64(n), err
}

func (w *protobufWriter) enum(f *field, v value) (int64, error) {
	values := f.Enum().Values()
	switch {
	case v.kind() == null && f.symbols[0] == "null":
		return 0, nil
	case v.kind() == str:
		if symbol := values.ByName(protoreflect.Name(v.text())); symbol != nil {
			return int64(symbol.Number()), nil
		}
	}
	n, err := integerOf(v, 32)
	if err != nil || f.symbols[int32(n)] == "" && f.Enum().IsClosed() && w.dialect != Klamm {
		return 0, want("one of "+strings.Join(namesOf(values), ", "), v)
	}
	return n, nil
}
