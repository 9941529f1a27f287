package schema

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"klamm/internal/testkit/fuzz"
)

func avroRecord(name string, fields ...string) string {
	return fmt.Sprintf(`{"type":"record","name":%q,"fields":[%s]}`, name, strings.Join(fields, ","))
}

// avroFieldOf returns a field. More attributes may follow its type.
func avroFieldOf(name, typ string) string { return fmt.Sprintf(`{"name":%q,"type":%s}`, name, typ) }

func TestAvroHasOneSpelling(t *testing.T) {
	for _, c := range []struct{ text, want string }{
		{`{"type":"string"}`, `"string"`},
		{"\uFEFF// a licence\r\n[ \"null\", /* \"long\", */ {\"type\": \"int\"} ]\r\n", `["null","int"]`},
		{`{"scale":2,"precision":9,"logicalType":"decimal","type":"bytes"}`,
			`{"type":"bytes","logicalType":"decimal","precision":9,"scale":2}`},
		{`{"aliases":["a.F","b.G"],"z":{"b":1e3,"a":"<\u00fc>//"},"default":"X","symbols":["Y","X"],
			"doc":"d","name":"a.E","type":"enum"}`,
			`{"type":"enum","name":"E","namespace":"a","doc":"d","symbols":["Y","X"],"default":"X",` +
				`"z":{"a":"<ü>//","b":1000.0},"aliases":["F","b.G"]}`},
		{avroRecord("a.R", `{"tag":1,"aliases":["g"],"order":"IGNORE","default":null,"doc":"",
			"type":["null",{"type":"a.R"}],"name":"f"}`),
			`{"type":"record","name":"R","namespace":"a","fields":[{"name":"f","type":["null","R"],` +
				`"doc":"","default":null,"order":"ignore","aliases":["g"],"tag":1}]}`},
	} {
		s := mustParse(t, Avro, c.text)
		if s.Text() != c.want {
			t.Errorf("%s:\ngot  %s\nwant %s", c.text, s.Text(), c.want)
		}
		checkText(t, Avro, s)
	}
}

func TestAvroNormalizesOnlyTheOrderOfAliases(t *testing.T) {
	a := mustParse(t, Avro, `{"type":"enum","name":"E","symbols":["X","Y"],"aliases":["G","F"]}`)
	b := mustParse(t, Avro, `{"type":"enum","name":"E","symbols":["X","Y"],"aliases":["F","G"]}`)
	c := mustParse(t, Avro, `{"type":"enum","name":"E","symbols":["Y","X"],"aliases":["F","G"]}`)
	if a.Text() == b.Text() || a.Normalized() != b.Normalized() || b.Normalized() == c.Normalized() {
		t.Errorf("%s\n%s\n%s", a.Normalized(), b.Normalized(), c.Normalized())
	}
}

func TestAvroReferencesStayNames(t *testing.T) {
	card := func(typ string) Source { return Source{"pay.Card", avroRecord("pay.Card", avroFieldOf("number", typ))} }
	order := avroRecord("Order", avroFieldOf("card", `"pay.Card"`))
	s := mustParse(t, Avro, order, card(`"long"`))
	if s.Text() != order {
		t.Errorf("got %s", s.Text())
	}
	wantProblems(t, "a changed reference", Problems(mustParse(t, Avro, order, card(`"int"`)), s),
		"Order.card.number: the writer has long")
	_, err := Parse(Avro, order, []Source{card(`"Missing"`)}, New)
	wantError(t, order, err, `reference "pay.Card": Card.number: the type "Missing" is not defined`)
}

func TestAvroErrorsNameTheirPlace(t *testing.T) {
	in := func(typ string) string { return avroRecord("R", avroFieldOf("f", typ)) }
	for text, want := range map[string]string{
		" ":                             "the schema is empty",
		"{\r\n \"ü\": x}":               "line 2, column 7: invalid JSON",
		"[\n\"int\"":                    "line 2, column 6: the JSON ends too early",
		`"int" /* a`:                    "line 1, column 7: the comment has no end",
		`"int" "long"`:                  "line 1, column 7: more text follows",
		strings.Repeat("[", MaxBytes):   "line 1, column 101: more than 100 brackets",
		`{"type":"record","name":"R"}`:  `R: the record "R" needs "fields"`,
		avroRecord("a-b.R"):             `the namespace "a-b" is invalid`,
		avroRecord("R", `{"name":"f"}`): `R.f: the field needs "type"`,
		avroRecord("R", repeat(2, ",", avroFieldOf("f", `"int"`))):   `R: the record has two fields named "f"`,
		in(`{"type":"array","items":{"type":"map","values":"Int"}}`): `R.f[]{}: the type "Int" is not defined`,
		in(`["int",{"type":"int","logicalType":"date"}]`):            `R.f: the union has "int" twice`,
		in(`[["int"]]`):     "R.f: a union contains a union",
		in(`7`):             "R.f: 7 is not a type",
		in(avroRecord("R")): `R.f: the type "R" is defined inside itself`,
		in(`{"type":"fixed","name":"F","size":-1}`):                    `R.f: the fixed "F" needs "size"`,
		in(`{"type":"enum","name":"E","symbols":["A","A"]}`):           `R.f: the enum "E" has the symbol "A" twice`,
		in(`{"type":"enum","name":"E","symbols":["A"],"default":"B"}`): `R.f: the default "B" is not a symbol`,
		in(`"string","default":null`):                                  `R.f: the default null does not fit string; put the type in a union`,
		in(`["null","int"],"default":3000000000`):                      "R.f: the default 3000000000 does not fit [null, int]",
		in(`"R","default":{}`):                                         "R.f: the default takes too long to check, or contains itself",
	} {
		_, err := Parse(Avro, text, nil, New)
		wantError(t, text, err, want)
	}
}

func TestStoredAvroMayHaveFlaws(t *testing.T) {
	for _, text := range []string{
		avroRecord("db-1.R", avroFieldOf("a b", `"int"`)),
		avroRecord("R", avroFieldOf("f", `"string","default":null`)),
		avroRecord("R", avroFieldOf("f", `"F"`), avroFieldOf("g", `{"type":"fixed","name":"F","size":1}`)),
		avroRecord("R", `{"name":"f","type":"array","items":"int"}`),
		strings.Repeat(`{"type":"array","items":`, 2*MaxDepth) + `"int"` + strings.Repeat("}", 2*MaxDepth),
	} {
		if _, err := Parse(Avro, text, nil, New); err == nil {
			t.Errorf("%.100s is accepted as new", text)
		}
		s, err := Parse(Avro, text, nil, Stored)
		if err == nil {
			_, err = CompiledAvro(s)
		}
		if err != nil {
			t.Errorf("%.100s: %v", text, err)
		}
	}
}

func TestTheGoLibraryGetsWhatItAccepts(t *testing.T) {
	s := mustParse(t, Avro, avroRecord("R",
		avroFieldOf("a", `{"type":"bytes","logicalType":"decimal"},"aliases":["b"]`),
		avroFieldOf("b", `"int","default":7`)))
	all, err := CompiledAvro(s)
	if err != nil {
		t.Fatal(err)
	}
	if data, err := all[0].Encode(map[string]any{"a": []byte("x"), "b": 7}); string(data) != "\x02x\x0e" {
		t.Errorf("%q, %v", data, err)
	}
	if got := all[0].Root().Fields[1].Props[AvroDefault]; got != "7" {
		t.Errorf("the default is %v", got)
	}
}

// TestApacheAvroAgreesOnCompatibility compares these rules with Java's.
func TestAvroCompatibility(t *testing.T) {
	r, f := avroRecord, avroFieldOf
	enum := func(rest string) string { return `{"type":"enum","name":"E","symbols":` + rest + "}" }
	list := func(value string) string { return r("L", f("next", `["null","L"]`), f("value", value)) }
	for name, c := range map[string]struct {
		reader, writer string
		want           []string
	}{
		"a promotion":        {`"double"`, `"int"`, nil},
		"bytes for a string": {`"bytes"`, `"string"`, nil},
		"a narrower number":  {`"int"`, `"long"`, []string{": the writer has long, which the reader's int cannot read"}},
		"another decimal": {`{"type":"bytes","logicalType":"decimal","precision":4}`,
			`{"type":"bytes","logicalType":"decimal","precision":9}`, nil},
		"a removed field":      {r("R"), r("R", f("a", `"int"`)), nil},
		"a field with default": {r("R", f("a", `"int","default":0`)), r("R"), nil},
		"a nullable field":     {r("R", f("a", `["null","int"]`)), r("R"), []string{"R.a: this field needs a default in the reader"}},
		"a renamed field":      {r("R", f("b", `"int","aliases":["a"]`)), r("R", f("a", `"int"`)), nil},
		"two matches": {r("R", f("b", `"int","aliases":["a"]`)), r("R", f("a", `"int"`), f("b", `"int"`)),
			[]string{"R.b: the name and the aliases"}},
		"another namespace": {r("a.R"), r("b.R"), nil},
		"another name":      {r("S"), r("R"), []string{"S: the writer has record R, which the reader's record S cannot read unless"}},
		"an alias":          {`{"type":"record","name":"b.S","aliases":["a.R"],"fields":[]}`, r("a.R"), nil},
		"an alias elsewhere": {`{"type":"record","name":"b.S","aliases":["R"],"fields":[]}`, r("a.R"),
			[]string{"S: the writer has record a.R"}},
		"a new symbol": {enum(`["A","B"]`), enum(`["B"]`), nil},
		"removed symbols": {enum(`["A"]`), enum(`["C","A","B"]`),
			[]string{"E: the reader's enum E needs a default, or these symbols of the writer: C, B"}},
		"a default symbol": {enum(`["A"],"default":"A"`), enum(`["A","B"]`), nil},
		"another size": {`{"type":"fixed","name":"F","size":2}`, `{"type":"fixed","name":"F","size":1}`,
			[]string{"F: fixed F has 1 bytes in the writer and 2"}},
		"a new union": {`["null","long"]`, `"int"`, nil},
		"a removed branch": {`["int","string"]`, `["null","int"]`,
			[]string{": the writer has null, which the reader's [int, string] cannot read"}},
		"namesakes in a union": {"[" + r("a.R", f("x", `"int"`)) + "," + r("b.R") + "]", r("a.R"), nil},
		"recursion":            {list(`"long"`), list(`"int"`), nil},
		"a fault in recursion": {list(`"int"`), list(`"long"`), []string{"L.value: the writer has long"}},
		"all problems": {
			r("Order", f("id", `"int"`), f("items",
				`{"type":"array","items":["null",`+r("Item", f("price", `"int"`), f("sku", `"string"`))+`]}`)),
			r("Order", f("id", `"string"`),
				f("items", `{"type":"array","items":["null",`+r("Item", f("price", `"double"`))+`]}`)),
			[]string{"Order.id: the writer has string", "Order.items[].price: the writer has double",
				"Order.items[].sku: this field needs a default in the reader"}},
		// B seems readable while a.A is compared, but contains it.
		"a wrong assumption": {
			r("R", f("u", "["+r("a.A", f("b", r("B", f("a", `["null","A"]`))), f("x", `"int"`))+","+r("b.A")+"]"),
				f("v", `"a.B"`)),
			r("R", f("u", r("a.A", f("b", r("B", f("a", `["null","A"]`))))), f("v", `"a.B"`)),
			[]string{"R.v.a.x: this field needs a default in the reader"}},
	} {
		wantProblems(t, name, Problems(mustParse(t, Avro, c.reader), mustParse(t, Avro, c.writer)), c.want...)
	}
}

func TestLargeAvroHasBounds(t *testing.T) {
	r, f := avroRecord, avroFieldOf
	const tooMany = "too many pairs"
	doubling := func(leaf string) string {
		return "[" + r("R0", f("a", leaf)) + "," + repeat(2000, ",",
			r("R%[2]d", f("a", `"R%[1]d"`), f("b", `["null","R%[1]d"]`))) + "]"
	}
	namesakes := func(field string) string { return "[" + repeat(10_000, ",", r("n%[1]d.R", f(field, `"int"`))) + "]" }
	chain := func(n int) string {
		return r("R", f("all", "["+r("n0.R")+","+repeat(n, ",", r("n%[2]d.R", f("a", `"n%[1]d.R"`)))+"]"),
			f("z", fmt.Sprintf(`"n%d.R"`, n)))
	}
	for name, c := range map[string]struct{ reader, writer, last string }{
		"a wide record": {r("R", repeat(30_000, ",", f("a%[1]d", `"long"`))),
			r("R", repeat(30_000, ",", f("a%[1]d", `"int"`))), ""},
		"many problems":   {r("R", repeat(30_000, ",", f("a%[1]d", `"int"`))), r("R"), "more problems"},
		"a wide union":    {"[" + repeat(20_000, ",", r("R%[1]d")) + "]", "[" + repeat(20_000, ",", r("R%[1]d")) + "]", ""},
		"doubling":        {doubling(`"long"`), doubling(`"int"`), ""},
		"doubling faults": {doubling(`"int"`), doubling(`"long"`), "the writer has long"},
		"namesakes":       {namesakes("a%[1]d"), namesakes("a%[1]d"), tooMany},
		"many aliases": {"[" + repeat(100, ",",
			`{"type":"fixed","name":"n%[1]d.R","size":1,"aliases":[`+strings.Repeat(`"x.A",`, 1500)+`"B"]}`) + "]",
			"[" + repeat(10_000, ",", r("n%[1]d.R")) + "," + r("x.A") + "]", "more problems"},
		"a long chain": {r("R", f("z", r("x.R", f("a", `["null","R"],"default":null`)))), chain(10_000), tooMany},
		"pairs": {"[" + repeat(5000, ",", r("r%[1]d.R", f("a%[1]d", `"int"`))) + "]",
			"[" + repeat(5000, ",", r("w%[1]d.R", f("a%[1]d", `"int"`))) + "]", tooMany},
	} {
		t.Run(name, func(t *testing.T) {
			wantBounded(t, 200, func() {
				var last string
				if problems := Problems(mustParse(t, Avro, c.reader), mustParse(t, Avro, c.writer)); len(problems) > 0 {
					last = problems[len(problems)-1].Reason
				}
				if !strings.Contains(last, c.last) || c.last == "" && last != "" {
					t.Errorf("the last problem is %q, want %q", last, c.last)
				}
			})
		})
	}
}

func TestAChainOfReferencesIsCompiledOnce(t *testing.T) {
	references := []Source{{"R0", avroRecord("R0", repeat(2000, ",", avroFieldOf("a%[1]d", `"int"`)))}}
	for i := 1; i < MaxReferences; i++ {
		name := fmt.Sprint("R", i)
		references = append(references, Source{name, avroRecord(name, avroFieldOf("a", fmt.Sprintf(`"R%d"`, i-1)))})
	}
	wantBounded(t, 100, func() {
		if _, err := CompiledAvro(mustParse(t, Avro, `["R99"]`, references...)); err != nil {
			t.Error(err)
		}
	})
}

func TestHostileAvroIsRefused(t *testing.T) {
	r, f := avroRecord, avroFieldOf
	twins := r("A", f("x", `["A",`+r("B", f("x", `["A","B"]`))+"]"))
	for name, c := range map[string]struct{ text, want string }{
		"an exponential default": {r("R", f("f",
			twins+`,"default":`+strings.Repeat(`{"x":`, 60)+"1"+strings.Repeat("}", 60))), "too long to check"},
		"a long namespace": {r(strings.Repeat("n", 400_000)+".R", repeat(8000, ",", f("a%[1]d", r("R%[1]d")))),
			"more than 1000 bytes"},
	} {
		t.Run(name, func(t *testing.T) {
			wantBounded(t, 50, func() {
				_, err := Parse(Avro, c.text, nil, New)
				wantError(t, name, err, c.want)
			})
		})
	}
}

func FuzzAvro(f *testing.F) {
	const all = `{"type":"record","name":"a.R","aliases":["b.S"],"fields":[{"name":"a","aliases":["z"],"order":"ignore","default":{},
		"type":{"type":"map","values":["null","R",{"type":"enum","name":"E","namespace":"","symbols":["x"],"default":"x"}]}}, // c
		{"name":"b","type":{"type":"fixed","name":"F","size":1,"logicalType":"decimal","precision":2},"default":"a"},
		{"name":"c","type":{"type":"array","items":["E","double"]},"default":[1e9],"doc":"\n"}]}`
	f.Add(all, all)
	f.Add(`["int",`+avroRecord("R")+"]", `"long"`)
	f.Fuzz(func(t *testing.T, reader, writer string) {
		fuzz.LimitAllocations(t, fuzz.Small, len(reader)+len(writer))
		stored, err := Parse(Avro, reader, nil, Stored)
		if s, strictErr := Parse(Avro, reader, nil, New); strictErr == nil {
			if err != nil || stored.Text() != s.Text() {
				t.Fatalf("it is another schema when it is stored: %v", err)
			}
			checkText(t, Avro, s)
			wantProblems(t, "with itself", withoutAmbiguity(Problems(s, stored)))
		}
		if err != nil {
			if strings.Contains(err.Error(), "the parser failed") {
				t.Fatal(err)
			}
			return
		}
		if w, err := Parse(Avro, writer, nil, Stored); err == nil {
			Problems(stored, w)
		}
	})
}

// withoutAmbiguity removes the one problem that a schema can have with itself.
func withoutAmbiguity(problems []Problem) []Problem {
	return slices.DeleteFunc(problems, func(p Problem) bool { return strings.Contains(p.Reason, "match both") })
}

func TestTwoReferencesMayDefineTheSameRecord(t *testing.T) {
	event := func(name, cents string) Source {
		return Source{name, `{"type":"record","name":"` + name + `","fields":[{"name":"total","type":{"type":"record",` +
			`"name":"Money","doc":"in ` + name + `","fields":[{"name":"cents","type":"` + cents + `"},` +
			`{"name":"unit","type":{"type":"enum","name":"Unit","symbols":["EUR"]}}]}}]}`}
	}
	s := mustParse(t, Avro, `["Placed","Paid"]`, event("Placed", "long"), event("Paid", "long"))
	if _, err := CompiledAvro(s); err != nil {
		t.Error(err)
	}
	_, err := Parse(Avro, `["Placed","Paid"]`, []Source{event("Placed", "long"), event("Paid", "int")}, New)
	wantError(t, "two kinds of money", err, `reference "Paid": Paid.total: the type "Money" is defined twice, in different ways`)
}

func TestAGeneratedAvroClassIsItsSchemaWithReferences(t *testing.T) {
	const address = `{"type":"record","name":"Address","namespace":"geo","fields":[{"name":"zip","type":"string"}]}`
	customer := func(first string) string {
		return `{"type":"record","name":"Customer","namespace":"shop","fields":[{"name":"home","type":` + first +
			`},{"name":"work","type":["null","geo.Address"]}]}`
	}
	stored := mustParse(t, Avro, customer(`"geo.Address"`), Source{"geo.Address", address}).Identity()
	if !mustParse(t, Avro, customer(address)).Identity().IsWhole(stored) {
		t.Error("the class is another schema")
	}
	if mustParse(t, Avro, customer(strings.Replace(address, "string", "int", 1))).Identity().IsWhole(stored) {
		t.Error("a class with another address is the same")
	}
}
