package schemas

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"

	"klamm/internal/base/lazy"
)

// protobufWriter converts messages to JSON.
type protobufWriter struct {
	*jsonWriter
	types protoregistry.MessageTypeResolver // for google.protobuf.Any
	depth int
}

// decode converts an encoded message.
func (w *protobufWriter) decode(d protoreflect.MessageDescriptor, data []byte) {
	m := dynamicpb.NewMessage(d)
	options := proto.UnmarshalOptions{RecursionLimit: maxNesting, Resolver: new(protoregistry.Types)}
	w.fail(options.Unmarshal(data, m))
	w.message(m)
}

// message writes the fields that are set, and those whose absence means a value.
func (w *protobufWriter) message(m protoreflect.Message) {
	w.depth++
	defer func() { w.depth-- }()
	if w.depth > maxNesting {
		w.fail(errTooDeep)
	}
	if !w.ok() || w.wellKnown(m) {
		return
	}
	w.WriteByte('{')
	fields := m.Descriptor().Fields()
	for i := 0; i < fields.Len() && w.ok(); i++ {
		f := fields.Get(i)
		if m.Has(f) || !f.HasPresence() || f.HasDefault() && f.ContainingOneof() == nil {
			w.key(f.TextName())
			w.field(f, m.Get(f))
		} else {
			w.limit-- // so that the limit holds for the work, too
		}
	}
	w.WriteByte('}')
}

func (w *protobufWriter) field(f protoreflect.FieldDescriptor, v protoreflect.Value) {
	switch {
	case f.IsList():
		w.WriteByte('[')
		for i := 0; i < v.List().Len() && w.ok(); i++ {
			w.item()
			w.value(f, v.List().Get(i))
		}
		w.WriteByte(']')
	case f.IsMap():
		entries := map[string]protoreflect.Value{}
		for key, value := range v.Map().Range {
			entries[key.String()] = value
		}
		w.WriteByte('{')
		for _, key := range slices.Sorted(maps.Keys(entries)) {
			if w.ok() {
				w.key(key)
				w.value(f.MapValue(), entries[key])
			}
		}
		w.WriteByte('}')
	default:
		w.value(f, v)
	}
}

func (w *protobufWriter) value(f protoreflect.FieldDescriptor, value protoreflect.Value) {
	switch v := value.Interface().(type) {
	case protoreflect.Message:
		w.message(v)
	case protoreflect.EnumNumber:
		switch symbol := f.Enum().Values().ByNumber(v); {
		case f.Enum().FullName() == "google.protobuf.NullValue":
			w.encode(nil)
		case symbol != nil:
			w.encode(symbol.Name())
		default:
			w.encode(v)
		}
	case string:
		w.text(v)
	case []byte:
		w.binary(v)
	case float32:
		w.float(float64(v), 32)
	case float64:
		w.float(v, 64)
	default:
		w.encode(v)
	}
}

// valueOf returns a field by its number, or the zero value if the message has none of that type.
func valueOf[T any](m protoreflect.Message, number protoreflect.FieldNumber) (v T) {
	if f := m.Descriptor().Fields().ByNumber(number); f != nil {
		v, _ = m.Get(f).Interface().(T)
	}
	return v
}

var jsonNumber = lazy.Regexp(`^-?(0|[1-9]\d*)(\.\d+)?([eE][-+]?\d+)?$`)

// endOfDay is a valid google.type.TimeOfDay, for a closing time.
const endOfDay = "24:00:00.000000000"

// wellKnown writes a message that stands for one value. It returns false for other messages, and for invalid values.
func (w *protobufWriter) wellKnown(m protoreflect.Message) bool {
	part := func(number protoreflect.FieldNumber) int32 { return valueOf[int32](m, number) }
	switch m.Descriptor().FullName() {
	case "google.protobuf.Timestamp", "google.protobuf.Duration", "google.protobuf.FieldMask":
		text, err := protojson.Marshal(m.Interface())
		if err != nil {
			return false
		}
		w.encode(json.RawMessage(text))
	case "google.protobuf.BoolValue", "google.protobuf.StringValue", "google.protobuf.BytesValue",
		"google.protobuf.Int32Value", "google.protobuf.Int64Value", "google.protobuf.UInt32Value",
		"google.protobuf.UInt64Value", "google.protobuf.FloatValue", "google.protobuf.DoubleValue",
		"google.protobuf.Struct", "google.protobuf.ListValue":
		fields := m.Descriptor().Fields()
		if fields.Len() != 1 {
			return false
		}
		w.field(fields.Get(0), m.Get(fields.Get(0)))
	case "google.protobuf.Value":
		for f, v := range m.Range { // all its fields are in a oneof
			w.field(f, v)
			return true
		}
		return false
	case "google.protobuf.Any":
		w.packed(valueOf[string](m, 1), valueOf[[]byte](m, 2))
	case "confluent.type.Decimal":
		w.decimal(valueOf[[]byte](m, 1), int(part(3)))
	case "google.type.Decimal":
		text := strings.TrimPrefix(valueOf[string](m, 1), "+")
		if !jsonNumber().MatchString(text) {
			return false
		}
		w.WriteString(text)
	case "google.type.Date":
		text := fmt.Sprintf("%04d-%02d-%02d", part(1), part(2), part(3))
		if _, err := time.Parse(time.DateOnly, text); err != nil || part(1) == 0 { // such as a birthday without a year
			return false
		}
		w.encode(text)
	case "google.type.TimeOfDay":
		text := fmt.Sprintf("%02d:%02d:%02d.%09d", part(1), part(2), part(3), part(4))
		if _, err := time.Parse("15:04:05.000000000", text); err != nil && text != endOfDay {
			return false
		}
		w.encode(text)
	default:
		return false
	}
	return true
}

// packed writes a google.protobuf.Any. Its content stays bytes unless the schema or its references have the type.
func (w *protobufWriter) packed(url string, data []byte) {
	w.WriteString(`{"@type":`)
	w.text(url)
	w.key("value")
	if t, err := w.types.FindMessageByURL(url); err == nil {
		w.decode(t.Descriptor(), data)
	} else {
		w.binary(data)
	}
	w.WriteByte('}')
}

// IsProtobuf reports whether a description from Registry.Decode is that of a Protobuf schema.
func IsProtobuf(description string) bool { return strings.HasPrefix(description, protobufFormat) }

var (
	foldedDate = lazy.Regexp(`^\d{4,}-\d+-\d+$`)
	foldedTime = lazy.Regexp(`^[-\d]+:[-\d]+:[-\d]+\.[-\d]{9,}$`)
)

// FoldedFields returns the fields of the decimal, date or time of day that a value in the JSON may stand for. A mask
// that names one of them must hide the value.
func FoldedFields(value any) []string {
	switch v := value.(type) {
	case json.Number:
		return []string{"value"}
	case string:
		if foldedDate().MatchString(v) {
			return []string{"year", "month", "day"}
		}
		if foldedTime().MatchString(v) {
			return []string{"hours", "minutes", "seconds", "nanos"}
		}
	}
	return nil
}
