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
	// Identity returns what the spellings of the schema have in common.
	Identity() Identity
	// HasRecord reports whether a serializer may call its records by a name: the full name of an Avro type or of a
	// Protobuf message, or the title of a JSON Schema.
	HasRecord(name string) bool
	// problems implements Problems for a writer of the same type.
	problems(writer Schema) []Problem
}

// Strictness says which schemas Parse accepts.
type Strictness uint8

const (
	// New refuses all that the format forbids. It is for a schema that a client adds.
	New Strictness = iota
	// Stored also accepts Flaws.
	Stored
)

// Input is a schema to parse.
type Input struct {
	Type       Type
	Text       string
	References []Source // each after its own ones
	Strictness Strictness
	// SkipsEntries says that the client leaves the entries of Protobuf's maps out of a message's position, even where
	// Text has them as messages. protobuf_positions.go explains that.
	SkipsEntries bool
}

// Parse parses a schema. Each of the references must come after its own ones. An error names its position.
func Parse(t Type, text string, references []Source, strictness Strictness) (Schema, error) {
	return Input{Type: t, Text: text, References: references, Strictness: strictness}.parse(compileImports)
}

// size returns the bytes of the text and its references.
func (in Input) size() int { return len(in.Text) + sizeOf(in.References) }

func sizeOf(sources []Source) (bytes int) {
	for _, s := range sources {
		bytes += len(s.Text)
	}
	return bytes
}

// parse parses the schema. compile compiles the references of Protobuf.
func (in Input) parse(compile func([]Source) (*protobufImports, error)) (s Schema, err error) {
	defer catchPanic(&err)
	switch {
	case in.size() > MaxBytes:
		return nil, fmt.Errorf("the schema and its references have %d bytes, and the limit is %d", in.size(), MaxBytes)
	case len(in.References) > MaxReferences:
		return nil, fmt.Errorf("the schema has %d references, and the limit is %d", len(in.References), MaxReferences)
	}
	var flaws Flaws
	switch in.Type {
	case Avro:
		s, err = parseAvro(in.Text, in.References, in.Strictness, &flaws)
	case Protobuf:
		s, err = parseProtobuf(in, compile, &flaws)
	case JSON:
		s, err = parseJSONSchema(in.Text, in.References, in.Strictness, &flaws)
	default:
		err = fmt.Errorf("unknown schema type %q; use AVRO, PROTOBUF or JSON", in.Type)
	}
	switch {
	case in.Strictness == Stored:
		return s, err
	case flaws.isFull(), err != nil && len(flaws) > 0: // the flaw came first, and may be the cause
		return nil, flaws[0].error
	case err != nil:
		return nil, err
	}
	// A registry stores Text, and must be able to parse it again.
	if size := len(s.Text()) + sizeOf(in.References); size > MaxBytes {
		return nil, fmt.Errorf("the formatted schema and its references have %d bytes, and the limit is %d", size, MaxBytes)
	}
	if len(flaws) > 0 {
		return nil, flaws
	}
	return s, nil
}

// catchPanic is deferred, and turns a panic into an error. A mistake in a parser must not end a broker.
func catchPanic(err *error) {
	if p := recover(); p != nil {
		*err = fmt.Errorf("the parser failed on this schema: %v", p)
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
