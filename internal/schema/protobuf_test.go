package schema

import (
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/bufbuild/protocompile"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"klamm/internal/testkit/fuzz"
	"klamm/internal/testkit/testsize"
)

const proto3 = `syntax = "proto3"; `

const orderProto = proto3 + `package shop; import "google/protobuf/timestamp.proto"; import "confluent/meta.proto";
	option java_package = "com.shop";
	// A comment.
	message Order {
		map<string, Item> items = 3;
		message Item { enum Size { SMALL = 0; HUGE = 2; LARGE = 1; } Size size = 1; }
		optional string note = 1 [(confluent.field_meta) = { tags: "PII" }];
		oneof payment { string card = 5; bytes token = 2; }
		google.protobuf.Timestamp sent_at = 4 [json_name = "sent"];
		reserved 9 to 11;
	}
	message Cancelled {}`

// Ids are found by a hash of this text, so a library that prints it differently needs attention.
const orderText = `syntax = "proto3";
package shop;
import "google/protobuf/timestamp.proto";
import "confluent/meta.proto";
option java_package = "com.shop";
message Order {
  reserved 9 to 11;
  map<string, .shop.Order.Item> items = 3;
  optional string note = 1 [(.confluent.field_meta) = { tags: [ "PII" ] }];
  oneof payment {
    string card = 5;
    bytes token = 2;
  }
  .google.protobuf.Timestamp sent_at = 4 [json_name = "sent"];
  message Item {
    .shop.Order.Item.Size size = 1;
    enum Size {
      SMALL = 0;
      HUGE = 2;
      LARGE = 1;
    }
  }
}
message Cancelled {
}
`

var protobufSamples = []string{
	orderProto,
	`message M { message A {} optional sint32 a = 9 [default = -0x10]; optional group G = 1 { required float f = 1 [default = inf]; }
		message B {} extensions 100 to max; repeated int32 r = 2 [packed = true]; optional bytes b = 3 [default = "\xff\""]; }
		extend M { optional E e = 100; } enum E { option allow_alias = true; B = 1; A = 1; reserved "C"; }
		service S { rpc Get(M) returns (stream M); }`,
	`edition = "2023"; option features.field_presence = IMPLICIT; message M { M m = 1 [features.message_encoding = DELIMITED];
		int32 i = 2 [features.field_presence = EXPLICIT]; }`,
	proto3 + `package p; message T {} message M { message T {} .p.T outer = 1; T inner = 2; }`,
	proto3 + `import "google/protobuf/descriptor.proto"; extend google.protobuf.FieldOptions { repeated double unit = 5000; }
		message M { int32 a = 1 [(unit) = 1.5, (unit) = 2, deprecated = true]; }`,
}

func inBase64(t testing.TB, file *descriptorpb.FileDescriptorProto) string {
	data, err := proto.Marshal(file)
	if err != nil {
		t.Fatal(err)
	}
	return base64.StdEncoding.EncodeToString(data)
}

// asGenerated returns a descriptor as protoc puts it into generated code: without the usual JSON names.
func asGenerated(t testing.TB, encoded string) string {
	data, _ := base64.StdEncoding.DecodeString(encoded)
	file := new(descriptorpb.FileDescriptorProto)
	if err := (proto.UnmarshalOptions{Resolver: new(protoregistry.Types)}).Unmarshal(data, file); err != nil {
		t.Fatal(err)
	}
	walk(file, func(part protoreflect.Message) {
		if f, ok := part.Interface().(*descriptorpb.FieldDescriptorProto); ok && f.GetJsonName() == jsonName(f.GetName()) {
			f.JsonName = nil
		}
	})
	return inBase64(t, file)
}

// generated returns the descriptor that protoc generates for a text, with the entry of each map at its field's place.
// interop/schemas has the tests with protoc itself.
func generated(t testing.TB, text string, references ...Source) string {
	texts := map[string]string{"own.proto": text}
	for _, r := range references {
		texts[r.Name] = r.Text
	}
	texts[metaFile], _ = builtIn(metaFile)
	compiler := protocompile.Compiler{Resolver: protocompile.WithStandardImports(
		&protocompile.SourceResolver{Accessor: protocompile.SourceAccessorFromMap(texts)})}
	files, err := compiler.Compile(t.Context(), "own.proto")
	if err != nil {
		t.Fatal(err)
	}
	return asGenerated(t, inBase64(t, protodesc.ToFileDescriptorProto(files[0])))
}

func isSame(a, stored Schema) bool {
	return a.Identity().Is(stored.Identity()) && a.Identity().HasPositionsOf(stored.Identity())
}

func TestProtobufHasOneSpelling(t *testing.T) {
	for _, text := range []string{orderProto, orderText, "\uFEFF" + strings.ReplaceAll(orderProto, "\n", "\r\n")} {
		if got := mustParse(t, Protobuf, text).Text(); got != orderText {
			t.Errorf("got\n%s", got)
		}
	}
}

func TestADescriptorIsTheSameSchemaAsItsText(t *testing.T) {
	for _, text := range protobufSamples {
		s := mustParse(t, Protobuf, text)
		checkText(t, Protobuf, s)
		encoded, _ := Serialized(s)
		for _, encoded := range []string{encoded, asGenerated(t, encoded)} {
			got := mustParse(t, Protobuf, encoded)
			if got.Text() != s.Text() && OtherText(got) != s.Text() || !isSame(got, s) {
				t.Errorf("got\n%s\nwant\n%s", got.Text(), s.Text())
			}
		}
	}
	if _, ok := Serialized(mustParse(t, Avro, `"int"`)); ok {
		t.Error("Avro has a descriptor")
	}
}

func TestClientsMayRegisterTheFilesOfProtobufItself(t *testing.T) {
	var references []Source
	for _, file := range []protoreflect.FileDescriptor{timestamppb.File_google_protobuf_timestamp_proto,
		structpb.File_google_protobuf_struct_proto, descriptorpb.File_google_protobuf_descriptor_proto} {
		s := mustParse(t, Protobuf, inBase64(t, protodesc.ToFileDescriptorProto(file)))
		references = append(references, Source{file.Path(), s.Text()})
	}
	encoded, _ := Serialized(mustParse(t, Protobuf, orderProto))
	for _, text := range []string{orderProto, encoded} {
		if got, want := mustParse(t, Protobuf, text, references...).Text(), mustParse(t, Protobuf, text).Text(); got != want {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
	}
}

func TestConfluentsFilesNeedNoReference(t *testing.T) {
	checkText(t, Protobuf, mustParse(t, Protobuf, proto3+`import "confluent/meta.proto";
		import "confluent/types/decimal.proto"; import "confluent/type/variant.proto";
		message M { confluent.type.Decimal d = 1 [(confluent.field_meta).rules = { expr: "true" }];
			confluent.type.Variant v = 2; }`))
	const message = `message M { bool a = 1 [(confluent.field_meta) = { doc: "d" }]; }`
	imported := mustParse(t, Protobuf, proto3+`import "confluent/meta.proto";`+message)
	if got := mustParse(t, Protobuf, proto3+message).Text(); got != imported.Text() {
		t.Errorf("without the import:\n%s", got)
	}
}

func TestProtobufKeepsThePositionsOfMessages(t *testing.T) {
	for text, want := range map[string]string{
		proto3 + `message M { message Z {} map<string, M> a = 1; message B {} }`: "Z B AEntry",
		proto3 + `message M { repeated AEntry a = 1; message AEntry { option map_entry = true; string key = 1; M value = 2; }
			message B {} }`: "AEntryPlaceholder B AEntry",
		`message M { message Z {} optional group Y = 2 {} message X {} oneof o { group W = 1 {} } }`: "Z Y X W",
		generated(t, `message M { map<bool, M> a = 1; oneof o { bool b = 2; group W = 3 {} } }`):     "AEntryPlaceholder W AEntry",
	} {
		s := mustParse(t, Protobuf, text)
		for _, text := range []string{s.Text(), s.Normalized()} {
			compiled, _ := CompiledProtobuf(mustParse(t, Protobuf, text))
			file := compiled.File
			var got []string
			for i, nested := 0, file.Messages().Get(0).Messages(); i < nested.Len(); i++ {
				got = append(got, string(nested.Get(i).Name()))
			}
			if strings.Join(got, " ") != want {
				t.Errorf("%s\nhas %s, want %s", text, got, want)
			}
		}
	}
}

func TestProtobufNormalizesAnOrderWithoutMeaning(t *testing.T) {
	a := mustParse(t, Protobuf, proto3+`import "google/type/date.proto"; import public "confluent/meta.proto"; enum F { X = 0; }
		enum E { A = 0; C = 2; B = 1; } message M { int32 b = 2; oneof o { E c = 3; F a = 1; } reserved 9, 7; }`)
	b := mustParse(t, Protobuf, proto3+`import public "confluent/meta.proto"; import "google/type/date.proto";
		message M { reserved 7, 9; oneof o { F a = 1; E c = 3; } int32 b = 2; } enum E { A = 0; B = 1; C = 2; } enum F { X = 0; }`)
	if a.Text() == b.Text() || a.Normalized() != b.Text() || b.Normalized() != b.Text() {
		t.Errorf("got\n%s\nwant\n%s", a.Normalized(), b.Text())
	}
}

func TestProtobufErrorsNameTheirPlace(t *testing.T) {
	local := filepath.Join(t.TempDir(), "local.proto")
	if err := os.WriteFile(local, []byte(proto3), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Chdir(filepath.Dir(local))
	twice := &descriptorpb.FieldDescriptorProto{Name: new("a"), Number: new(int32(1)),
		Type: descriptorpb.FieldDescriptorProto_TYPE_BOOL.Enum()}
	for text, want := range map[string]string{
		proto3 + "\r\nmessage M { int32 a = 1 }":           "line 2, column 25: syntax error",
		proto3 + "\nmessage M { Card a = 1; }":             "line 2, column 13: field M.a: unknown type Card",
		proto3 + "\nmessage M { bool a = 1; bool b = 1; }": "line 2, column 34: message M: fields a and b both have the same tag 1",
		proto3 + "\nmessage M { bool a = 1 [(x.y) = 1]; }": "line 2, column 25: field M.a: unknown extension x.y",
		`import "local.proto";`:                            `line 1, column 8: the import "local.proto" is not among the references`,
		fmt.Sprintf("import %q;", local):                   "is not among the references",
		strings.Repeat("message M{", 100_000):              "line 1, column 330: more than 32 brackets",
		"message " + strings.Repeat("M", 201) + "{}":       "line 1, column 9: the name",
		repeat(20_000, "", "message M%[1]d {}"):            "more than 50000 tokens",
		"option a = " + strings.Repeat(`"" `, 2000) + ";":  "the statement has more than 1000 tokens",
		"":          "the schema is empty",
		"notaproto": "neither the text of a .proto file nor a FileDescriptorProto",
		inBase64(t, &descriptorpb.FileDescriptorProto{Dependency: []string{"a.proto"}}): `the import "a.proto" is not among`,
		inBase64(t, &descriptorpb.FileDescriptorProto{MessageType: []*descriptorpb.DescriptorProto{
			{Name: new("M"), Field: []*descriptorpb.FieldDescriptorProto{twice, twice}}}}): `"M.a" already defined`,
		inBase64(t, &descriptorpb.FileDescriptorProto{MessageType: []*descriptorpb.DescriptorProto{{Name: new("A {} message B")}}}): "invalid",
	} {
		_, err := Parse(Protobuf, text, nil, New)
		wantError(t, text, err, want)
	}
	_, err := Parse(Protobuf, `import "a.proto";`, []Source{{"a.proto", "\nmessage;"}}, New)
	wantError(t, "a bad reference", err, `reference "a.proto": line 2, column 8: syntax error`)
	_, err = Parse(Protobuf, `import "a.proto";`,
		[]Source{{"a.proto", `import "b.proto";`}, {"b.proto", `import "a.proto";`}}, New)
	wantError(t, "a cycle", err, "cycle found in imports")
}

func TestStoredProtobufMayHaveUnknownOptions(t *testing.T) {
	const flawed = proto3 + "option (unknown) = 1; message Card {}"
	if _, err := Parse(Protobuf, flawed, nil, Stored); err != nil {
		t.Error(err)
	}
	mustParse(t, Protobuf, proto3+`import "card.proto"; message M { Card c = 1; }`, Source{"card.proto", flawed})
}

func TestProtobufCompatibility(t *testing.T) {
	m := func(body string) string { return proto3 + "message M {" + body + "} message N {} enum E { Z = 0; }" }
	m2 := func(body string) string { return "message M {" + body + "}" }
	for name, c := range map[string]struct {
		reader, writer string
		want           []string
	}{
		"added, removed and renamed fields": {m("int32 b = 1; N c = 3;"), m("int32 a = 1; string x = 2;"), nil},
		"wire-compatible types": {m("int64 a = 1; E b = 2; sint64 c = 3; bytes d = 4; sfixed32 e = 5;"),
			m("bool a = 1; uint32 b = 2; sint32 c = 3; string d = 4; fixed32 e = 5;"), nil},
		"other types": {m("sint32 a = 1; float b = 2; N c = 3; bytes d = 4;"),
			m("int32 a = 1; double b = 2; M c = 3; N d = 4;"), []string{
				"M.a: field 1 has int32 in the writer, which the reader's sint32 cannot read", "M.b: field 2 has double",
				"M.c: field 3 has message M in the writer, which the reader's message N", "M.d: field 4 has message N"}},
		"another package": {"package b;" + m2("optional M m = 1;"), "package a;" + m2("optional M m = 1;"),
			[]string{`: the package is "a" in the writer and "b"`}},
		"a new message": {m("message A {}"), m(""), nil},
		"a removed message": {m(""), m("message A {}"),
			[]string{"M.A: this message is in the writer, but missing from the reader"}},
		"moved messages": {"message A {} message B {}", "message B {} message A {}", nil},
		"a nested message": {m("message A { bool a = 1; }"), m("message A { string a = 1; }"),
			[]string{"M.A.a: field 1 has string"}},
		"required fields": {m2("required bool a = 1; required bool c = 3; optional bool d = 4;"),
			m2("required bool b = 2; optional bool c = 3; required bool d = 4;"), []string{
				"M.a: field 1 is required in the reader, but missing from the writer",
				"M.c: field 3 is required in the reader, but not in the writer",
				"M.b: field 2 is required in the writer, but missing from the reader"}},
		"repeated numbers": {m("repeated int32 a = 1; E b = 2;"), m("int32 a = 1; repeated E b = 2;"), []string{
			"M.a: field 1 is a single number in the writer", "M.b: field 2 is repeated in the writer"}},
		"repeated strings and messages": {m("repeated string a = 1; N b = 2;"), m("string a = 1; repeated N b = 2;"), nil},
		"optional": {m("optional bool a = 1; bool b = 2;"), m("bool a = 1; optional bool b = 2; optional bool c = 3;"),
			nil},
		"a renamed map": {m("map<int64, N> b = 1;"), m("map<int32, N> a = 1; map<bool, bool> c = 2;"), nil},
		"another value of a map": {m("map<string, bool> a = 1;"), m("map<string, N> a = 1;"),
			[]string{"M.a.value: field 2 has message N"}},
		"a list for a map": {m("repeated P a = 1; message P { string k = 1; bool v = 2; }"),
			m("map<string, bool> a = 1;"), nil},
		"a field joins a oneof": {m("oneof o { bool a = 1; bool b = 2; }"), m("oneof o { bool a = 1; }"), nil},
		"a field leaves a oneof": {m("oneof o { bool a = 1; } bool b = 2;"), m("oneof o { bool a = 1; bool b = 2; }"),
			nil},
		"a field of a oneof is removed": {m("oneof o { bool a = 1; }"), m("oneof o { bool a = 1; bool b = 2; }"),
			[]string{"M.b: the reader's oneof o lacks field 2"}},
		"the same with a new name": {m("oneof p { bool a = 1; }"), m("oneof o { bool a = 1; bool b = 2; }"),
			[]string{"M.b: the reader's oneof p lacks field 2"}},
		"a whole oneof is removed":     {m(""), m("oneof o { bool a = 1; bool b = 2; }"), nil},
		"one field moves to a new one": {m("oneof o { bool a = 1; bool c = 3; }"), m("bool a = 1;"), nil},
		"two fields move": {m("oneof o { bool a = 1; bool b = 2; }"), m("bool a = 1; bool b = 2;"),
			[]string{"M.b: the writer can set both this field and a"}},
		"a move to an existing one": {m("oneof o { bool a = 1; bool b = 2; }"),
			m("bool a = 1; oneof o { bool b = 2; }"), []string{"M.a: the writer can set both this field and b"}},
	} {
		wantProblems(t, name, Problems(mustParse(t, Protobuf, c.reader), mustParse(t, Protobuf, c.writer)), c.want...)
	}
}

func TestProtobufComparesTheMessagesOfReferences(t *testing.T) {
	with := func(typ string) Schema {
		return mustParse(t, Protobuf, proto3+`import "card.proto"; message Order { Card card = 1; }`,
			Source{"card.proto", proto3 + "message Card { Card next = 1; " + typ + " number = 2; }"})
	}
	in := func(pkg, typ string) Schema {
		return mustParse(t, Protobuf, proto3+`import "card.proto"; message Order { `+pkg+`.Card card = 1; }`,
			Source{"card.proto", proto3 + "package " + pkg + "; message Card { " + typ + " number = 2; }"})
	}
	wantProblems(t, "another package", Problems(in("c.v2", "int64"), in("c.v1", "int32")))
	wantProblems(t, "that with a change", Problems(in("c.v2", "string"), in("c.v1", "int32")), "Order.card.number: field 2")
	wantProblems(t, "wider", Problems(with("int64"), with("int32")))
	wantProblems(t, "changed", Problems(with("string"), with("int32")), "Order.card.number: field 2 has int32")
}

func TestLargeProtobufHasBounds(t *testing.T) {
	testsize.SkipInSample(t, "it compiles the largest schemas")
	long := strings.Repeat("x", MaxProtobufName-10)
	deep := &descriptorpb.DescriptorProto{}
	for range 5000 {
		deep = &descriptorpb.DescriptorProto{Name: new("M"), NestedType: []*descriptorpb.DescriptorProto{deep}}
	}
	for name, c := range map[string]struct{ text, refusal string }{
		"a wide message": {proto3 + "message M {" + repeat(9000, "", "bool a%[1]d = %[2]d;") + "}", ""},
		"many oneofs":    {proto3 + "message M {" + repeat(5000, "", "oneof o%[1]d { M a%[1]d = %[2]d; }") + "}", ""},
		"many maps":      {proto3 + "message M {" + repeat(4000, "", "map<bool, M> a%[1]d = %[2]d;") + "}", ""},
		"many groups":    {"message M {" + repeat(6000, "", "optional group G%[1]d = %[2]d {}") + "}", ""},
		"a chain":        {proto3 + repeat(5000, "", "message M%[1]d { M%[2]d a = 1; }") + "message M5000 {}", ""},
		"a long enum":    {proto3 + "enum E {" + repeat(12_000, "", "A%[1]d = %[1]d;") + "}", ""},
		"many ranges": {proto3 + "message M {" + repeat(4000, "", "reserved 1%[1]d1; bool a%[1]d = 10000%[1]d;") + "}",
			"more than 1000 tokens"},
		"a long option": {proto3 + `import "confluent/meta.proto"; option (confluent.file_meta) = {` + repeat(5000, "",
			`params { key: "%[1]d" }`) + "};", ""},
		"comments": {proto3 + repeat(40_000, "\n", "// a comment of a line") + "\nmessage M {}", ""},
		"long types": {proto3 + strings.Repeat("message "+long+"{", 5) + "message T {}" + repeat(9000, "",
			"T a%[1]d = %[2]d;") + strings.Repeat("}", 5), "the formatted schema"},
		"long scopes": {proto3 + strings.Repeat("message "+long+"{", 30) + "message T {}" + repeat(9000, "",
			"T a%[1]d = %[2]d;") + strings.Repeat("}", 30), "the full name"},
		"a deep descriptor": {inBase64(t, &descriptorpb.FileDescriptorProto{MessageType: []*descriptorpb.DescriptorProto{deep}}), "more than 32 levels"},
		"a wide descriptor": {base64.StdEncoding.EncodeToString([]byte(strings.Repeat("\x22\x00", 390_000))),
			"more than 50000 tokens"},
	} {
		t.Run(name, func(t *testing.T) {
			wantBounded(t, 300, func() {
				s, err := Parse(Protobuf, c.text, nil, New)
				if c.refusal != "" {
					wantError(t, name, err, c.refusal)
				} else if err != nil {
					t.Error(err)
				} else {
					wantProblems(t, name, Problems(s, s))
				}
			})
		})
	}
}

func FuzzProtobuf(f *testing.F) {
	for _, text := range protobufSamples {
		encoded, _ := Serialized(mustParse(f, Protobuf, text))
		descriptor, _ := base64.StdEncoding.DecodeString(encoded)
		f.Add(text, false)
		f.Add(string(descriptor), true)
	}
	order := mustParse(f, Protobuf, orderProto)
	f.Fuzz(func(t *testing.T, text string, isDescriptor bool) {
		fuzz.LimitAllocations(t, 16*fuzz.Small, 8*len(text)) // it is compiled eight times
		if isDescriptor {
			text = base64.StdEncoding.EncodeToString([]byte(text))
		}
		s, err := Parse(Protobuf, text, nil, New)
		if err != nil {
			return
		}
		checkText(t, Protobuf, s)
		wantProblems(t, "with itself", Problems(s, s))
		Problems(s, order)
		Problems(order, s)
	})
}
