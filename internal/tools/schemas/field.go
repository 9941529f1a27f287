package schemas

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
)

// Field is the key or the value of a record.
type Field struct {
	data    []byte
	subject string // under which Confluent's serializers register its schema by default
	header  []byte // the id of its schema, if that is not before the data
}

// Key returns the key of a record.
func Key(r *kgo.Record) Field { return fieldOf(r, "key", r.Key) }

// Value returns the value of a record.
func Value(r *kgo.Record) Field { return fieldOf(r, "value", r.Value) }

func fieldOf(r *kgo.Record, name string, data []byte) Field {
	f := Field{data: data, subject: r.Topic + "-" + name}
	for _, h := range r.Headers {
		if h.Key == "__"+name+"_schema_id" {
			f.header = h.Value
		}
	}
	return f
}

// reference names a schema in the registry.
type reference struct {
	// Each context of a registry has its own ids. The registry finds the context by the subject.
	id      int
	subject string
	guid    string // instead of the others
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
	if f.data == nil {
		return ref, nil, false
	}
	var format sr.ConfluentHeader
	if guid, _, err := format.DecodeGUID(f.header); err == nil {
		return reference{guid: guid}, f.data, true
	}
	if id, _, err := format.DecodeID(f.header); err == nil {
		return reference{id: id, subject: f.subject}, f.data, true
	}
	id, rest, err := format.DecodeID(f.data)
	return reference{id: id, subject: f.subject}, rest, err == nil && id != 0 // small numbers in binary begin with zeros, too
}

// withPosition returns Protobuf data that begins with the position of its message in the schema. That follows the id,
// so it is in the header if the id is.
func (f Field) withPosition(data []byte) []byte {
	var format sr.ConfluentHeader
	_, position, err := format.DecodeGUID(f.header)
	if err != nil {
		_, position, err = format.DecodeID(f.header)
	}
	switch {
	case err != nil:
		return data
	case len(position) == 0:
		position = []byte{0} // the first message
	}
	return slices.Concat(position, data)
}
