package schemas

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"klamm/internal/base/lazy"

	// An Any can have these without an import.
	_ "google.golang.org/protobuf/types/known/anypb"
	_ "google.golang.org/protobuf/types/known/emptypb"
	_ "google.golang.org/protobuf/types/known/structpb"
	_ "google.golang.org/protobuf/types/known/timestamppb"
	_ "google.golang.org/protobuf/types/known/wrapperspb"
)

// fold converts a well-known message that stands for one value, such as a timestamp.
type fold struct {
	// fields has the kinds of the fields from number 1 on. A schema can define another message with the same name.
	fields string
	// read writes the JSON of a message without unknown fields. It writes nothing and returns false for an invalid one.
	read  func(r *protobufReader, m *layout, fields []wireField) bool
	write func(w *protobufWriter, m *layout, v value) error
	// takesObjects is set if write gets objects, too. Otherwise an object has the fields of the message.
	takesObjects bool
}

const confluentDecimal = "confluent.type.Decimal"

// foldOf returns the fold of a message, or nil.
func foldOf(d protoreflect.MessageDescriptor) *fold {
	f := foldNamed(d.FullName())
	if f.read == nil {
		return nil
	}
	var kinds []string
	for i := range d.Fields().Len() {
		field := d.Fields().Get(i)
		kind := field.Kind().String()
		if field.Cardinality() == protoreflect.Repeated {
			kind = "[]" + kind
		}
		if field.Number() != protowire.Number(i+1) {
			return nil
		}
		kinds = append(kinds, kind)
	}
	if strings.Join(kinds, " ") != f.fields {
		return nil
	}
	return &f
}

func foldNamed(name protoreflect.FullName) fold {
	switch name {
	case "google.protobuf.BoolValue", "google.protobuf.StringValue", "google.protobuf.BytesValue",
		"google.protobuf.Int32Value", "google.protobuf.Int64Value", "google.protobuf.UInt32Value",
		"google.protobuf.UInt64Value", "google.protobuf.FloatValue", "google.protobuf.DoubleValue":
		return fold{strings.ToLower(strings.TrimSuffix(string(name.Name()), "Value")), readOnlyField, writeOnlyField, true}
	case "google.protobuf.Struct", "google.protobuf.ListValue":
		return fold{"[]message", readOnlyField, writeOnlyField, true}
	case anyValue:
		return fold{"enum double string bool message message", readValue, writeValue, true}
	case "google.protobuf.Any":
		return fold{"string bytes", readAny, writeAny, true}
	case "google.protobuf.Timestamp":
		return fold{"int64 int32", readTimestamp, writeTimestamp, false}
	case "google.protobuf.Duration":
		return fold{"int64 int32", readDuration, byLibrary[durationpb.Duration](`a duration such as "1.5s"`), false}
	case "google.protobuf.FieldMask":
		return fold{"[]string", readFieldMask, byLibrary[fieldmaskpb.FieldMask](`paths such as "total,address.zipCode"`), false}
	case confluentDecimal:
		return fold{"bytes uint32 int32", readConfluentDecimal, writeConfluentDecimal, false}
	case "google.type.Decimal":
		return fold{"string", readGoogleDecimal, writeGoogleDecimal, false}
	case "google.type.Date":
		return fold{"int32 int32 int32", readDate, writeDate, false}
	case "google.type.TimeOfDay":
		return fold{"int32 int32 int32 int32", readTimeOfDay, writeTimeOfDay, false}
	}
	return fold{}
}

// folded writes a message as its one value, and reports whether that has all of it.
func (r *protobufReader) folded(m *layout, fields []wireField) bool {
	return (len(fields) == 0 || fields[len(fields)-1].field != nil) && m.fold.read(r, m, fields)
}

// lastOf returns the last field with a number, or its zero value.
func lastOf(fields []wireField, number protowire.Number) wireField {
	for _, f := range slices.Backward(fields) {
		if f.number == number {
			return f
		}
	}
	return wireField{}
}

func int32Of(fields []wireField, number protowire.Number) int32 {
	return int32(lastOf(fields, number).bits)
}

// integers writes the fields from a number on, which are of the kinds int32 and int64.
func (w *protobufWriter) integers(from protowire.Number, values ...int64) {
	for i, n := range values {
		if n != 0 {
			w.out = protowire.AppendVarint(protowire.AppendTag(w.out, from+protowire.Number(i), protowire.VarintType), uint64(n))
		}
	}
}

func readOnlyField(r *protobufReader, m *layout, fields []wireField) bool {
	r.field(m.fields[0], fields)
	return true
}

func writeOnlyField(w *protobufWriter, m *layout, v value) error { return w.field(m.fields[0], v) }

// readValue leaves out the values that JSON has not, and that would come back as strings or numbers.
func readValue(r *protobufReader, _ *layout, fields []wireField) bool {
	if len(fields) == 0 {
		return false
	}
	last := fields[len(fields)-1] // all fields are in one oneof
	if f := math.Float64frombits(last.bits); last.number == 1 && last.bits != 0 || math.IsNaN(f) || math.IsInf(f, 0) {
		return false
	}
	r.field(last.field, fields)
	return true
}

func writeValue(w *protobufWriter, m *layout, v value) error {
	k := v.kind()
	if v.len() == 2 && v.member(UnknownMember) != nil && v.stringMember(typeMember) == "google.protobuf.ListValue" {
		k = array
	}
	return w.field(m.fields[slices.Index([]kind{null, number, str, boolean, object, array}, k)], v)
}

// packedType returns the type in an Any, or nil if neither the schema, its references nor Protobuf itself have it.
func (c *protobufCodec) packedType(url string) *layout {
	t, err := c.Types.FindMessageByURL(url)
	if err != nil && strings.Contains(url, "/google.protobuf.") {
		t, err = protoregistry.GlobalTypes.FindMessageByURL(url)
	}
	if err != nil {
		return nil
	}
	return c.layoutOf(t.Descriptor())
}

func readAny(r *protobufReader, _ *layout, fields []wireField) bool {
	url, data := lastOf(fields, 1).bytes, lastOf(fields, 2).bytes
	r.write(`{"` + typeMember + `":`)
	if !r.string(url) {
		r.fail(errors.New("the type of an Any is not UTF-8"))
		return true
	}
	r.member(`"value"`)
	if m := r.codec.packedType(string(url)); m != nil {
		r.message(m, data, false)
		r.needsDialect = r.needsDialect || m.fold == nil && m.byName["value"] != nil
	} else if r.binary(data) && len(data) > 0 {
		r.needsDialect = true
	}
	r.write("}")
	return true
}

// writeAny takes the content as the member "value", and also as members beside the type, as in Protobuf's JSON.
func writeAny(w *protobufWriter, wrapper *layout, v value) error {
	url, content := v.member(typeMember), v.member("value")
	if v.kind() == object && v.len() == 0 {
		return nil
	}
	if url == nil || url.kind() != str {
		return errors.New(`want an object with "@type" and "value"`)
	}
	if v.len() != 2 {
		content = nil
	}
	_ = w.field(wrapper.fields[0], url) // it takes every string
	before, start := len(w.out), w.open(2)
	var err error
	switch m := w.codec.packedType(string(url.text())); {
	case m == nil:
		err = w.opaqueContent(url, content)
	case content == nil:
		err = w.object(m, v.without(typeMember))
	case m.fold == nil && m.byName["value"] != nil && w.dialect != Klamm:
		err = w.contentOrField(m, v, content)
	case m.fold != nil && w.dialect == ProtoJSON && !strings.HasPrefix(m.name, "google.protobuf."):
		err = w.object(m, v.without(typeMember)) // a decimal
	default:
		err = atField("value", w.message(m, content))
	}
	if len(w.out) == start {
		w.out = w.out[:before]
	} else {
		w.close(start)
	}
	return err
}

// opaqueContent writes the content of an Any whose type is not known. content is nil if it has fields.
func (w *protobufWriter) opaqueContent(url, content value) error {
	lacks := fmt.Sprintf(`the schema and its references lack the type %s, so "value" must have its bytes as {"base64": "..."}`,
		shortName(shortened(string(url.text()), 200)))
	switch {
	case content == nil:
		return errors.New(lacks)
	case content.kind() == str && len(content.text()) > 0 && w.dialect != Klamm:
		return ambiguity([]Dialect{Klamm}, "%s", lacks)
	}
	b, err := bytesOf(content, textOrBase64)
	w.out = append(w.out, b...)
	return atField("value", err)
}

// contentOrField writes the content of an Any whose type has a field "value".
func (w *protobufWriter) contentOrField(m *layout, v, content value) error {
	if w.dialect == ProtoJSON || content.kind() != object {
		return w.object(m, v.without(typeMember))
	}
	const mostTries = 1 << 12 // those of nested ones multiply each other
	if w.tries++; w.tries > mostTries {
		return ambiguity(klammOrProtobuf, `"value" can be the content of an Any, or a field of %s`, m.name)
	}
	start := len(w.out)
	asField := w.object(m, v.without(typeMember))
	end := len(w.out)
	switch asContent := atField("value", w.message(m, content)); {
	case isAmbiguity(asField):
		return asField
	case asField != nil:
		w.out = slices.Delete(w.out, start, end)
		return asContent
	case asContent == nil, isAmbiguity(asContent):
		return ambiguity(klammOrProtobuf, `"value" can be the content of an Any, or a field of %s`, m.name)
	}
	w.out = w.out[:end]
	return nil
}

func readTimestamp(r *protobufReader, _ *layout, fields []wireField) bool {
	seconds, nanos := int64(lastOf(fields, 1).bits), int32Of(fields, 2)
	at := time.Unix(seconds, int64(nanos)).UTC()
	if seconds < -1<<40 || seconds > 1<<40 || nanos < 0 || nanos >= 1e9 || !isUsualYear(at) {
		return false
	}
	layout := "2006-01-02T15:04:05.000000000"
	switch {
	case nanos == 0:
		layout = "2006-01-02T15:04:05"
	case nanos%1e6 == 0:
		layout = "2006-01-02T15:04:05.000"
	case nanos%1e3 == 0:
		layout = "2006-01-02T15:04:05.000000"
	}
	r.out = append(at.AppendFormat(append(r.out, '"'), layout), `Z"`...)
	return true
}

func writeTimestamp(w *protobufWriter, _ *layout, v value) error {
	at, ok := parseTime(v.text(), instant)
	if !ok || !isUsualYear(at.UTC()) {
		return want(`a timestamp such as "2026-12-17T14:30:00Z"`, v)
	}
	w.integers(1, at.Unix(), int64(at.Nanosecond()))
	return nil
}

// writeByLibrary writes the JSON that the library has for a message, unless that is invalid.
func (r *protobufReader) writeByLibrary(m proto.Message) bool {
	text, err := protojson.Marshal(m)
	if err == nil && r.room(len(text)) {
		r.out = append(r.out, text...)
	}
	return err == nil
}

func readDuration(r *protobufReader, _ *layout, fields []wireField) bool {
	return r.writeByLibrary(&durationpb.Duration{Seconds: int64(lastOf(fields, 1).bits), Nanos: int32Of(fields, 2)})
}

func readFieldMask(r *protobufReader, _ *layout, fields []wireField) bool {
	var mask fieldmaskpb.FieldMask
	for _, f := range fields {
		mask.Paths = append(mask.Paths, string(f.bytes))
	}
	return r.writeByLibrary(&mask)
}

// byLibrary returns the fold.write for a message whose JSON is a string that the library reads.
func byLibrary[M any, P interface {
	*M
	proto.Message
}](kind string) func(*protobufWriter, *layout, value) error {
	return func(w *protobufWriter, _ *layout, v value) (err error) {
		m := P(new(M))
		if v.kind() != str || protojson.Unmarshal([]byte(quoted(string(v.text()))), m) != nil {
			return want(kind, v)
		}
		w.out, err = proto.MarshalOptions{}.MarshalAppend(w.out, m)
		return err
	}
}

// readConfluentDecimal leaves out the precision, unless readers would round to it.
func readConfluentDecimal(r *protobufReader, _ *layout, fields []wireField) bool {
	unscaled := r.unscaled(lastOf(fields, 1).bytes)
	if precision := int(uint32(int32Of(fields, 2))); precision != 0 && precision < precisionOf(unscaled) {
		return false
	}
	r.decimal(unscaled, int(int32Of(fields, 3)))
	return true
}

func writeConfluentDecimal(w *protobufWriter, _ *layout, v value) error {
	unscaled, scale, ok := numberOf(unquotedNumber(v))
	if !ok {
		return want("a number", v)
	}
	w.out = protowire.AppendBytes(protowire.AppendTag(w.out, 1, protowire.BytesType), twosComplement(unscaled, 0))
	w.integers(2, int64(precisionOf(unscaled)), int64(scale))
	return nil
}

func readGoogleDecimal(r *protobufReader, _ *layout, fields []wireField) bool {
	text := bytes.TrimPrefix(lastOf(fields, 1).bytes, []byte{'+'})
	if isNumber(text) && r.room(len(text)) {
		r.out = append(r.out, text...)
	}
	return isNumber(text)
}

func writeGoogleDecimal(w *protobufWriter, m *layout, v value) error {
	if unquotedNumber(v).kind() != number {
		return want("a number", v)
	}
	return w.field(m.fields[0], scalarOf(str, v.text()))
}

func readDate(r *protobufReader, _ *layout, fields []wireField) bool {
	text := fmt.Sprintf("%04d-%02d-%02d", int32Of(fields, 1), int32Of(fields, 2), int32Of(fields, 3))
	if at, err := time.Parse(time.DateOnly, text); err != nil || !isUsualYear(at) { // such as a birthday without a year
		return false
	}
	r.string([]byte(text))
	return true
}

func writeDate(w *protobufWriter, _ *layout, v value) error {
	at, ok := parseTime(v.text(), dateOnly)
	if !ok || !isUsualYear(at) {
		return want(`a date such as "2026-12-17"`, v)
	}
	w.integers(1, int64(at.Year()), int64(at.Month()), int64(at.Day()))
	return nil
}

// endOfDay is a valid google.type.TimeOfDay, for a closing time.
const endOfDay = "24:00:00.000000000"

func readTimeOfDay(r *protobufReader, _ *layout, fields []wireField) bool {
	text := fmt.Sprintf("%02d:%02d:%02d.%09d", int32Of(fields, 1), int32Of(fields, 2), int32Of(fields, 3), int32Of(fields, 4))
	if _, err := time.Parse("15:04:05.000000000", text); err != nil && text != endOfDay || len(text) != len(endOfDay) {
		return false
	}
	r.string([]byte(text))
	return true
}

func writeTimeOfDay(w *protobufWriter, _ *layout, v value) error {
	at, ok := parseTime(v.text(), timeOfDay)
	switch text := string(v.text()); {
	case text == endOfDay, text == "24:00:00":
		w.integers(1, 24)
	case ok:
		w.integers(1, int64(at.Hour()), int64(at.Minute()), int64(at.Second()), int64(at.Nanosecond()))
	default:
		return want(`a time such as "14:30:00"`, v)
	}
	return nil
}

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
