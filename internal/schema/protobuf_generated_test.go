package schema

import (
	"encoding/base64"
	"errors"
	"strings"
	"testing"

	"github.com/bufbuild/protocompile"
	_ "go.etcd.io/etcd/api/v3/versionpb" // a broker links these options, with the numbers from 50000
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
)

// nestedIn returns the names of the messages in the first one of a text, as Go's client compiles it.
func nestedIn(t *testing.T, text string) string {
	t.Helper()
	compiler := protocompile.Compiler{Resolver: &protocompile.SourceResolver{
		Accessor: protocompile.SourceAccessorFromMap(map[string]string{"a": text})}}
	files, err := compiler.Compile(t.Context(), "a")
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	var names []string
	for i, nested := 0, files[0].Messages().Get(0).Messages(); i < nested.Len(); i++ {
		names = append(names, string(nested.Get(i).Name()))
	}
	return strings.Join(names, " ")
}

func TestEachReaderFindsANestedMessageAtTheWritersPosition(t *testing.T) {
	const (
		mapFirst = proto3 + `message Order { map<string, string> labels = 1; message Line {} message Tax {} }`
		mapLast  = proto3 + `message Order { message Line {} message Tax {} map<string, string> labels = 1; }`
		fromJava = proto3 + `message Order { repeated .Order.LabelsEntry labels = 1;
			message LabelsEntry { option map_entry = true; string key = 1; string value = 2; } message Line {} message Tax {} }`
		counted, skipped = "LabelsEntryPlaceholder Line Tax LabelsEntry", "Line Tax LabelsEntry"
	)
	plain := mustParse(t, Protobuf, mapFirst)
	for name, c := range map[string]struct {
		in   Input
		want string
	}{
		"Python":                     {Input{Text: generated(t, mapFirst)}, counted},
		"Python, with the map last":  {Input{Text: generated(t, mapLast)}, skipped},
		"Java":                       {Input{Text: fromJava}, counted},
		"Java with normalize":        {Input{Text: fromJava, SkipsEntries: true}, skipped},
		"JavaScript":                 {Input{Text: generated(t, mapFirst), SkipsEntries: true}, skipped},
		"a file with the map last":   {Input{Text: mapLast}, skipped},
		"klamm's text and normalize": {Input{Text: mustParse(t, Protobuf, fromJava).Text(), SkipsEntries: true}, skipped},
	} {
		c.in.Type = Protobuf
		s, err := c.in.parse(compileImports)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		checkText(t, Protobuf, s)
		if got := nestedIn(t, s.Text()); got != c.want || !strings.Contains(s.Text(), "map<string, string> labels") {
			t.Errorf("%s: the text has %s, want %s:\n%s", name, got, c.want, s.Text())
		}
		var served descriptorpb.FileDescriptorProto
		encoded, _ := Serialized(s)
		data, _ := base64.StdEncoding.DecodeString(encoded)
		err = proto.Unmarshal(data, &served)
		if err != nil || !strings.HasPrefix(c.want, served.MessageType[0].NestedType[0].GetName()+" ") {
			t.Errorf("%s: the descriptor is %v, %v", name, &served, err)
		}
		if id := s.Identity(); !id.Is(plain.Identity()) || id.HasPositionsOf(plain.Identity()) != (c.want == skipped) {
			t.Errorf("%s has the wrong identity", name)
		}
		wantProblems(t, name, append(Problems(s, plain), Problems(plain, s)...))
	}
	if got := nestedIn(t, plain.Text()); got != "LabelsEntry Line Tax" {
		t.Errorf("Go's client would not find the positions that it has written: %s", got)
	}
}

var ruleFile = Source{"rule.proto", `syntax = "proto2"; package acme; import "google/protobuf/descriptor.proto";
	message Rule { optional double lte = 1; optional string note = 2; extensions 100 to max; }
	extend Rule { optional bool odd = 100; }
	extend google.protobuf.MessageOptions { optional string topic = 50000; }
	extend google.protobuf.FieldOptions { optional Rule rule = 50001; }`}

const ruledProto = proto3 + `package shop; import "rule.proto"; import "confluent/meta.proto";
	message Order {
		option (acme.topic) = "orders";
		double price = 1 [(acme.rule).lte = 1000000, (acme.rule).note = "1e+06 ü", deprecated = true];
		int32 count = 2 [(acme.rule).(acme.odd) = true, (confluent.field_meta).doc = "d"];
		map<string, string> labels = 3;
		message Line {}
	}`

func TestCustomOptionsHaveTheMeaningOfTheirSchema(t *testing.T) {
	fromText := mustParse(t, Protobuf, ruledProto, ruleFile)
	fromCode := mustParse(t, Protobuf, generated(t, ruledProto, ruleFile), ruleFile)
	for _, s := range []Schema{fromText, fromCode} {
		checkText(t, Protobuf, s, ruleFile)
		for _, want := range []string{`(.acme.topic) = "orders"`, `lte: 1e06, note: "1e+06 ü"`, `{ [acme.odd]: true }`} {
			if !strings.Contains(s.Text(), want) {
				t.Errorf("%s is missing in\n%s", want, s.Text())
			}
		}
	}
	if !fromCode.Identity().Is(fromText.Identity()) {
		t.Error("the descriptor is another schema than its text")
	}
	if got := ReadableProtobuf(`a = 1e+06, b = "1e+06"; // 1e+06`); got != `a = 1e06, b = "1e+06"; // 1e+06` {
		t.Errorf("a stored text is served as %s", got)
	}
}

func TestADescriptorIsWhatOtherRegistriesHaveStoredForIt(t *testing.T) {
	const confluent = `syntax = "proto3";
package shop;

import "rule.proto";
import "confluent/meta.proto";

message Order {
  double price = 1 [deprecated = true];
  int32 count = 2 [(confluent.field_meta) = { doc: "d" }];
  repeated .shop.Order.LabelsEntry labels = 3;

  message LabelsEntry {
    option map_entry = true;
    string key = 1;
    string value = 2;
  }
  message Line {}
}`
	karapace := strings.NewReplacer("option map_entry = true;", "", ` [(confluent.field_meta) = { doc: "d" }]`, "",
		" [deprecated = true]", "").Replace(confluent)
	code := mustParse(t, Protobuf, generated(t, ruledProto, ruleFile), ruleFile)
	for text, want := range map[string]bool{
		confluent: true,
		karapace:  true,
		strings.Replace(confluent, `doc: "d"`, `doc: "e"`, 1):                      false,
		strings.Replace(confluent, "deprecated = true", "(acme.rule).lte = 10", 1): false,
		strings.Replace(karapace, "int32 count", "int64 count", 1):                 false,
		strings.Replace(karapace, "string value", "bytes value", 1):                false,
		mustParse(t, Protobuf, confluent, ruleFile).Text():                         false, // klamm's own text lacks nothing
	} {
		stored, err := Parse(Protobuf, text, []Source{ruleFile}, Stored)
		if err != nil || isSame(code, stored) != want {
			t.Errorf("%s\n%v, want the same: %t", text, err, want)
		}
		if isSame(mustParse(t, Protobuf, ruledProto, ruleFile), stored) {
			t.Errorf("a text has lost its options in\n%s", text)
		}
	}
}

func TestTheFlawsOfProtobufThatOtherRegistriesStore(t *testing.T) {
	const old = proto3 + `package db-server.inventory; import "google/api/field_behavior.proto";
		message Value { .db-server.inventory.Key key = 1 [(google.api.field_behavior) = REQUIRED]; /* more */ } message Key {}`
	flawsOf := func(text string) Flaws {
		_, err := Parse(Protobuf, text, nil, New)
		flaws, ok := errors.AsType[Flaws](err)
		if !ok {
			t.Fatalf("%s: %v", text, err)
		}
		return flaws
	}
	with := func(field string) string { return strings.Replace(old, "/* more */", field, 1) }
	wantError(t, old, flawsOf(old), `"db-server.inventory" has a hyphen`)
	next := with(`int32 id = 2 [(google.api.field_behavior) = OPTIONAL, json_name = "ID"];`)
	if err := flawsOf(next).Beyond(flawsOf(old)); err != nil {
		t.Errorf("a further field: %v", err)
	}
	wantError(t, "a further flaw", flawsOf(with("int32 id = 2 [(other) = 1];")).Beyond(flawsOf(old)), "unknown extension other")
	if _, err := Parse(Protobuf, with("google.api.Thing thing = 2;"), nil, Stored); err == nil {
		t.Error("a field has a type that nobody knows")
	}

	s, err := Parse(Protobuf, next, nil, Stored)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"package db-server.inventory;", `import "google/api/field_behavior.proto";`,
		".db-server.inventory.Key key = 1 [(google.api.field_behavior) = REQUIRED];", `json_name = "ID"`, "= OPTIONAL"} {
		if !strings.Contains(s.Text(), want) {
			t.Errorf("%s is missing in\n%s", want, s.Text())
		}
	}
	encoded, _ := Serialized(s)
	if data, _ := base64.StdEncoding.DecodeString(encoded); !strings.Contains(string(data), ".db-server.inventory.Key") {
		t.Errorf("the descriptor is %q", data)
	}
}
