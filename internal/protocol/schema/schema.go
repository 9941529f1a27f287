// Package schema parses the schemas of a schema registry, and compares their versions. It does no IO: a reference is
// only looked up among the sources that the caller gives. Clients choose the input, so all work has a bound.
package schema

import (
	"fmt"
	"strings"
)

// Type is the format of a schema, as the registry's API names it.
type Type string

// The types.
const (
	Avro     Type = "AVRO"
	Protobuf Type = "PROTOBUF"
	JSON     Type = "JSON"
)

// The limits of a schema.
const (
	MaxBytes      = 1 << 20 // of its text together with those of its references
	MaxReferences = 100     // direct and indirect ones
	MaxDepth      = 100     // of the nesting in a text
)

// Source is the text of a referenced schema, and the name by which others refer to it.
type Source struct{ Name, Text string }

// Schema is a parsed schema. It is immutable, and safe for concurrent use.
type Schema interface {
	// Text returns the spelling that a registry stores and serves. It does not depend on white space. Parsing it gives
	// the same Text.
	Text() string
	// Normalized is like Text, but also the same for all spellings that only differ in an order without meaning.
	Normalized() string
	// problems implements Problems for a writer of the same type.
	problems(writer Schema) []Problem
}

// Strictness says which schemas Parse accepts.
type Strictness uint8

const (
	// New refuses all that the format forbids. It is for a schema that a client adds.
	New Strictness = iota
	// Stored also accepts the flaws that other registries let pass, such as a default that does not fit its type.
	Stored
)

// Parse parses a schema. Each of the references must come after its own ones. An error names its position.
func Parse(t Type, text string, references []Source, strictness Strictness) (s Schema, err error) {
	size := len(text)
	for _, r := range references {
		size += len(r.Text)
	}
	switch {
	case size > MaxBytes:
		return nil, fmt.Errorf("the schema and its references have %d bytes, and the limit is %d", size, MaxBytes)
	case len(references) > MaxReferences:
		return nil, fmt.Errorf("the schema has %d references, and the limit is %d", len(references), MaxReferences)
	}
	if s, err = parse(t, text, references, strictness); err != nil || strictness == Stored {
		return s, err
	}
	// A registry stores Text, and must be able to parse it again.
	if size += len(s.Text()) - len(text); size > MaxBytes {
		return nil, fmt.Errorf("the formatted schema and its references have %d bytes, and the limit is %d", size, MaxBytes)
	}
	return s, nil
}

func parse(t Type, text string, references []Source, strictness Strictness) (s Schema, err error) {
	defer catchPanic(&err)
	switch t {
	case Avro:
		return parseAvro(text, references, strictness)
	case Protobuf:
		return parseProtobuf(text, references, strictness)
	case JSON:
		return parseJSONSchema(text, references, strictness)
	}
	return nil, fmt.Errorf("unknown schema type %q; use AVRO, PROTOBUF or JSON", t)
}

// catchPanic is deferred, and turns a panic into an error. A mistake in a parser must not end a broker.
func catchPanic(err *error) {
	if p := recover(); p != nil {
		*err = fmt.Errorf("the parser has failed on this schema: %v", p)
	}
}

// strictnessOf returns the strictness for source i of a list in which the schema follows its references.
func strictnessOf(i int, references []Source, strictness Strictness) Strictness {
	if i < len(references) {
		return Stored
	}
	return strictness
}

// inSource adds the name of source i to its error, if that is a reference.
func inSource(i int, references []Source, err error) error {
	if i < len(references) {
		return fmt.Errorf("reference %s: %w", quoted(references[i].Name), err)
	}
	return err
}

func withoutBOM(text string) string { return strings.TrimPrefix(text, "\uFEFF") }

// Problem is a reason why one schema cannot read the records of another.
type Problem struct {
	Path string // of the field, such as Order.address.zip; empty for the whole schema
	// Reason is a clause without a full stop. It calls the two schemas "the reader" and "the writer".
	Reason string
}

// Problems returns the reasons why reader cannot read all records that were written with writer. A comparison that
// exceeds its bound, or that cannot be decided, is a problem, too.
func Problems(reader, writer Schema) []Problem { return reader.problems(writer) }
