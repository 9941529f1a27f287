package schemas

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/big"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"

	parser "klamm/internal/schema"
)

// protobufFiller converts a document to a message. It is the inverse of protobufWriter. Like protojson, it also takes
// names in camel case, and numbers in strings.
type protobufFiller struct {
	types protoregistry.MessageTypeResolver // for google.protobuf.Any
	depth int
}

// encode returns the same bytes for equal documents, which keys of records need.
func (p *protobufFiller) encode(d protoreflect.MessageDescriptor, v any) ([]byte, error) {
	m := dynamicpb.NewMessage(d)
	if err := p.message(m, v); err != nil {
		return nil, err
	}
	return proto.MarshalOptions{Deterministic: true}.Marshal(m)
}

func (p *protobufFiller) message(m protoreflect.Message, v any) error {
	p.depth++
	defer func() { p.depth-- }()
	if p.depth > maxNesting {
		return errTooDeep
	}
	if done, err := p.wellKnown(m, v); done {
		return err
	}
	object, ok := v.(map[string]any)
	if !ok {
		return want("an object", v)
	}
	d, seen := m.Descriptor(), map[protoreflect.FieldNumber]bool{}
	fields := d.Fields()
	for _, name := range slices.Sorted(maps.Keys(object)) {
		f := cmp.Or(fields.ByTextName(name), fields.ByJSONName(name))
		switch {
		case f == nil:
			return atField(name, &noField{string(d.Name()), name, namesOf(fields)})
		case seen[f.Number()]:
			return atField(name, errors.New("it occurs twice, in two spellings"))
		}
		seen[f.Number()] = true
		if object[name] == nil && !takesNull(f) {
			continue
		}
		if oneof := f.ContainingOneof(); oneof != nil && m.WhichOneof(oneof) != nil {
			return atField(name, fmt.Errorf("%s is set, too, and the oneof %s takes one field",
				m.WhichOneof(oneof).Name(), oneof.Name()))
		}
		if err := p.field(m, f, object[name]); err != nil {
			return atField(name, err)
		}
	}
	for i, required := 0, d.RequiredNumbers(); i < required.Len(); i++ {
		if f := fields.ByNumber(required.Get(i)); !m.Has(f) {
			return atField(f.TextName(), errors.New("it is required"))
		}
	}
	return nil
}

// namesOf returns the names of fields, or of the values of an enum.
func namesOf[D protoreflect.Descriptor](list interface {
	Len() int
	Get(int) D
}) []string {
	names := make([]string, list.Len())
	for i := range names {
		names[i] = string(list.Get(i).Name())
	}
	return names
}

const (
	nullValue = "google.protobuf.NullValue"
	anyValue  = "google.protobuf.Value"
)

// takesNull reports whether null is a value of a field. For others it means that the field is not set.
func takesNull(f protoreflect.FieldDescriptor) bool {
	return !f.IsList() && (f.Enum() != nil && f.Enum().FullName() == nullValue ||
		f.Message() != nil && f.Message().FullName() == anyValue)
}

func (p *protobufFiller) field(m protoreflect.Message, f protoreflect.FieldDescriptor, v any) error {
	switch {
	case f.IsList():
		items, ok := v.([]any)
		if !ok {
			return want("an array", v)
		}
		list := m.Mutable(f).List()
		for i, item := range items {
			value, err := p.value(f, item)
			if err != nil {
				return atIndex(i, err)
			}
			list.Append(value)
		}
	case f.IsMap():
		object, ok := v.(map[string]any)
		if !ok {
			return want("an object", v)
		}
		entries := m.Mutable(f).Map()
		for _, name := range slices.Sorted(maps.Keys(object)) {
			var spelt any = name
			if f.MapKey().Kind() == protoreflect.BoolKind && (name == "true" || name == "false") {
				spelt = name == "true"
			}
			key, keyErr := p.value(f.MapKey(), spelt)
			value, valueErr := p.value(f.MapValue(), object[name])
			if err := cmp.Or(keyErr, valueErr); err != nil {
				return atField(name, err)
			}
			entries.Set(key.MapKey(), value)
		}
	default:
		value, err := p.value(f, v)
		if err != nil {
			return err
		}
		m.Set(f, value)
	}
	return nil
}

// value converts a single value of a field.
func (p *protobufFiller) value(f protoreflect.FieldDescriptor, v any) (protoreflect.Value, error) {
	number := v
	if text, ok := v.(string); ok && jsonNumber().MatchString(text) {
		number = json.Number(text)
	}
	switch f.Kind() {
	case protoreflect.MessageKind, protoreflect.GroupKind:
		m := dynamicpb.NewMessage(f.Message())
		return protoreflect.ValueOfMessage(m), p.message(m, v)
	case protoreflect.EnumKind:
		n, err := enumOf(f.Enum(), v)
		return protoreflect.ValueOfEnum(n), err
	case protoreflect.BoolKind:
		if b, ok := v.(bool); ok {
			return protoreflect.ValueOfBool(b), nil
		}
		return protoreflect.Value{}, want("true or false", v)
	case protoreflect.StringKind:
		b, err := bytesOf(v, "a string")
		return protoreflect.ValueOfString(string(b)), err
	case protoreflect.BytesKind:
		b, err := bytesOf(v, textOrBase64)
		return protoreflect.ValueOfBytes(b), err
	case protoreflect.FloatKind:
		x, err := floatOf(number, 32)
		return protoreflect.ValueOfFloat32(float32(x)), err
	case protoreflect.DoubleKind:
		x, err := floatOf(number, 64)
		return protoreflect.ValueOfFloat64(x), err
	case protoreflect.Int32Kind, protoreflect.Sint32Kind, protoreflect.Sfixed32Kind:
		n, err := integerOf(number, 32)
		return protoreflect.ValueOfInt32(int32(n)), err
	case protoreflect.Uint32Kind, protoreflect.Fixed32Kind:
		n, err := unsignedOf(number, 32)
		return protoreflect.ValueOfUint32(uint32(n)), err
	case protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		n, err := unsignedOf(number, 64)
		return protoreflect.ValueOfUint64(n), err
	}
	n, err := integerOf(number, 64)
	return protoreflect.ValueOfInt64(n), err
}

func enumOf(enum protoreflect.EnumDescriptor, v any) (protoreflect.EnumNumber, error) {
	if v == nil && enum.FullName() == nullValue {
		return 0, nil
	}
	name, _ := v.(string)
	if symbol := enum.Values().ByName(protoreflect.Name(name)); symbol != nil {
		return symbol.Number(), nil
	}
	n, err := integerOf(v, 32)
	if err != nil || enum.IsClosed() && enum.Values().ByNumber(protoreflect.EnumNumber(n)) == nil {
		return 0, want("one of "+strings.Join(namesOf(enum.Values()), ", "), v)
	}
	return protoreflect.EnumNumber(n), nil
}

// wellKnown fills a message that stands for one value. It returns false for other messages, and if the document has the
// message's fields.
func (p *protobufFiller) wellKnown(m protoreflect.Message, v any) (done bool, err error) {
	fields := m.Descriptor().Fields()
	object, isObject := v.(map[string]any)
	switch name := m.Descriptor().FullName(); name {
	case "google.protobuf.BoolValue", "google.protobuf.StringValue", "google.protobuf.BytesValue",
		"google.protobuf.Int32Value", "google.protobuf.Int64Value", "google.protobuf.UInt32Value",
		"google.protobuf.UInt64Value", "google.protobuf.FloatValue", "google.protobuf.DoubleValue",
		"google.protobuf.Struct", "google.protobuf.ListValue":
		if fields.Len() != 1 {
			return false, nil
		}
		return true, p.field(m, fields.Get(0), v)
	case anyValue:
		return true, p.set(m, kindOfValue(v), v)
	case "google.protobuf.Any":
		return true, p.pack(m, object)
	default:
		if isObject {
			return false, nil
		}
		return p.unfold(m, name, v)
	}
}

// kindOfValue returns the field of google.protobuf.Value for a value.
func kindOfValue(v any) protoreflect.FieldNumber {
	switch v.(type) {
	case nil:
		return 1
	case json.Number:
		return 2
	case string:
		return 3
	case bool:
		return 4
	case map[string]any:
		return 5
	}
	return 6
}

// set sets a field by its number. A schema can define a message with a well-known name and other fields.
func (p *protobufFiller) set(m protoreflect.Message, number protoreflect.FieldNumber, v any) error {
	f := m.Descriptor().Fields().ByNumber(number)
	if f == nil {
		return fmt.Errorf("%s has no field %d", m.Descriptor().FullName(), number)
	}
	return p.field(m, f, v)
}

// setAll sets the fields from 1 on to numbers.
func (p *protobufFiller) setAll(m protoreflect.Message, numbers ...int) (err error) {
	for i, n := range numbers {
		err = cmp.Or(err, p.set(m, protoreflect.FieldNumber(i+1), json.Number(strconv.Itoa(n))))
	}
	return err
}

// unfold fills a message that is written as a string or a number.
func (p *protobufFiller) unfold(m protoreflect.Message, name protoreflect.FullName, v any) (done bool, err error) {
	text, _ := v.(string)
	viaProtojson := func(kind string) error {
		quoted, _ := json.Marshal(text) // it takes every string
		if _, isText := v.(string); !isText || protojson.Unmarshal(quoted, m.Interface()) != nil {
			return want(kind, v)
		}
		return nil
	}
	switch name {
	case "google.protobuf.Timestamp":
		return true, viaProtojson(`a timestamp such as "2026-12-17T14:30:00Z"`)
	case "google.protobuf.Duration":
		return true, viaProtojson(`a duration such as "1.5s"`)
	case "google.protobuf.FieldMask":
		return true, viaProtojson(`paths such as "total,address.zipCode"`)
	case "confluent.type.Decimal":
		unscaled, scale, ok := numberOf(v)
		if !ok {
			return true, want("a number", v)
		}
		precision := len(new(big.Int).Abs(unscaled).String())
		return true, cmp.Or(p.set(m, 1, string(twosComplement(unscaled, 0))), p.set(m, 2, strconv.Itoa(precision)),
			p.set(m, 3, strconv.Itoa(scale)))
	case "google.type.Decimal":
		if number, ok := v.(json.Number); ok {
			return true, p.set(m, 1, string(number))
		}
		return true, want("a number", v)
	case "google.type.Date":
		t, err := time.Parse(time.DateOnly, text)
		if err != nil {
			return true, want(`a date such as "2026-12-17"`, v)
		}
		return true, p.setAll(m, t.Year(), int(t.Month()), t.Day())
	case "google.type.TimeOfDay":
		if text == endOfDay || text == "24:00:00" {
			return true, p.setAll(m, 24)
		}
		t, err := time.Parse(time.TimeOnly, text)
		if err != nil {
			return true, want(`a time such as "14:30:00"`, v)
		}
		return true, p.setAll(m, t.Hour(), t.Minute(), t.Second(), t.Nanosecond())
	}
	return false, nil
}

// pack fills a google.protobuf.Any. Its content must be bytes unless the schema or its references have the type.
func (p *protobufFiller) pack(m protoreflect.Message, object map[string]any) error {
	url, hasType := object["@type"].(string)
	content, hasValue := object["value"]
	if !hasType || !hasValue || len(object) != 2 {
		return errors.New(`want an object with "@type" and "value"`)
	}
	if t, err := p.types.FindMessageByURL(url); err == nil {
		data, err := p.encode(t.Descriptor(), content)
		if err != nil {
			return atField("value", err)
		}
		content = string(data)
	}
	return cmp.Or(p.set(m, 1, url), atField("value", p.set(m, 2, content)))
}

// messagesOf returns the messages of a file and those within them, in the order of the file.
func messagesOf(messages protoreflect.MessageDescriptors, parent []int) (all []placedMessage) {
	for i := range messages.Len() {
		if m := messages.Get(i); parser.IsRecordType(m) {
			position := append(slices.Clip(parent), i)
			all = append(append(all, placedMessage{m, position}), messagesOf(m.Messages(), position)...)
		}
	}
	return all
}

// placedMessage is a message with its position in a schema, by which records name it.
type placedMessage struct {
	protoreflect.MessageDescriptor
	position []int
}

func fullNames(messages []placedMessage) (names []string) {
	for _, m := range messages {
		names = append(names, string(m.FullName()))
	}
	return names
}

// chooseMessage returns the message with a full name, or the only one whose name ends so, or the first one for "".
func chooseMessage(all []placedMessage, name string) (placedMessage, error) {
	if len(all) == 0 {
		return placedMessage{}, errors.New("it has no message")
	}
	var ending []placedMessage
	for _, m := range all {
		if name == "" || string(m.FullName()) == name {
			return m, nil
		}
		if strings.HasSuffix(string(m.FullName()), "."+name) {
			ending = append(ending, m)
		}
	}
	list := func(messages []placedMessage) string { return shortened(strings.Join(fullNames(messages), ", "), 300) }
	switch len(ending) {
	case 0:
		return placedMessage{}, fmt.Errorf("it has no message %s; choose one of %s", shortened(name, 40), list(all))
	case 1:
		return ending[0], nil
	}
	return placedMessage{}, fmt.Errorf("it has several messages %s; choose one of %s", name, list(ending))
}
