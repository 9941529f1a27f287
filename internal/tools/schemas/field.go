package schemas

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"klamm/internal/protocol/record"
)

// Part names the key or the value of a record.
type Part string

// The parts.
const (
	KeyPart   Part = "key"
	ValuePart Part = "value"
)

// Subject returns the subject under which Confluent's serializers register the schemas of a topic by default.
func (p Part) Subject(topic string) string { return topic + "-" + string(p) }

// header returns the name of the header that can have the id of the part's schema.
func (p Part) header() string {
	if p == KeyPart {
		return record.KeySchemaHeader
	}
	return record.ValueSchemaHeader
}

// Of returns the part of a record.
func (p Part) Of(r *kgo.Record) Field {
	f := Field{data: r.Value, topic: r.Topic, part: p}
	if p == KeyPart {
		f.data = r.Key
	}
	for _, h := range r.Headers {
		if h.Key == p.header() {
			f.header = h.Value
		}
	}
	return f
}

// Field is the key or the value of a record, as it is stored.
type Field struct {
	data   []byte
	header []byte // the id of its schema, if that is not before the data
	topic  string
	part   Part
}

// Data returns the bytes of the key or the value.
func (f Field) Data() []byte { return f.data }

// HasHeader reports whether a header of the record names the schema.
func (f Field) HasHeader() bool { return f.header != nil }

// Clone returns a copy that does not keep the memory of the record.
func (f Field) Clone() Field {
	f.data, f.header = bytes.Clone(f.data), bytes.Clone(f.header)
	return f
}

// PutInto makes f the key or the value of a record. It does not change the list of headers that the record had.
func (f Field) PutInto(r *kgo.Record) {
	at := slices.IndexFunc(r.Headers, func(h kgo.RecordHeader) bool { return h.Key == f.part.header() })
	switch own := (kgo.RecordHeader{Key: f.part.header(), Value: f.header}); {
	case at < 0 && f.header != nil:
		r.Headers = append(slices.Clip(r.Headers), own)
	case at >= 0 && f.header != nil:
		r.Headers = slices.Replace(slices.Clone(r.Headers), at, at+1, own)
	case at >= 0:
		r.Headers = slices.Delete(slices.Clone(r.Headers), at, at+1)
	}
	if f.part == KeyPart {
		r.Key = f.data
	} else {
		r.Value = f.data
	}
}

// SchemaID returns the id or the GUID of the schema that a field seems to name, or "". Other binary data can look so.
func (f Field) SchemaID() string {
	if ref, _, ok := f.split(); ok {
		return ref.String()
	}
	return ""
}

// LooksEncoded reports whether a field is more likely to name a schema than to be other binary data. Ids are small.
func (f Field) LooksEncoded() bool {
	ref, data, ok := f.split()
	return ok && (f.header != nil || ref.id < 1<<24 && len(data) > 0 && len(f.data) != 8) // a long has 8 bytes
}

// reference names a schema in the registry.
type reference struct {
	// Each context of a registry has its own ids. The registry finds the context by the subject of a topic's part.
	id    int
	topic string
	part  Part
	guid  string // instead of the others
}

func (r reference) normal() reference {
	if r.guid != "" {
		return reference{guid: r.guid}
	}
	return r
}

// subject returns the subject by which the registry finds the context, or "".
func (r reference) subject() string {
	if r.topic == "" {
		return ""
	}
	return r.part.Subject(r.topic)
}

// String returns the id that the record contains.
func (r reference) String() string {
	if r.guid != "" {
		return r.guid
	}
	return fmt.Sprint(r.id)
}

// split returns the schema that a field names, and the encoded data. It returns false if the field names none.
func (f Field) split() (ref reference, data []byte, ok bool) {
	if f.data == nil || f.header == nil && (len(f.data) == 0 || f.data[0] != 0) {
		return ref, nil, false
	}
	var format sr.ConfluentHeader
	ref = reference{topic: f.topic, part: f.part}
	var err error
	if f.header != nil {
		if ref.id, ref.guid, _, err = format.DecodeIDOrGUID(f.header); err == nil {
			return ref.normal(), f.data, true
		}
	}
	ref.id, data, err = format.DecodeID(f.data)
	return ref, data, err == nil && ref.id != 0 // small numbers in binary begin with zeros, too
}

// withPosition returns Protobuf data that begins with the position of its message in the schema. That follows the id,
// so it is in the header if the id is.
func (f Field) withPosition(data []byte) []byte {
	_, _, position, err := new(sr.ConfluentHeader).DecodeIDOrGUID(f.header)
	switch {
	case err != nil:
		return data
	case len(position) == 0:
		position = []byte{0} // the first message
	}
	return slices.Concat(position, data)
}
