package schema

import (
	"fmt"
	"strings"
	"testing"

	"klamm/internal/testkit/jsongen"
)

// chainJSON returns n definitions that each refer to the next one with NEXT. The last one has a type.
func chainJSON(n int, definition, lastType string) string {
	definition = strings.ReplaceAll(definition, "NEXT", `{"$ref":"#/$defs/d+"}`)
	return fmt.Sprintf(`{"$ref":"#/$defs/d0","$defs":{%s,"d%d":{"type":%q}}}`, repeatJSON(n, `"d#":`+definition), n, lastType)
}

func TestJSONLimitsOfParsing(t *testing.T) {
	t.Parallel()
	nested := func(depth int) string {
		return strings.Repeat(`{"not":`, depth) + "true" + strings.Repeat("}", depth)
	}
	for text, want := range map[string]string{
		nested(MaxDepth):                              "",
		nested(MaxDepth + 1):                          "line 1, column 701: the JSON is nested more than 100 levels",
		strings.Repeat("[", MaxBytes):                 "line 1, column 101: the JSON is nested more than 100 levels",
		chainJSON(20_000, "NEXT", "null"):             "through more than 100 schemas for the same value",
		strings.Repeat("1", jsonMaxDigits+1):          "at most 1000 digits",
		`{"$id":"` + strings.Repeat("a", 2000) + `"}`: "at /$id: it must be a URI of at most 1024 bytes",
		`{"pattern":"` + strings.Repeat("(a|", 1500) + strings.Repeat(")*", 1500) + `"}`: "200 opening parentheses",
	} {
		_, err := Parse(JSON, text, nil, New)
		wantJSONError(t, text, err, want)
	}
}

func TestJSONExponentialWorkEnds(t *testing.T) {
	t.Parallel()
	schema := func(lastType string) Schema {
		return mustParseJSON(t, chainJSON(45, `{"allOf":[NEXT,NEXT]}`, lastType))
	}
	wantJSONError(t, "allOf", Validate(schema("integer"), []byte("1")), "too many steps")
	wantJSONProblems(t, schema("number"), schema("integer"), ": klamm cannot decide")
	wantJSONProblems(t, schema("number"), schema("number"))
}

func TestJSONSharedDefinitionsAreCheckedOnce(t *testing.T) {
	t.Parallel()
	const twice = `{"properties":{"a":NEXT,"b":NEXT}}`
	wantJSONProblems(t, mustParseJSON(t, chainJSON(500, twice, "number")), mustParseJSON(t, chainJSON(500, twice, "integer")))

	operator := func(name string) string { return `{"properties":{"x":{"$ref":"#"},"op":{"const":"` + name + `"}}}` }
	document := strings.Repeat(`{"x":`, 90) + `{"op":"a"}` + strings.Repeat(`,"op":"b"}`, 90)
	wantJSONError(t, document, Validate(mustParseJSON(t, `{"oneOf":[`+operator("a")+`,`+operator("b")+`]}`), []byte(document)), "")
}

func TestJSONLongChainOfReferences(t *testing.T) {
	t.Parallel()
	schema := func(lastType string) Schema { return mustParseJSON(t, chainJSON(10_000, `{"items":NEXT}`, lastType)) }
	number := schema("number")
	wantJSONProblems(t, number, schema("number"))
	wantJSONProblems(t, number, schema("integer"), ": klamm cannot decide")
}

func TestJSONManyAlternatives(t *testing.T) {
	t.Parallel()
	schema := func(n int, value string) Schema {
		return mustParseJSON(t, `{"oneOf":[`+repeatJSON(n, taggedJSON("k#", `,"v":{"type":"`+value+`"}`))+`]}`)
	}
	wantJSONProblems(t, schema(201, "number"), schema(200, "integer"))
	wantJSONProblems(t, schema(200, "integer"), schema(200, "number"), "v: the writer allows a number with a fraction")
}

// The limit must not look like a mismatch, which "not" would accept.
func TestJSONBacktrackingEnds(t *testing.T) {
	t.Parallel()
	s := mustParseJSON(t, `{"not":{"pattern":"^(a+)+(?=b)\\1$"}}`)
	wantJSONError(t, s.Text(), Validate(s, []byte(`"`+strings.Repeat("a", 60)+`!"`)), "takes too much time")
}

func FuzzJSONSchema(f *testing.F) {
	for seed := range uint64(20) {
		pair := jsongen.New(seed, 1)
		f.Add(pair.Schemas[0], pair.Schemas[1], pair.Documents[0])
	}
	f.Add(`{"$id":"http://a/b","items":{"$id":"#c","$ref":"b#/x/0"},"x":[{"enum":["\ud800",-0.10e-7]}]}`, "\uFEFFtrue", `[1e9]`)
	f.Add(`{`+jsonSchema2020+`,"$dynamicAnchor":"a","items":{"$dynamicRef":"#a"}}`, `{"exclusiveMinimum":1e999,"type":"integer"}`, `[[]]`)
	f.Fuzz(func(t *testing.T, writerText, readerText, document string) {
		noPanic := func(text string) {
			if strings.Contains(text, "klamm failed on this") && !strings.Contains(writerText+readerText+document, "has failed") {
				t.Fatal(text)
			}
		}
		var schemas []Schema
		for _, text := range []string{writerText, readerText} {
			s, err := Parse(JSON, text, nil, Stored)
			if err != nil {
				noPanic(err.Error())
				return
			}
			again, err := Parse(JSON, s.Text(), nil, Stored)
			if err != nil || again.Text() != s.Text() || again.Normalized() != s.Normalized() || Problems(again, s) != nil {
				t.Fatalf("the text %s is another schema: %v", s.Text(), err)
			}
			_, err = Parse(JSON, text, nil, New)
			noPanic(fmt.Sprint(err))
			schemas = append(schemas, s)
		}
		problems := Problems(schemas[1], schemas[0])
		written, read := Validate(schemas[0], []byte(document)), Validate(schemas[1], []byte(document))
		noPanic(fmt.Sprint(problems, written, read))
		if problems == nil && written == nil && read != nil && strings.HasPrefix(read.Error(), "at ") {
			t.Fatalf("the reader is compatible, but refuses the document: %v", read)
		}
	})
}
