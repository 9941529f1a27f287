package schema

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/avro"
)

// avroSchema is a schema in Avro. Its rules are those of Apache Avro 1.12 for Java, which Confluent's registry uses.
// Those of the Go library differ in both directions, so that one only compiles schemas for records.
type avroSchema struct {
	root     *avroType // nil if only the Go library accepts the schema
	flaw     error     // the reason why root is nil
	text     string
	compiled func() ([]*avro.Schema, error)

	identity     Identity
	identityOnce sync.Once
}

// avroType is a type, or the use of a named type.
type avroType struct {
	kind    string    // as in the text: "int", "record", "error" and so on; "union"; "" for a use
	target  *avroType // of a use
	name    avroName
	aliases []avroName
	doc     *string
	props   map[string]any // all attributes without a field here, such as logicalType

	fields   []avroField
	symbols  []string
	fallback *string // the default of an enum
	size     int
	element  *avroType // of an array or a map
	branches []*avroType
}

type avroField struct {
	name       string
	typ        *avroType
	doc        *string
	hasDefault bool
	value      any // the default
	order      string
	aliases    []string
	props      map[string]any
}

type avroName struct{ space, short string }

// avroNameIn reads a name that occurs in a namespace.
func avroNameIn(space, name string) avroName {
	if dot := strings.LastIndexByte(name, '.'); dot >= 0 {
		return avroName{name[:dot], name[dot+1:]}
	}
	return avroName{space, name}
}

func (n avroName) String() string {
	if n.space == "" {
		return n.short
	}
	return n.space + "." + n.short
}

// definition returns the type that t stands for.
func (t *avroType) definition() *avroType {
	if t.target != nil {
		return t.target
	}
	return t
}

// class returns the kind of a definition. An error is a record.
func (t *avroType) class() string {
	if t.kind == "error" {
		return "record"
	}
	return t.kind
}

func (t *avroType) isNamed() bool { return t.name.short != "" }

func isAvroPrimitive(name string) bool {
	return slices.Contains([]string{"null", "boolean", "int", "long", "float", "double", "bytes", "string"}, name)
}

func parseAvro(text string, references []Source, strictness Strictness, flaws *Flaws) (Schema, error) {
	sources := append(slices.Clip(references), Source{Text: text})
	trees := make([]any, len(sources))
	for i, source := range sources {
		var err error
		if trees[i], err = readAvroJSON(source.Text, strictnessOf(i, references, strictness)); err != nil {
			return nil, inSource(i, references, err)
		}
	}
	p := avroParser{named: map[avroName]*avroType{}, open: map[avroName]bool{}, flaws: flaws}
	roots := make([]*avroType, len(sources))
	for i, tree := range trees {
		var err error
		if roots[i], err = p.parse(tree, strictnessOf(i, references, strictness)); err == nil {
			continue
		}
		if err = inSource(i, references, err); strictness == New || p.exceeded {
			return nil, err
		}
		return parseAvroDialect(trees, err)
	}
	root := roots[len(roots)-1]
	compile := func() ([]*avro.Schema, error) { return compileAvro(roots) }
	return &avroSchema{root: root, text: avroPrinter{}.print(root), compiled: sync.OnceValues(compile)}, nil
}

// parseAvroDialect returns a schema that Java refuses because of flaw, if the Go library accepts it. Registries in
// other languages store such schemas, and their records can be decoded.
func parseAvroDialect(trees []any, flaw error) (Schema, error) {
	text := string(appendAvroJSON(nil, trees[len(trees)-1]))
	var texts []string
	for _, tree := range trees {
		hideAvroDefaults(tree)
		texts = append(texts, string(appendAvroJSON(nil, tree)))
	}
	compiled, err := compileAvroTexts(texts)
	if err != nil {
		return nil, flaw
	}
	return &avroSchema{flaw: flaw, text: text, compiled: func() ([]*avro.Schema, error) { return compiled, nil }}, nil
}

// AvroDefault is the attribute in which a field of CompiledAvro has the JSON of its default, as a string. The Go
// library is stricter about defaults than Java, and one that it dislikes must not cost a schema the others.
const AvroDefault = "(default)"

// hideAvroDefaults moves the defaults in the JSON of a schema to AvroDefault.
func hideAvroDefaults(tree any) {
	switch node := tree.(type) {
	case map[string]any:
		if value, ok := node["default"]; ok {
			node[AvroDefault] = string(appendAvroJSON(nil, value))
			delete(node, "default")
		}
		for _, child := range node {
			hideAvroDefaults(child)
		}
	case []any:
		for _, child := range node {
			hideAvroDefaults(child)
		}
	}
}

// compileAvro gives the Go library what it accepts of some schemas.
func compileAvro(roots []*avroType) ([]*avro.Schema, error) {
	texts := make([]string, len(roots))
	for i, root := range roots {
		texts[i] = avroPrinter{forRecords: true}.print(root)
	}
	return compileAvroTexts(texts)
}

func compileAvroTexts(texts []string) (all []*avro.Schema, err error) {
	defer catchPanic(&err)
	if last := len(texts) - 1; last > 1 {
		texts = []string{inOneRecord(texts[:last]), texts[last]}
	}
	var cache avro.SchemaCache
	for _, text := range texts {
		compiled, err := cache.Parse(text, avro.WithLaxNames(nil))
		if err != nil {
			return nil, err
		}
		all = append(all, compiled)
	}
	return all, nil
}

// inOneRecord returns a record with a field for each reference. The Go library copies all that a schema refers to, so
// it takes most of a minute for a chain of 100 single ones.
func inOneRecord(references []string) string {
	var fields []string
	for i, text := range references {
		if slices.Index(references, text) == i {
			fields = append(fields, fmt.Sprintf(`{"name":"r%d","type":%s}`, i, text))
		}
	}
	return `{"type":"record","name":"(references)","fields":[` + strings.Join(fields, ",") + "]}"
}

// CompiledAvro returns an Avro schema in the form that encodes and decodes records. It is the last of the result, after
// one that defines the types of its references. Invalid decimals are plain bytes there, aliases are missing,
// and defaults are in AvroDefault.
func CompiledAvro(s Schema) ([]*avro.Schema, error) {
	a, ok := s.(*avroSchema)
	if !ok {
		return nil, fmt.Errorf("the schema is not of type %s", Avro)
	}
	return a.compiled()
}

func (s *avroSchema) Text() string { return s.text }

func (s *avroSchema) Normalized() string {
	if s.root == nil {
		return s.text
	}
	return avroPrinter{sorted: true}.print(s.root)
}

func (s *avroSchema) Identity() Identity {
	s.identityOnce.Do(func() {
		s.identity.normalized = digestOf(s.Normalized())
		if s.root != nil {
			s.identity.whole = digestOf(avroPrinter{sorted: true, defined: map[*avroType]bool{}}.print(s.root))
		}
	})
	return s.identity
}

// Resolved returns the text of an Avro schema with its references filled in.
func Resolved(s Schema) (string, error) {
	a, ok := s.(*avroSchema)
	if !ok || a.root == nil {
		return "", cmp.Or(Incomparable(s), fmt.Errorf("the schema is not of type %s", Avro))
	}
	return avroPrinter{defined: map[*avroType]bool{}}.print(a.root), nil
}

func (s *avroSchema) HasRecord(name string) bool {
	return s.root != nil && s.root.definition().name.String() == name
}

// Incomparable returns the reason if no version can be compared with a schema, although its records can be decoded.
func Incomparable(s Schema) error {
	if a, ok := s.(*avroSchema); ok {
		return a.flaw
	}
	return nil
}
