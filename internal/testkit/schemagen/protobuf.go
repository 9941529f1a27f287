package schemagen

import (
	"context"
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"strings"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/linker"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

// imports has the files that a registry knows without a reference, and protoc does not.
var imports = map[string]string{
	"confluent/type/decimal.proto": `package confluent.type; message Decimal { bytes value = 1; uint32 precision = 2; int32 scale = 3; }`,
	"google/type/date.proto":       `package google.type; message Date { int32 year = 1; int32 month = 2; int32 day = 3; }`,
	"google/type/decimal.proto":    `package google.type; message Decimal { string value = 1; }`,
	"google/type/timeofday.proto": `package google.type;
		message TimeOfDay { int32 hours = 1; int32 minutes = 2; int32 seconds = 3; int32 nanos = 4; }`,
}

const messages = 3

// Protobuf returns a Protobuf schema. Its records begin with the position of their message.
func Protobuf(r *rand.Rand) Schema {
	text := protobufText(r)
	sources := map[string]string{"schema.proto": text}
	for name, text := range imports {
		sources[name] = `syntax = "proto3"; ` + text
	}
	compiler := protocompile.Compiler{Resolver: protocompile.WithStandardImports(
		&protocompile.SourceResolver{Accessor: protocompile.SourceAccessorFromMap(sources)})}
	files, err := compiler.Compile(context.Background(), "schema.proto")
	if err != nil {
		panic(fmt.Sprint(err, text))
	}
	g := protobufGenerator{r, files[0]}
	return Schema{sr.Schema{Type: sr.TypeProtobuf, Schema: text}, func() []byte {
		i := r.IntN(messages)
		position := []byte{0}
		if i > 0 {
			position = []byte{2, byte(2 * i)}
		}
		return append(position, g.bytes(g.file.Messages().Get(i), 3)...)
	}, g.same}
}

func protobufText(r *rand.Rand) string {
	isProto2 := r.IntN(3) == 0
	var b strings.Builder
	fmt.Fprintf(&b, "syntax = %q;\npackage shop;\n", map[bool]string{true: "proto2", false: "proto3"}[isProto2])
	for name := range strings.FieldsSeq("confluent/type/decimal google/type/date google/type/decimal google/type/timeofday " +
		"google/protobuf/any google/protobuf/duration google/protobuf/field_mask google/protobuf/struct " +
		"google/protobuf/timestamp google/protobuf/wrappers") {
		fmt.Fprintf(&b, "import \"%s.proto\";\n", name)
	}
	b.WriteString("enum E { A = 0; B = 1; C = -1; }\n")
	kind := func() string {
		return pick(r, strings.Fields(`bool string string bytes bytes int32 int64 uint32 uint64 sint32 sint64 fixed32 fixed64 sfixed32
			sfixed64 float double E M0 M1 confluent.type.Decimal google.type.Date google.type.Decimal google.type.TimeOfDay
			google.protobuf.Any google.protobuf.Any google.protobuf.Duration google.protobuf.FieldMask google.protobuf.Struct
			google.protobuf.Value google.protobuf.Timestamp google.protobuf.BytesValue google.protobuf.Int64Value`)...)
	}
	single := map[bool]string{true: "optional "}[isProto2]
	for m := range messages {
		fmt.Fprintf(&b, "message M%d {\n", m)
		names := []string{"id", "value", "zip_code", "base64", "total"}
		for i, number := range r.Perm(9)[:r.IntN(len(names)+1)] {
			field := fmt.Sprintf("%s = %d", names[i], 1+3*number)
			switch form := r.IntN(10); {
			case form == 0:
				fmt.Fprintf(&b, "  map<%s, %s> %s;\n", pick(r, "string", "string", "bool", "sint64", "uint32"), kind(), field)
			case form == 1:
				fmt.Fprintf(&b, "  oneof choice%d { %s %s; %s other%[1]d = %[5]d; }\n", i, kind(), field, kind(), 2+3*number)
			case form == 2 && isProto2:
				fmt.Fprintf(&b, "  optional %s %s [default = %s];\n", pick(r, "int32", "double"), field, pick(r, "12", "1"))
			case form == 3 && isProto2:
				fmt.Fprintf(&b, "  %s group G%d = %d { optional %s in = 1; }\n", pick(r, "optional", "repeated"), i,
					1+3*number, kind())
			default:
				fmt.Fprintf(&b, "  %s%s %s;\n", pick(r, single, single, "optional ", "repeated "), kind(), field)
			}
		}
		if isProto2 {
			b.WriteString("  extensions 100 to 199;\n")
		}
		b.WriteString("}\n")
	}
	if isProto2 {
		fmt.Fprintf(&b, "extend M0 { %s %s extra = 100; }\n", pick(r, "optional", "repeated"), kind())
	}
	return b.String()
}

type protobufGenerator struct {
	*rand.Rand
	file linker.File
}

func (g protobufGenerator) bytes(d protoreflect.MessageDescriptor, depth int) []byte {
	data, err := proto.MarshalOptions{Deterministic: true}.Marshal(g.message(d, depth))
	if err != nil {
		panic(err)
	}
	return data
}

func (g protobufGenerator) message(d protoreflect.MessageDescriptor, depth int) *dynamicpb.Message {
	m := dynamicpb.NewMessage(d)
	set := func(number protoreflect.FieldNumber, v any) {
		m.Set(d.Fields().ByNumber(number), protoreflect.ValueOf(v))
	}
	switch {
	case d.FullName() == "confluent.type.Decimal":
		digits := unscaled(g.Rand)
		n := new(big.Int).SetBytes(digits)
		if digits[0] >= 0x80 {
			n.Sub(new(big.Int).Lsh(big.NewInt(1), uint(8*len(digits))), n)
		}
		set(1, digits)
		set(2, uint32(pick(g.Rand, len(n.String()), len(n.String()), 1)))
		set(3, pick[int32](g.Rand, 0, 2, -2))
	case d.FullName() == "google.protobuf.Any" && depth > 0 && g.IntN(4) > 0:
		content := g.file.Messages().Get(g.IntN(messages))
		set(1, "type.googleapis.com/"+string(content.FullName()))
		set(2, g.bytes(content, depth-1))
	case depth > 0:
		for i := range d.Fields().Len() {
			g.field(m, d.Fields().Get(i), depth)
		}
		if extensions := g.file.Extensions(); extensions.Len() > 0 && d.Name() == "M0" {
			g.field(m, dynamicpb.NewExtensionType(extensions.Get(0)).TypeDescriptor(), depth)
		}
	}
	if g.IntN(12) == 0 {
		unknown := protowire.AppendVarint(protowire.AppendTag(nil, 77, protowire.VarintType), uint64(integer(g.Rand, 64)))
		m.SetUnknown(protowire.AppendBytes(protowire.AppendTag(unknown, 78, protowire.BytesType), binary(g.Rand)))
	}
	return m
}

func (g protobufGenerator) field(m *dynamicpb.Message, f protoreflect.FieldDescriptor, depth int) {
	for range g.IntN(3) {
		switch {
		case f.IsMap():
			m.Mutable(f).Map().Set(g.value(f.MapKey(), 0).MapKey(), g.value(f.MapValue(), depth))
		case f.IsList():
			m.Mutable(f).List().Append(g.value(f, depth))
		default:
			m.Set(f, g.value(f, depth))
		}
	}
}

func (g protobufGenerator) value(f protoreflect.FieldDescriptor, depth int) protoreflect.Value {
	var v any
	switch f.Kind() {
	case protoreflect.MessageKind, protoreflect.GroupKind:
		return protoreflect.ValueOfMessage(g.message(f.Message(), depth-1))
	case protoreflect.EnumKind:
		v = pick[protoreflect.EnumNumber](g.Rand, 0, 0, 1, -1, 7)
	case protoreflect.BoolKind:
		v = g.IntN(2) == 0
	case protoreflect.StringKind:
		v = text(g.Rand)
	case protoreflect.BytesKind:
		v = binary(g.Rand)
	case protoreflect.FloatKind:
		v = float32(float(g.Rand))
	case protoreflect.DoubleKind:
		v = float(g.Rand)
	case protoreflect.Int32Kind, protoreflect.Sint32Kind, protoreflect.Sfixed32Kind:
		v = int32(integer(g.Rand, 32))
	case protoreflect.Uint32Kind, protoreflect.Fixed32Kind:
		v = uint32(integer(g.Rand, 32) & math.MaxUint32)
	case protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		v = uint64(integer(g.Rand, 64))
	default:
		v = integer(g.Rand, 64)
	}
	return protoreflect.ValueOf(v)
}

// same compares two records as the library reads them. Encoders may order fields as they like, also within an Any.
func (g protobufGenerator) same(a, b []byte) bool {
	canonical := func(record []byte) string {
		position, data, err := new(sr.ConfluentHeader).DecodeIndex(record, 1)
		if err != nil {
			panic(err)
		}
		return fmt.Sprint(position, g.canonical(g.file.Messages().Get(position[0]), data))
	}
	return canonical(a) == canonical(b)
}

func (g protobufGenerator) canonical(d protoreflect.MessageDescriptor, data []byte) []byte {
	m := dynamicpb.NewMessage(d)
	err := proto.UnmarshalOptions{Resolver: linker.ResolverFromFile(g.file)}.Unmarshal(data, m)
	if g.repack(m); err == nil {
		data, err = proto.MarshalOptions{Deterministic: true}.Marshal(m)
	}
	if err != nil {
		panic(err)
	}
	return data
}

// repack makes the content of each Any in a message canonical.
func (g protobufGenerator) repack(m protoreflect.Message) {
	if fields := m.Descriptor().Fields(); m.Descriptor().FullName() == "google.protobuf.Any" {
		if name, ok := strings.CutPrefix(m.Get(fields.Get(0)).String(), "type.googleapis.com/shop."); ok {
			content := g.canonical(g.file.Messages().ByName(protoreflect.Name(name)), m.Get(fields.Get(1)).Bytes())
			m.Set(fields.Get(1), protoreflect.ValueOfBytes(content))
		}
	}
	for f, v := range m.Range {
		switch {
		case f.IsMap() && f.MapValue().Message() != nil:
			for _, entry := range v.Map().Range {
				g.repack(entry.Message())
			}
		case f.IsMap(), f.Message() == nil:
		case f.IsList():
			for i := range v.List().Len() {
				g.repack(v.List().Get(i).Message())
			}
		default:
			g.repack(v.Message())
		}
	}
}
