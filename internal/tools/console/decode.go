package console

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/klammapi"
	"klamm/internal/tools/console/memory"
	"klamm/internal/tools/recordfile"
	"klamm/internal/tools/schemas"
)

// shownRecord is a record as a user may see it.
type shownRecord struct {
	kgo.Record
	size      klammapi.Bytes // of the stored key and value
	schema    string         // the schema with which it was decoded, or why that failed; "" for none
	memory    int            // reserved for the decoded key and value
	form      recordfile.Form
	undecoded bool // schema is the reason for a failure

	key, value schemas.Decoded // before the masks; zero if the stored bytes are shown
}

// schemaAndType names the schema and the type of a key or a value, or is "".
func schemaAndType(d schemas.Decoded) string {
	switch {
	case d.Schema == nil:
		return ""
	case d.Type == "":
		return d.Schema.String()
	}
	return d.Schema.String() + ", " + cut(d.Type, valueShown)
}

// forForm returns the record in the JSON that the form for a new record reads back as the same.
func (r *shownRecord) forForm() *kgo.Record {
	out := r.Record
	if r.key.Schema != nil {
		out.Key = r.key.SelfContained()
	}
	if r.value.Schema != nil {
		out.Value = r.value.SelfContained()
	}
	return &out
}

// decode applies the schemas and the masks to a copy of a record. as is recordChoice.As. The caller releases the
// memory of the result.
func (s *Server) decode(ctx context.Context, se *session, meter *memory.Meter, rec *kgo.Record,
	hidden hiddenFields, as string) *shownRecord {
	out := &shownRecord{Record: *rec, size: klammapi.Bytes(len(rec.Key) + len(rec.Value)), form: recordfile.Stored}
	reserve := func(n int) error {
		err := meter.Reserve(ctx, n)
		if err == nil {
			out.memory += n
		}
		return err
	}
	var format schemas.Format
	if as == "" {
		registry := s.registryOf(se)
		key, keyErr := registry.DecodeWithin(ctx, schemas.KeyPart.Of(rec), reserve)
		value, valueErr := registry.DecodeWithin(ctx, schemas.ValuePart.Of(rec), reserve)
		out.Key, out.Value, out.schema = key.Data, value.Data, cmp.Or(schemaAndType(value), schemaAndType(key))
		if out.key, out.value = key, value; value.Schema != nil {
			format = value.Schema.Format
		}
		if err := errors.Join(valueErr, keyErr); err != nil {
			out.schema, out.undecoded = cut(err.Error(), valueShown), true
		}
	}
	unmasked := out.Value
	hidden.apply(&out.Record, format)
	switch {
	case !bytes.Equal(out.Value, unmasked):
		out.form = recordfile.Masked
	case !bytes.Equal(out.Key, rec.Key), !bytes.Equal(out.Value, rec.Value):
		out.form = recordfile.Decoded
	}
	return out
}

// trimmed returns the record without the part of its key and value that no page shows.
func (r *shownRecord) trimmed() *kgo.Record {
	out := r.Record
	out.Key, out.Value = beginning(r.Key), beginning(r.Value)
	return &out
}

// beginning returns about valueOpened bytes. It keeps the last letter whole, so that text stays text.
func beginning(b []byte) []byte {
	n := min(len(b), valueOpened)
	for n < min(len(b), valueOpened+utf8.UTFMax) && !utf8.RuneStart(b[n]) {
		n++
	}
	return b[:n]
}
