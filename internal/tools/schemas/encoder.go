package schemas

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"unicode/utf8"

	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/sr"

	parser "klamm/internal/schema"
)

// DocumentCost is the most memory that an Encoder needs for a byte of a document.
const DocumentCost = valueCost

// Encoder converts JSON to the keys or values of one schema, as Confluent's serializers write them. It takes the JSON
// that Registry.Decode returns.
type Encoder struct {
	// Message is the full name of the Protobuf message, and Others are those of the schema's other messages.
	Message string
	Others  []string

	header []byte
	encode func(text []byte) ([]byte, error)
}

// Encoder returns the encoder for a version of a subject. message chooses one of a Protobuf schema by its name, with or
// without the package; "" is the first one.
func (r *Registry) Encoder(ctx context.Context, version sr.SubjectSchema, message string) (e *Encoder, err error) {
	if message != "" && version.Type != sr.TypeProtobuf {
		return nil, fmt.Errorf("its type is %s, and only Protobuf has messages", version.Type)
	}
	c := collector{client: r.client, seen: map[string]bool{}}
	if err := c.add(ctx, fmt.Sprint("schema-", version.ID), contextPrefix(version.Subject), version.Schema); err != nil {
		return nil, r.Reason(err)
	}
	if err := r.compiled.takeTurn(ctx); err != nil {
		return nil, err
	}
	defer r.compiled.endTurn()
	defer recoverAs(&err)
	parsed, err := parse(parser.Type(version.Type.String()), c.sources)
	if err != nil {
		return nil, err
	}
	e = new(Encoder)
	var position []int
	switch version.Type {
	case sr.TypeJSON:
		e.useJSON(parsed)
	case sr.TypeProtobuf:
		position, err = e.useProtobuf(parsed, message)
	default:
		err = e.useAvro(parsed)
	}
	if err != nil {
		return nil, err
	}
	e.header, err = new(sr.ConfluentHeader).AppendEncode(nil, version.ID, position)
	return e, err
}

// recoverAs turns a panic into an error, because a mistake in a library must not end a broker.
func recoverAs(err *error) {
	if p := recover(); p != nil {
		*err = fmt.Errorf("%v", p)
	}
}

func (e *Encoder) useJSON(s parser.Schema) {
	e.encode = func(text []byte) ([]byte, error) {
		if err := checkJSON(text); err != nil {
			return nil, err
		}
		if err := parser.Validate(s, text); err != nil {
			return nil, err
		}
		return oneLine(text)
	}
}

func (e *Encoder) useAvro(s parser.Schema) error {
	all, err := parser.CompiledAvro(s)
	var root *avro.SchemaNode
	types := avroTypes{}
	for _, compiled := range all {
		root = compiled.Root()
		types.add(root)
	}
	e.encode = func(text []byte) ([]byte, error) {
		document, err := parseDocument(text)
		if err != nil {
			return nil, err
		}
		return encodeAvro(root, types, document, len(text))
	}
	return err
}

// useProtobuf returns the position of the message.
func (e *Encoder) useProtobuf(s parser.Schema, name string) ([]int, error) {
	file, types, err := parser.CompiledProtobuf(s)
	if err != nil {
		return nil, err
	}
	all := messagesOf(file.Messages(), nil)
	chosen, err := chooseMessage(all, name)
	if err != nil {
		return nil, err
	}
	e.Message = string(chosen.FullName())
	e.Others = slices.DeleteFunc(fullNames(all), func(name string) bool { return name == e.Message })
	e.encode = func(text []byte) ([]byte, error) {
		document, err := parseDocument(text)
		if err != nil {
			return nil, err
		}
		return (&protobufFiller{types: types}).encode(chosen.MessageDescriptor, document)
	}
	return chosen.position, nil
}

// Encode converts one document. An error names the field that does not fit.
func (e *Encoder) Encode(document []byte) (_ []byte, err error) {
	defer recoverAs(&err)
	data, err := e.encode(document)
	if err != nil {
		return nil, err
	}
	return slices.Concat(e.header, data), nil
}

// EncodeKey is like Encode, but also takes a string without its quotes.
func (e *Encoder) EncodeKey(key []byte) ([]byte, error) {
	data, err := e.Encode(key)
	if err == nil || bytes.IndexAny(bytes.TrimSpace(key), `{["`) == 0 || !utf8.Valid(key) {
		return data, err
	}
	var quoted bytes.Buffer
	out := json.NewEncoder(&quoted)
	out.SetEscapeHTML(false)
	_ = out.Encode(string(key)) // it takes every string
	data, asString := e.Encode(quoted.Bytes())
	if asString != nil && json.Valid(key) {
		return nil, err
	}
	return data, asString
}

// IsEncoded reports whether a field names a schema of the registry. No JSON does.
func (r *Registry) IsEncoded(ctx context.Context, f Field) bool {
	id, _, ok := f.split()
	if !ok {
		return false
	}
	defer recoverAs(new(error))
	s, _ := r.schema(ctx, id)
	return s != nil
}
