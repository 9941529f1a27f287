package schema

import (
	"fmt"
	"strings"
	"testing"
)

func closedJSON(properties string, more ...string) string {
	return `{"type":"object","additionalProperties":false,"properties":{` + properties + `}` + strings.Join(more, "") + `}`
}

func taggedJSON(tag, properties string) string {
	return `{"type":"object","required":["kind"],"properties":{"kind":{"const":"` + tag + `"}` + properties + `}}`
}

// wantJSONProblems compares each problem with "path: beginning of the reason".
func wantJSONProblems(t *testing.T, reader, writer Schema, want ...string) {
	t.Helper()
	got := Problems(reader, writer)
	ok := len(got) == len(want)
	for i := 0; ok && i < len(got); i++ {
		ok = strings.HasPrefix(got[i].Path+": "+got[i].Reason, want[i])
	}
	if !ok {
		t.Errorf("writer %s\nreader %s\n got %q\nwant %q", clipped(writer.Text()), clipped(reader.Text()), got, want)
	}
}

// In each case the new schema accepts more than the old one. So it reads the old one, but not the other way round.
func TestJSONEvolutions(t *testing.T) {
	const text, integer, number = `{"type":"string"}`, `{"type":"integer"}`, `{"type":"number"}`
	tree := func(value string) string {
		return `{"$ref":"#/$defs/n","$defs":{"n":` + closedJSON(`"v":`+value+`,"kids":{"items":{"$ref":"#/$defs/n"}}`) + `}}`
	}
	derived := func(more string) string {
		return `{` + jsonSchema2020 + `,"allOf":[{"properties":{"a":true}}],"properties":{` + more + `},"unevaluatedProperties":false}`
	}
	list := func(keyword string, items ...string) string {
		return `{"` + keyword + `":[` + strings.Join(items, ",") + `]}`
	}
	cat, dog := taggedJSON("cat", `,"lives":`+integer), taggedJSON("dog", "")
	for _, c := range [][]string{
		{closedJSON(`"a":` + text), closedJSON(`"a":` + text + `,"b":` + text), "b: the writer has this property, and the reader forbids"},
		{`{"properties":{"a":` + text + `}}`, `{}`, "a: the reader adds this property to an open content model"},
		{closedJSON(""), `{"type":"object"}`, ": the writer allows properties that it does not name"},
		{`{"required":["a","b"]}`, `{"required":["b"]}`, "a: the reader requires this property"},
		{integer, number, ": the writer allows a number with a fraction, and the reader only an integer"},
		{text, `{"type":["string","null"]}`, ": the writer allows null, and the reader only a string"},
		{text, list("anyOf", text, `{"type":"null"}`), ": the writer allows null"},
		{cat, list("oneOf", `{"type":"null"}`, cat), ": the writer allows null"},
		{`{"enum":["a",1]}`, `{"enum":[1.0,"b","c","a"]}`, `: the writer allows "b", "c", and the reader does not`},
		{`{"const":"a"}`, text, `: the reader's value must be "a"`},
		{`{"minimum":1,"maximum":2}`, `{"minimum":0,"exclusiveMaximum":3}`, ": the reader's number must be at least 1", ": the reader's number must be at most 2"},
		{`{"type":"integer","exclusiveMinimum":0}`, `{"type":"number","minimum":1}`, ": the writer allows a number with"},
		{`{"type":"integer","minimum":1,"maximum":2}`, `{"enum":[1,2,3]}`, ": the writer allows 3"},
		{`{"maximum":1e999999998}`, `{"maximum":1e999999999}`, ": the reader's number must be at most 1e999999998"},
		{`{"multipleOf":0.1}`, `{"multipleOf":0.01}`, ": the reader's number must be a multiple of 0.1"},
		{`{"maxLength":5,"minItems":2}`, `{"maxLength":6,"minItems":1}`, ": the reader's minItems is 2", ": the reader's maxLength is 5"},
		{`{"format":"date"}`, `{}`, `: the reader has the format "date"`},
		{`{"pattern":"^a"}`, list("anyOf", `{"pattern":"^a"}`, `{"pattern":"^b"}`), ": klamm cannot decide whether all strings"},
		{`{"items":` + integer + `,"uniqueItems":true}`, `{"items":` + number + `}`, "[]: the writer allows a number", ": the reader has uniqueItems"},
		{`{"items":[` + text + `],"additionalItems":false}`, `{"items":[` + text + `,` + text + `],"additionalItems":false}`, "[1]: the writer allows a string, and the reader allows no value"},
		{`{"contains":` + integer + `}`, `{"contains":` + number + `}`, ": klamm cannot decide"},
		{`{"additionalProperties":` + integer + `}`, `{"additionalProperties":` + number + `}`, "{}: the writer allows a number"},
		{`{"patternProperties":{"^a":` + integer + `}}`, `{"patternProperties":{"^a":` + number + `}}`, "{}: the writer allows a number"},
		{closedJSON("", `,"patternProperties":{"^a":`+integer+`}`), closedJSON("", `,"patternProperties":{"^a":`+number+`}`), "{}: the writer allows a number"},
		{`{"propertyNames":{"maxLength":1}}`, `{"propertyNames":{"maxLength":2}}`, ": klamm cannot decide"},
		{tree(integer), tree(number), "v: the writer allows a number"},
		{list("oneOf", cat, dog), list("oneOf", dog, taggedJSON("cow", ""), cat), `: the reader has no alternative for the writer's object whose "kind" is "cow"`},
		{list("oneOf", cat, dog), list("oneOf", taggedJSON("cat", `,"lives":`+number), dog), "lives: the writer allows a number"},
		{list("oneOf", integer, number), list("anyOf", integer, number), ": klamm cannot decide whether a value of the writer matches both"},
		{list("allOf", cat, `{"required":["a"]}`), list("allOf", cat), "a: the reader requires"},
		{derived(""), derived(`"b":` + text), "b: the writer has this property, and the reader forbids it, because its unevaluatedProperties"},
		{`{"dependencies":{"a":["b","c"]}}`, `{"dependencies":{"a":["b"]}}`, ": klamm cannot decide", "c: the reader requires"},
		{`{"if":{"minimum":0},"then":` + integer + `}`, `{"if":{"minimum":0},"then":` + number + `}`, ": klamm cannot decide", ": the writer allows a number"},
		{`{"type":"string","not":{"enum":["a","b"]}}`, `{"type":"string","not":{"const":"a"}}`, `: klamm cannot decide whether the writer allows a value`},
		{
			closedJSON(`"a":` + closedJSON(`"b":{"items":`+integer+`},"c":`+text)), closedJSON(`"a":` + closedJSON(`"b":{"items":`+number+`},"c":{}`)),
			"a.b[]: the writer allows a number", "a.c: the writer allows an object, an array, a number, a boolean or null, and",
		},
	} {
		old, wider := mustParseJSON(t, c[0]), mustParseJSON(t, c[1])
		wantJSONProblems(t, wider, old)
		wantJSONProblems(t, old, wider, c[2:]...)
	}
}

func TestJSONUnchangedRulesPass(t *testing.T) {
	const hard = `"oneOf":[{"pattern":"a"},{"pattern":"b"},{"not":{"$ref":"#/$defs/%s"}}],"if":{"multipleOf":3},"else":{"minimum":2}`
	schema := func(name, more string) Schema {
		return mustParseJSON(t, `{`+fmt.Sprintf(hard, name)+`,"$defs":{"`+name+`":{"items":{"$ref":"#"}}}`+more+`}`)
	}
	wantJSONProblems(t, schema("a", `,"title":"A"`), schema("b", `,"description":"B","default":1`))
	wantJSONProblems(t, schema("a", `,"maxItems":2`), schema("b", `,"maxItems":1`))
}

func TestJSONChangedReferenceIsCompared(t *testing.T) {
	const text = `{"properties":{"zip":{"$ref":"zip"}}}`
	wantJSONProblems(t, mustParseJSON(t, text, Source{"zip", `{"type":"integer"}`}),
		mustParseJSON(t, text, Source{"zip", `{"type":"string"}`}), "zip: the writer allows a string")
}

// The first alternative of the reader fails only after "next" has passed on the assumption that it would not.
func TestJSONProofFromAWrongAssumptionIsForgotten(t *testing.T) {
	schema := func(v, first string) Schema {
		return mustParseJSON(t, `{"type":"object","properties":{"a":`+first+`,"b":{"$ref":"#/$defs/y"}},"$defs":{
			"x":{"type":"object","properties":{"next":{"$ref":"#/$defs/y"},"v":{"type":"`+v+`"}}},
			"y":{"type":"object","properties":{"back":{"$ref":"#/$defs/x"}}}}}`)
	}
	reader := schema("integer", `{"anyOf":[{"properties":{"x":{"$ref":"#/$defs/x"}}},{"type":"object"}]}`)
	writer := schema("string", `{"type":"object","properties":{"x":{"$ref":"#/$defs/x"}}}`)
	wantJSONProblems(t, reader, writer, "b.back.v: the writer allows a string")
}

func TestJSONProblemsHaveACap(t *testing.T) {
	problems := Problems(mustParseJSON(t, closedJSON("")), mustParseJSON(t, closedJSON(repeatJSON(200, `"p#":{}`))))
	if len(problems) != maxReported+1 || !strings.Contains(problems[maxReported].Reason, "more problems") {
		t.Errorf("there are %d problems, and the last is %v", len(problems), problems[len(problems)-1])
	}
}

// repeatJSON joins n copies of a text with commas. # stands for the index, and + for the next one.
func repeatJSON(n int, text string) string {
	list := make([]string, n)
	for i := range list {
		list[i] = strings.NewReplacer("#/", "#/", "#", fmt.Sprint(i), "+", fmt.Sprint(i+1)).Replace(text)
	}
	return strings.Join(list, ",")
}
