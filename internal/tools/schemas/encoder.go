package schemas

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/sr"
)

// DocumentCost is the most memory that an Encoder needs for a byte of a document.
const DocumentCost = 64

// Encoder converts JSON to the keys or values of one schema, as Confluent's serializers write them. It takes the JSON
// that Registry.Decode returns. It is not safe for concurrent use.
type Encoder struct {
	*Schema
	// Type is like that of Decoded. Others are the full names of the other messages of a Protobuf schema.
	Type   string
	Others []string
	// InHeader puts the id of the schema into a header of the record, instead of before the data.
	InHeader bool

	codec   codec
	message string // if one was chosen
	reader  documentReader
	out     []byte
}

// Encoder returns the encoder for a version of a subject. message chooses one of a Protobuf schema by its name, with or
// without the package. Otherwise each document names its message, or has the first.
func (r *Registry) Encoder(ctx context.Context, version sr.SubjectSchema, message string) (*Encoder, error) {
	s := schemaOf(reference{id: version.ID}, version.Schema)
	c, err := r.compile(ctx, s, contextPrefix(version.Subject), version.Schema)
	if err != nil {
		return nil, r.Reason(err)
	}
	return newEncoder(s, c, message)
}

// EncoderOf returns the encoder for a schema that a record of a topic has named by its id or its GUID.
func (r *Registry) EncoderOf(ctx context.Context, topic string, part Part, id int, guid, message string) (*Encoder, error) {
	ref := reference{id: id, guid: guid, topic: topic, part: part}
	s, c, err := r.schema(ctx, ref.normal())
	if err == nil && s.Format == JSON { // its decoder cannot validate
		var found sr.Schema
		if found, err = r.find(ctx, ref); err == nil {
			c, err = r.compile(ctx, new(*s), r.contextOf(ctx, ref, found), found)
		}
	}
	if err != nil {
		return nil, r.Reason(err)
	}
	return newEncoder(s, c, message)
}

func newEncoder(s *Schema, c codec, message string) (*Encoder, error) {
	e := &Encoder{Schema: s, Type: c.typeName(), codec: c}
	protobuf, ok := c.(*protobufCodec)
	if !ok && message != "" {
		return nil, fmt.Errorf("its type is %s, and only Protobuf has messages", formats[s.Format].parser)
	}
	if !ok {
		return e, nil
	}
	chosen, err := protobuf.choose(message)
	if err != nil {
		return nil, err
	}
	if e.Type = string(chosen.FullName()); message != "" {
		e.message = e.Type
	}
	e.Others = slices.DeleteFunc(fullNames(protobuf.records), func(name string) bool { return name == e.Type })
	return e, nil
}

// Has reports whether a document may name a type with its member @type.
func (e *Encoder) Has(typeName string) bool {
	if avro, ok := e.codec.(avroCodec); ok && avro.root.kind == avroUnion {
		return avro.root.named(typeName) >= 0
	}
	has := func(fullName string) bool { return isNameOf(typeName, fullName) }
	return e.Format != JSON && (has(e.Type) || e.message == "" && slices.ContainsFunc(e.Others, has))
}

// MayNameType is a quick test for whether TypeIn has to parse a document.
func MayNameType(document []byte) bool { return bytes.Contains(document, []byte(`"`+typeMember+`"`)) }

// TypeIn returns the type that a document names with its member @type, or "".
func TypeIn(document []byte) string {
	if !MayNameType(document) {
		return ""
	}
	v, err := new(documentReader).parse(document)
	if err != nil {
		return ""
	}
	v, _ = withoutDialect(v, AnyDialect)
	return v.stringMember(typeMember)
}

// TwoTypes returns the error for a document that fits two types.
func TwoTypes(a, b *Encoder) error {
	if b.Format == JSON {
		return ambiguity(nil, "it fits both %s and %s", a.Type, b.Type)
	}
	return twoTypes(a.Type, b.Type)
}

// Encode converts one document to a part of a record. A key that is a string needs no quotes. An error names the field
// that does not fit.
func (e *Encoder) Encode(part Part, document []byte, dialect Dialect) (Field, error) {
	f, err := e.encode(part, document, dialect)
	if err == nil || part != KeyPart || bytes.IndexAny(bytes.TrimSpace(document), `{["`) == 0 || !utf8.Valid(document) {
		return f, err
	}
	f, asString := e.encode(part, []byte(quoted(string(document))), dialect)
	if asString != nil && !isNotJSON(err) {
		return Field{}, err
	}
	return f, asString
}

func (e *Encoder) encode(part Part, document []byte, dialect Dialect) (f Field, err error) {
	defer recoverAs(&err)
	o := encoding{dialect: dialect, message: e.message, isKey: part == KeyPart, size: len(document), reader: &e.reader}
	data, position, err := e.codec.encode(e.out[:0], document, o)
	if err != nil {
		return Field{}, err
	}
	var format sr.ConfluentHeader
	e.out, f = data, Field{part: part}
	if !e.InHeader {
		f.data, err = format.AppendEncode(make([]byte, 0, len(data)+8), e.ID, position)
		f.data = append(f.data, data...)
		return f, err
	}
	if f.data = append([]byte{}, data...); e.GUID != "" {
		f.header, err = format.AppendEncodeGUID(nil, e.GUID, position)
	} else {
		f.header, err = format.AppendEncode(nil, e.ID, position)
	}
	return f, err
}

// IsEncoded reports whether data begins with the id of a schema of the registry. No JSON does.
func (r *Registry) IsEncoded(ctx context.Context, f Field) bool {
	return len(f.data) > 0 && f.data[0] == 0 && r.has(ctx, Field{data: f.data, topic: f.topic, part: f.part})
}

func (r *Registry) has(ctx context.Context, f Field) bool {
	ref, _, ok := f.split()
	if !ok {
		return false
	}
	defer recoverAs(new(error))
	_, _, err := r.schema(ctx, ref)
	return err == nil
}
