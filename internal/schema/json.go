package schema

import (
	"errors"
	"fmt"
	"time"
)

// jsonSchema is a parsed JSON Schema.
type jsonSchema struct {
	text, normalized string
	title            string
	root             *jsonNode
}

func (s *jsonSchema) Text() string       { return s.text }
func (s *jsonSchema) Normalized() string { return s.normalized }
func (s *jsonSchema) Identity() Identity { return Identity{normalized: digestOf(s.normalized)} }

func (s *jsonSchema) HasRecord(name string) bool { return name == s.title }

func parseJSONSchema(text string, references []Source, strictness Strictness, flaws *Flaws) (Schema, error) {
	c := newJSONCompiler()
	c.flaws = flaws
	for _, r := range references {
		// A reference is in the registry already, so its flaws are not the fault of this schema.
		_, err := c.addDocument(r.Name, r.Text, Stored)
		if err != nil {
			return nil, err
		}
	}
	v, err := c.addDocument("", text, strictness)
	if err != nil {
		return nil, err
	}
	err = c.finish(v)
	if err != nil {
		return nil, err
	}
	s := &jsonSchema{text: v.spell(jsonAsWritten), normalized: v.spell(jsonSorted), root: c.nodes[v]}
	if title := v.member("title"); title != nil && title.kind == jsonString {
		s.title = title.text()
	}
	return s, nil
}

// Validate returns an error if the JSON document is not valid under s, which must be a JSON Schema. The error names
// the place in the document. The keyword "format" is not checked.
func Validate(s Schema, document []byte) (err error) {
	defer recoverJSON(&err)
	schema, ok := s.(*jsonSchema)
	if !ok {
		return errors.New("only a JSON Schema can validate a JSON document")
	}
	v, err := readJSONValue(string(document), New)
	if err != nil {
		return err
	}
	validator := newJSONValidator(newJSONBudget(len(document)))
	if f := validator.validate(schema.root, v); f != nil {
		return f.value.errorf("%s", f.reason())
	}
	return nil
}

// The bounds of one validation or comparison. A step takes about as long as a few lookups in a map.
const (
	jsonSteps        = 10_000_000
	jsonStepsPerByte = 20 // of a document
	jsonBytesPerStep = 16 // of a text that is scanned or built
	jsonPatternTime  = time.Second
)

// jsonBudget is the work that a validation or comparison may still do.
type jsonBudget struct {
	steps       int
	patternTime time.Duration // their library does not count its steps
}

// newJSONBudget returns the budget for a document of the given size, or for none.
func newJSONBudget(size int) *jsonBudget {
	return &jsonBudget{jsonSteps + jsonStepsPerByte*size, jsonPatternTime * time.Duration(1+size/MaxBytes)}
}

// jsonAbort is the panic that ends work at a bound. A result would not do, because "not" would turn it into a success.
type jsonAbort struct{ error }

func abortJSON(format string, args ...any) { panic(jsonAbort{fmt.Errorf(format, args...)}) }

func (b *jsonBudget) spend(steps int) {
	b.steps -= steps
	if b.steps < 0 {
		abortJSON("the check takes too many steps; use fewer alternatives, or fewer combinations of allOf, anyOf and oneOf")
	}
}

func (b *jsonBudget) spendOn(text string) { b.spend(1 + len(text)/jsonBytesPerStep) }

// recoverJSON turns a panic into an error, also one of the library for patterns.
func recoverJSON(err *error) {
	switch p := recover().(type) {
	case nil:
	case jsonAbort:
		*err = p.error
	default:
		*err = fmt.Errorf("klamm failed on this JSON Schema; please report this: %v", p)
	}
}
