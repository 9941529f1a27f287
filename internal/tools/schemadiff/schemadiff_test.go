package schemadiff

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"klamm/internal/schema"
	"klamm/internal/testkit/schemagen"
)

const (
	avroOrder = `{"type":"record","name":"Order","fields":[{"name":"id","type":"string"},` +
		`{"type":["null",{"type":"record","name":"Money","fields":[` +
		`{"type":{"type":"bytes","logicalType":"decimal","precision":9,"scale":2},"name":"cents"}]}],"name":"amount"},` +
		`{"name":"state","type":{"type":"enum","name":"State","symbols":["A","B","C","D","E","F"]}},` +
		`{"name":"by","type":{"type":"array","items":[{"type":"record","name":"Card","fields":[{"name":"n","type":"int"}]},` +
		`{"type":"record","name":"Bank","fields":[{"name":"n","type":"long"}]}]}},` +
		`{"name":"raw","type":"Money","default":{"fields":[{"name":"x"}]}}]}`
	protobufOrder = `syntax="proto3";package shop;message Order{option (a)={b:1;c{d:"};"}};string id=1;` +
		`message Money{int64 cents=1 [(x)={y:2}];} oneof by{string card=2;} map<string,int32> tags=3; // free` + "\n" +
		`enum State{NEW=0;BAD=-1;} reserved 9;} service Shop{rpc Buy(Order)returns(Order);}`
	jsonOrder = `{"properties":{"id":{"type":"string"},"amount":{"properties":{"cents":{"maximum":9}},"required":[]},` +
		`"properties":{"items":{"anyOf":[{"properties":{"a.b":{"const":{"properties":{"x":1}}}}}]}}},` +
		`"$defs":{"State":{"enum":["A"]}},"title":"Order"}`
)

func headings(d Difference) string {
	var all []string
	for _, p := range d.Parts {
		all = append(all, strings.TrimSpace(p.Path+" "+string(p.Change)))
	}
	return strings.Join(all, ", ") + d.Unknown
}

func TestADifferenceNamesItsField(t *testing.T) {
	texts := map[string]string{"AVRO": avroOrder, "PROTOBUF": protobufOrder, "JSON": jsonOrder}
	for _, c := range []struct{ kind, old, new, want string }{
		{"AVRO", `"precision":9`, `"precision":12`, "amount.cents changed"},
		{"AVRO", `"F"]`, `"F","G"]`, "state changed"},
		{"AVRO", `"cents"}`, `"cents"},{"name":"unit","type":"string"}`, "amount.unit added"},
		{"AVRO", `"string"},`, `"string"},{"name":"to","type":{"type":"record","name":"To","fields":[{"name":"zip","type":"int"}]}},`, "to added"},
		{"AVRO", `"name":"id"`, `"name":"key"`, "id removed, key added"},
		{"AVRO", `"type":"string"`, `"type":["null","string"]`, "id changed"},
		{"AVRO", `"long"`, `"double"`, "by.Bank.n changed"},
		{"AVRO", `["null",`, `["null",{"type":"fixed","name":"Gift","size":1},`, "amount.Gift added"},
		{"AVRO", `"name":"Money"`, `"name":"Cash"`, "amount changed"},
		{"AVRO", `"name":"Order"`, `"name":"Sale"`, "changed"},
		{"AVRO", `"x"`, `"y"`, "raw changed"},
		{"AVRO", `"id",`, "\"\\u0069d\" /* the key */ ,\r\n\t", ""},
		{"AVRO", `"id",`, `"id"`, "The second schema is not valid JSON."},
		{"PROTOBUF", `int64`, `sint64`, "Order.Money.cents changed"},
		{"PROTOBUF", `y:2`, `y:3`, "Order.Money.cents changed"},
		{"PROTOBUF", `BAD=-1;`, `BAD=-1;PAID=1;`, "Order.State.PAID added"},
		{"PROTOBUF", `card=2;`, `card=2;Money cash=4;`, "Order.cash added"},
		{"PROTOBUF", `string id=1;`, ``, "Order.id removed"},
		{"PROTOBUF", `string id=1;`, `string id=1;message To{string zip=1;}`, "Order.To added"},
		{"PROTOBUF", `string id`, "\n// the key\nstring id", "Order.id changed"},
		{"PROTOBUF", `free`, `any`, "Order.tags changed"},
		{"PROTOBUF", `b:1`, `b:2`, "Order changed"},
		{"PROTOBUF", `reserved 9`, `reserved 8`, "Order changed"},
		{"PROTOBUF", `returns(`, `returns(stream `, "Shop.Buy changed"},
		{"PROTOBUF", `shop`, `store`, "changed"},
		{"PROTOBUF", `string id=1;`, "string\r\n\tid =\n1 ;;", ""},
		{"PROTOBUF", `reserved 9;}`, ``, "The second schema is not valid Protobuf."},
		{"JSON", `"maximum":9`, `"maximum":9.5`, "amount.cents changed"},
		{"JSON", `[]`, `["cents"]`, "amount.cents changed"},
		{"JSON", `9}},"required":[]`, `9},"unit":{}},"required":["unit"]`, "amount.unit added"},
		{"JSON", `"id":{"type":"string"},`, ``, "id removed"},
		{"JSON", `"x":1`, `"x":2`, `properties."a.b" changed`},
		{"JSON", `["A"]`, `["A","B"]`, "$defs.State changed"},
		{"JSON", `"Order"`, `"Sale"`, "changed"},
	} {
		before := texts[c.kind]
		if got := headings(Compare(c.kind, before, strings.Replace(before, c.old, c.new, 1))); got != c.want {
			t.Errorf("%s with %s for %s: got %q, want %q", c.kind, c.new, c.old, got, c.want)
		}
	}
}

func TestAPartHasItsChangedLinesAndWhatOpensThem(t *testing.T) {
	got := Compare("AVRO", avroOrder, strings.Replace(avroOrder, `"F"]`, `"F","G"]`, 1)).Parts[0].Lines
	want := []Line{{" ", `    "symbols": [`}, {"@", ""}, {" ", `      "D",`}, {" ", `      "E",`}, {" ", `      "F",`},
		{"+", `      "G"`}, {" ", "    ]"}, {" ", "  }"}, {" ", "},"}}
	if !slices.Equal(got, want) {
		t.Errorf("got %q\nwant %q", got, want)
	}
}

func TestAFieldInAnotherPositionHasMoved(t *testing.T) {
	got := headings(Compare("PROTOBUF", "message M{bool a=1;bool b=2;bool c=3;}", "message M{bool b=2;bool c=3;bool a=1;}"))
	if got != "M.a moved" {
		t.Error(got)
	}
}

func TestVersionsCanDifferInTheirReferencesAlone(t *testing.T) {
	d := Compare("AVRO", `"Money"`, `"Money"`)
	d.AddReferences([]string{"a=a:1", "Money=money:1"}, []string{"Money=money:2", "a=a:1"})
	want := []Line{{"-", "reference Money=money:1"}, {"+", "reference Money=money:2"}}
	if len(d.Parts) != 1 || !slices.Equal(d.Parts[0].Lines, want) {
		t.Errorf("%+v", d)
	}
}

func TestLargeSchemasGiveABoundedDifference(t *testing.T) {
	fields := func(n int, kind string) string {
		var b strings.Builder
		for i := range n {
			fmt.Fprintf(&b, "%s f%d = %[2]d;", kind, i+1)
		}
		return "message M {" + b.String() + "}"
	}
	if got := headings(Compare("PROTOBUF", fields(20_000, "bool"), fields(20_001, "bool"))); got != "M.f20001 added" {
		t.Errorf("a change at the end: %.200s", got)
	}
	if d := Compare("PROTOBUF", fields(maxLines+1, "bool"), ""); d.Unknown == "" {
		t.Error("too many lines are compared")
	}
	for name, d := range map[string]Difference{
		"many fields": Compare("PROTOBUF", fields(2000, "bool"), fields(2000, "bytes")),
		"a long line": Compare("JSON", `{}`, `{"title":"`+strings.Repeat("é", maxShown)+`"}`),
		"deep":        Compare("JSON", `{}`, strings.Repeat(`{"not":`, 9000)+"{}"+strings.Repeat("}", 9000)),
	} {
		if size := len(fmt.Sprint(d)); !d.IsCut || size > 2*maxShown {
			t.Errorf("%s: %d bytes, cut: %t", name, size, d.IsCut)
		}
	}
}

var plainName = regexp.MustCompile(`^[^\pC\pZ."]+$`)

// annotate gives each field in a decoded Avro schema or JSON Schema a text in turn, and calls check with the names that
// lead to it.
func annotate(value any, names []string, check func(names []string)) {
	visit := func(field any, name string) {
		if field, ok := field.(map[string]any); ok {
			if !plainName.MatchString(name) {
				name = strconv.Quote(name)
			}
			path := append(slices.Clone(names), name)
			field["description"] = "new"
			check(path)
			delete(field, "description")
			annotate(field, path, check)
		}
	}
	switch value := value.(type) {
	case []any:
		for _, v := range value {
			annotate(v, names, check)
		}
	case map[string]any:
		for key, v := range value {
			switch key {
			case "fields":
				for _, field := range v.([]any) {
					visit(field, field.(map[string]any)["name"].(string))
				}
			case "properties":
				for name, field := range v.(map[string]any) {
					visit(field, name)
				}
			default:
				annotate(v, names, check)
			}
		}
	}
}

func TestEachFieldOfAGeneratedSchemaIsNamed(t *testing.T) {
	branch := regexp.MustCompile(`shop\.(eu\.)?T\d+\.`)
	for kind, generate := range map[string]func(*rand.Rand) schemagen.Schema{"AVRO": schemagen.Avro, "JSON": schemagen.JSON} {
		checked := 0
		for seed := range uint64(300) {
			var tree any
			if err := json.Unmarshal([]byte(generate(rand.New(rand.NewPCG(seed, 0))).Schema.Schema), &tree); err != nil {
				t.Fatal(err)
			}
			before, _ := json.Marshal(tree)
			annotate(tree, nil, func(names []string) {
				checked++
				after, _ := json.MarshalIndent(tree, " ", "\t")
				got := branch.ReplaceAllString(headings(Compare(kind, string(before), string(after))), "")
				if want := strings.Join(names, ".") + " changed"; got != want {
					t.Fatalf("%s, seed %d: got %q, want %q in %s", kind, seed, got, want, before)
				}
			})
		}
		if checked < 100 {
			t.Errorf("%s: only %d fields", kind, checked)
		}
	}
}

func TestEachFieldOfAGeneratedProtobufSchemaIsNamed(t *testing.T) {
	field := regexp.MustCompile(`message (M\d)|(id|value|zip_code|base64|total|other\d|G\d) = `)
	for seed := range uint64(30) {
		text := schemagen.Protobuf(rand.New(rand.NewPCG(seed, 0))).Schema.Schema
		message := ""
		for _, m := range field.FindAllStringSubmatchIndex(text, -1) {
			if m[2] >= 0 {
				message = text[m[2]:m[3]]
				continue
			}
			after := strings.Join(strings.Fields(text[:m[1]]+"70"+text[m[1]:]), " ")
			if got, want := headings(Compare("PROTOBUF", text, after)), message+"."+text[m[4]:m[5]]+" changed"; got != want {
				t.Fatalf("seed %d: got %q, want %q in %s", seed, got, want, text)
			}
		}
	}
}

// FuzzCompare checks that no line gets lost: the merged lines are those of both texts, in their order.
func FuzzCompare(f *testing.F) {
	for seed := range uint64(20) {
		for _, generate := range schemagen.Formats {
			r := rand.New(rand.NewPCG(seed, 0))
			a, b := generate(r), generate(r)
			f.Add(a.Type.String(), []byte(a.Schema.Schema), []byte(b.Schema.Schema))
		}
	}
	f.Add("PROTOBUF", []byte(protobufOrder), []byte(nil))
	f.Fuzz(func(t *testing.T, kind string, before, after []byte) {
		d := Compare(kind, string(before), string(after))
		if d.Unknown != "" {
			return
		}
		if bytes.Equal(before, after) && len(d.Parts) > 0 {
			t.Fatalf("a text differs from itself: %+v", d)
		}
		a, _ := layOut(schema.Type(kind), string(before))
		b, _ := layOut(schema.Type(kind), string(after))
		identify(a, b)
		all := merge(a.lines, b.lines)
		for other, want := range map[byte][]*line{'+': a.lines, '-': b.lines} {
			got := slices.DeleteFunc(slices.Clone(all), func(l *line) bool { return l.mark == other })
			if !slices.EqualFunc(got, want, func(x, y *line) bool { return x.key() == y.key() }) {
				t.Fatalf("the lines without %c are not those of the text", other)
			}
		}
	})
}
