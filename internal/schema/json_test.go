package schema

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const (
	jsonSchema4    = `"$schema":"http://json-schema.org/draft-04/schema#"`
	jsonSchema6    = `"$schema":"http://json-schema.org/draft-06/schema#"`
	jsonSchema2019 = `"$schema":"https://json-schema.org/draft/2019-09/schema"`
	jsonSchema2020 = `"$schema":"https://json-schema.org/draft/2020-12/schema"`
)

func mustParseJSON(t testing.TB, text string, references ...Source) Schema {
	t.Helper()
	s, err := Parse(JSON, text, references, New)
	if err != nil {
		t.Fatalf("%s: %v", clipped(text), err)
	}
	return s
}

// wantJSONError checks that err has the text, or is nil if the text is empty.
func wantJSONError(t *testing.T, input string, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("%s: the error is %v, want %q", clipped(input), err, want)
	}
}

func TestJSONSpellings(t *testing.T) {
	for _, c := range []struct{ input, text, normalized string }{
		{
			"\uFEFF{\r\n \"type\": [\"string\", \"null\"],\r\n \"required\": [\"b\", \"a\"], \"maximum\": 1.50e3 }\r\n",
			`{"type":["string","null"],"required":["b","a"],"maximum":1.50e3}`,
			`{"maximum":1.50e3,"required":["a","b"],"type":["null","string"]}`,
		},
		{
			`{"default":{"required":["b","a"]},"enum":[9007199254740993,[2,1]],"anyOf":[true,{}]}`, "",
			`{"anyOf":[true,{}],"default":{"required":["b","a"]},"enum":[9007199254740993,[2,1]]}`,
		},
		{`{"title":"\u00e9 \/ <\u000a\u001f> \ud83d\ude00"}`, `{"title":"é / <\n\u001F> 😀"}`, ""},
		{`{"title":"\ud800"}`, "", ""},
		{` true `, `true`, ""},
	} {
		if c.text == "" {
			c.text = c.input
		}
		if c.normalized == "" {
			c.normalized = c.text
		}
		s := mustParseJSON(t, c.input)
		if s.Text() != c.text || s.Normalized() != c.normalized {
			t.Errorf("%s: the text is %s and normalized %s", c.input, s.Text(), s.Normalized())
		}
	}
}

func TestJSONErrorsNameTheirPlace(t *testing.T) {
	for text, want := range map[string]string{
		"":                                    "line 1, column 1: it is empty",
		"{\r\n  \"é\": 1,\r\n  \"é\": 2}":     `line 3, column 3: the object has the key "é" twice`,
		"{\n  \"é\": 1,}":                     "line 2, column 10: not valid JSON: there is a comma before }",
		"{\"a\":\n[\n":                        "line 2, column 2: the JSON ends too early",
		"{} {}":                               "line 1, column 4: not valid JSON: more text follows its end",
		"{\"title\":\"\xff\"}":                "line 1, column 11: the text is not UTF-8",
		`{"maximum":1e1000000000}`:            "line 1, column 12: a number may have at most",
		`"string"`:                            "at the top level: a schema must be an object or a boolean",
		`{"properties":{"a/b":{"type":1}}}`:   "at /properties/a~1b/type: it must be an array or a string, and is an integer",
		`{"anyOf":[{"type":"int"}]}`:          `at /anyOf/0/type: "int" is not a type`,
		`{"oneOf":[]}`:                        "at /oneOf: it must have at least one schema",
		`{"$defs":{"a":{"minLength":-1}}}`:    "at /$defs/a/minLength: it must not be negative",
		`{"multipleOf":0}`:                    "at /multipleOf: it must be more than 0",
		`{"required":true}`:                   "at /required: it must be an array",
		`{"exclusiveMinimum":true}`:           "at /exclusiveMinimum: as a boolean it needs minimum",
		`{"pattern":"(a"}`:                    "at /pattern: the pattern is not a regular expression",
		`{"items":{"$ref":"#/$defs/a"}}`:      `at /items/$ref: there is no schema at "#/$defs/a"`,
		`{"$ref":"#"}`:                        "at /$ref: it leads into a cycle",
		`{"anyOf":[{"not":{"$ref":"#"}}]}`:    "at /anyOf/0/not/$ref: it leads into a cycle",
		`{` + jsonSchema2020 + `,"items":[]}`: "at /items: a schema must be an object or a boolean",
	} {
		_, err := Parse(JSON, text, nil, New)
		wantJSONError(t, text, err, want)
	}
}

func TestJSONStoredSchemasMayHaveFlaws(t *testing.T) {
	text := `{"$schema":"x","type":"string","type":"object","title":1,"properties":{"a":{"required":true,"pattern":"("}}}`
	s, err := Parse(JSON, text, nil, Stored)
	if err != nil {
		t.Fatal(err)
	}
	for document, want := range map[string]string{`{}`: "", `""`: "must be an object", `{"a":""}`: "cannot be used"} {
		wantJSONError(t, document, Validate(s, []byte(document)), want)
	}
}

func TestJSONValidation(t *testing.T) {
	const pets = `{"oneOf":[{"properties":{"age":{"minimum":0},"kind":{"const":"cat"}}},{"properties":{"kind":{"const":"dog"}}}]}`
	const closed = `{` + jsonSchema2020 + `,"anyOf":[{"properties":{"a":{"const":1}}},true],"unevaluatedProperties":false}`
	for _, c := range [][3]string{
		{`{"properties":{"a":{"items":{"type":"integer"}}}}`, `{"a":[1.0,"x"]}`, "at /a/1: it must be an integer, and is a string"},
		{`{"required":["a"]}`, `{}`, `at the top level: the required property "a" is missing`},
		{`{"additionalProperties":false}`, `{"a\n":1}`, `at /a\n: the schema has no such property`},
		{`{"anyOf":[{"type":"null"},{"maxLength":1}]}`, `"😀😀"`, "characters must be at most 1, and is 2"},
		{pets, `{"age":-1,"kind":"cat"}`, "at /age: it must be at least 0"},
		{pets, `{"kind":"cow"}`, "matches none of the schema's 2 alternatives"},
		{pets, `{}`, "matches the alternatives 0 and 1"},
		{`{"enum":[{"a":1,"b":2}]}`, `{"b":2.0,"a":10e-1}`, ""},
		{`{"maximum":9007199254740992}`, `9007199254740993`, "it must be at most 9007199254740992"},
		{`{"multipleOf":0.01}`, `19.99`, ""},
		{`{"multipleOf":3}`, `1e999999999`, "a multiple of 3"},
		{`{"multipleOf":1e-999999999,"minimum":-1e999999999}`, `1e999999999`, ""},
		{`{"pattern":"^(?!a)\\w+$"}`, `"ba"`, ""},
		{`{"pattern":"^(?!a)\\w+$"}`, `"ab"`, "must match the pattern"},
		{`{"pattern":"^\\d$"}`, `"1\n"`, "must match the pattern"},
		{`{"pattern":"^(?P<n>\\p{L})\\-$"}`, `"é-"`, ""},
		{`{"format":"date"}`, `"x"`, ""},
		{`{"maximum":1,"exclusiveMaximum":true}`, `1`, "less than 1"},
		{`{` + jsonSchema4 + `,"minimum":1,"exclusiveMinimum":true,"const":1}`, `1`, "more than 1"},
		{`{` + jsonSchema6 + `,"if":true,"then":false}`, `1`, ""},
		{`{"$ref":"#/$defs/a","type":"string","$defs":{"a":{}}}`, `1`, ""},
		{`{` + jsonSchema2019 + `,"$ref":"#/$defs/a","type":"string","$defs":{"a":{}}}`, `1`, "must be a string"},
		{`{` + jsonSchema2020 + `,"prefixItems":[{}],"items":false}`, `[1,2]`, "at /1: the schema allows no value here"},
		{closed, `{"a":1}`, ""},
		{closed, `{"a":2}`, "at /a: "},
		{`{}`, "\uFEFF{}\r\n", ""},
		{`{}`, `{"a":1,"a":2}`, "line 1, column 8: the object has the key"},
	} {
		wantJSONError(t, c[0]+" "+c[1], Validate(mustParseJSON(t, c[0]), []byte(c[1])), c[2])
	}
}

func TestJSONReferences(t *testing.T) {
	const number = `{"type":"number"}`
	for _, c := range []struct {
		text       string
		references []Source
	}{
		{`{"$ref":"n.json"}`, []Source{{"n.json", number}}},
		{`{"$ref":"./n.json#"}`, []Source{{"n.json", number}}},
		{`{"$ref":"com.acme.N"}`, []Source{{"com.acme.N", number}}},
		{`{"$id":"https://a.example/x/r.json","$ref":"n.json"}`, []Source{{"https://a.example/x/n.json", number}}},
		{`{"$id":"https://a.example/x/r.json","$ref":"/x/n.json"}`, []Source{{"n.json", number}}},
		{`{"$ref":"urn:n"}`, []Source{{"n", `{"$id":"urn:n","type":"number"}`}}},
		{`{"$ref":"n#/x/a%20b"}`, []Source{{"n", `{"x":{"a b":{"$ref":"#/y"}},"y":` + number + `}`}}},
		{`{"$ref":"n#a"}`, []Source{{"n", `{` + jsonSchema2020 + `,"$defs":{"b":{"$anchor":"a","type":"number"}}}`}}},
		{`{"$ref":"d/m"}`, []Source{{"d/n", number}, {"d/m", `{"$ref":"n"}`}}},
		{`{"$id":"urn:same","$ref":"n"}`, []Source{{"n", `{"$id":"urn:same","$ref":"#/a","a":` + number + `}`}}},
		{
			`{` + jsonSchema2020 + `,"$ref":"n","$defs":{"t":{"$dynamicAnchor":"t","type":"number"}}}`,
			[]Source{{"n", `{` + jsonSchema2020 + `,"$dynamicRef":"#t","$defs":{"t":{"$dynamicAnchor":"t"}}}`}},
		},
	} {
		s := mustParseJSON(t, c.text, c.references...)
		wantJSONError(t, c.text, Validate(s, []byte(`1`)), "")
		wantJSONError(t, c.text, Validate(s, []byte(`""`)), "must be a number")
	}
	_, err := Parse(JSON, `{}`, []Source{{"n", `{"$ref":"m"}`}}, New)
	wantJSONError(t, "n", err, `reference "n": at /$ref: "m" is not among the references`)
}

func TestJSONReferenceIsNotReadFromAFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a.json")
	err := os.WriteFile(path, []byte(`{}`), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	for _, address := range []string{path, "file://" + path} {
		_, err := Parse(JSON, fmt.Sprintf(`{"$ref":%q}`, address), nil, New)
		wantJSONError(t, address, err, "is not among the references")
	}
}

func TestAnUnknownDialectIsDraft7(t *testing.T) {
	s := mustParse(t, JSON, `{"$schema":"http://iglucentral.com/schemas/com.snowplowanalytics.self-desc/schema/jsonschema/1-0-0#",
		"self":{"vendor":"shop"},"if":{"type":"string"},"then":{"minLength":2}}`)
	if Validate(s, []byte(`"ab"`)) != nil || Validate(s, []byte(`"a"`)) == nil {
		t.Error("the keyword if has no effect")
	}
}
