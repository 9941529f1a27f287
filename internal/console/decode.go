package console

import (
	"bytes"
	"cmp"
	"context"
	"errors"

	"klamm/internal/ops"
)

// shownRecord is a record as a user may see it.
type shownRecord struct {
	ops.Record
	size   ops.Bytes // of the stored key and value
	schema string    // the schema with which it was decoded, or why that failed; "" for none
}

// decode applies the schemas and the masks to a copy of a record. as is topicPage.As.
func (s *Server) decode(ctx context.Context, rec *ops.Record, hidden hiddenFields, as string) *shownRecord {
	out := &shownRecord{Record: *rec, size: ops.Bytes(len(rec.Key) + len(rec.Value))}
	if as == "" {
		key, ofKey, keyErr := s.registry.Decode(ctx, rec.Key)
		value, ofValue, valueErr := s.registry.Decode(ctx, rec.Value)
		out.Key, out.Value, out.schema = key, value, cmp.Or(ofValue, ofKey)
		if err := errors.Join(valueErr, keyErr); err != nil {
			out.schema = cut(err.Error(), valueShown)
		}
	}
	hidden.apply(&out.Record)
	return out
}

// trim frees the part of a decoded record that no page shows.
func (r *shownRecord) trim() {
	if r.schema != "" {
		r.Key, r.Value = bytes.Clone(r.Key[:min(len(r.Key), valueOpened)]), bytes.Clone(r.Value[:min(len(r.Value), valueOpened)])
	}
}
