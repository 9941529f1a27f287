package schemas

import (
	"context"
	"fmt"
	"slices"
)

// The most memory for the JSON of one record.
const (
	maxDecoded = 16 << 20 // in a broker; otherwise also for a small record
	maxGrowth  = 64       // for each byte of a large record, outside a broker
)

// Decoded is a key or a value for people, filters and other programs.
type Decoded struct {
	// Data is JSON if Schema is set, and otherwise the stored bytes.
	Data   []byte
	Schema *Schema
	// Type is the full name of the Avro record or the Protobuf message, or the title of the JSON Schema. It may be "".
	Type string

	needsDialect, hasFields bool // see jsonWriter
}

// SelfContained returns Data in a form that an Encoder reads back as the same record without being told the dialect.
// That is Data itself, unless some value has a second reading or is invalid.
func (d Decoded) SelfContained() []byte {
	switch {
	case !d.needsDialect:
		return d.Data
	case d.hasFields:
		return slices.Concat(d.Data[:len(d.Data)-1], []byte(","+Klamm.AsMember()+"}"))
	}
	return slices.Concat([]byte("{"+Klamm.AsMember()+`,"`+ValueMember+`":`), d.Data, []byte("}"))
}

// Decode returns a key or a value as JSON. It returns the data unchanged if that names no schema, if r is nil, and with
// an error.
func (r *Registry) Decode(ctx context.Context, f Field) (Decoded, error) {
	return r.DecodeWithin(ctx, f, nil)
}

// DecodeWithin is Decode for a broker. It calls reserve before it takes memory, and stops at its error.
func (r *Registry) DecodeWithin(ctx context.Context, f Field, reserve func(bytes int) error) (Decoded, error) {
	ref, data, ok := f.split()
	switch {
	case r == nil, !ok:
		return Decoded{Data: f.data}, nil
	case r.builtIn:
		return r.decodeUnasked(ctx, f, ref, data, reserve)
	}
	return r.decode(ctx, f, ref, data, reserve)
}

// noMemory is the error of the caller's reserve. It says nothing about the record.
type noMemory struct{ error }

func (e noMemory) Unwrap() error { return e.error }

// decode decodes a field that names a schema. ref and data are its parts.
func (r *Registry) decode(ctx context.Context, f Field, ref reference, data []byte,
	reserve func(int) error) (d Decoded, err error) {
	stored := Decoded{Data: f.data}
	defer func() {
		if p := recover(); p != nil { // a mistake in a parser must not end a broker
			d, err = stored, fmt.Errorf("cannot decode with schema %s: %v", ref, p)
		}
	}()
	s, c, err := r.schema(ctx, ref)
	if err != nil {
		return stored, fmt.Errorf("cannot use schema %s of %s: %w", ref, r.name, r.Reason(err))
	}
	if s.Format == Protobuf {
		data = f.withPosition(data)
	}
	w := &jsonWriter{budget: budget{maxDecoded, reserve}}
	if reserve == nil {
		w.most = max(maxDecoded, maxGrowth*len(data))
	}
	w.room(min(2*len(data)+128, w.most)) // mostly enough
	typeName, err := c.decode(w, data, s.IsNamedByType && f.part == ValuePart)
	if w.refusal != nil {
		return stored, noMemory{w.refusal}
	}
	if err != nil {
		return stored, fmt.Errorf("cannot decode with %s: %w", s, err)
	}
	return Decoded{w.out, s, typeName, w.needsDialect, w.hasFields}, nil
}
