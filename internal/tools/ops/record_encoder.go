package ops

import (
	"cmp"
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"klamm/internal/base/shell"
	"klamm/internal/tools/schemas"
)

// SchemaChoice chooses the schema for the keys or the values of a topic. Its zero value is the latest version of the
// topic's subject, if there is one.
type SchemaChoice struct {
	Subject string
	Version int    // 0 for the latest
	Message string // of a Protobuf schema; "" for the first
}

// FieldEncoder encodes the keys or the values of a topic.
type FieldEncoder struct {
	*schemas.Encoder
	Subject string
	Version int
}

// String names the schema in a sentence.
func (e *FieldEncoder) String() string {
	text := fmt.Sprintf("version %d of %s", e.Version, shell.Word(e.Subject))
	if len(e.Others) > 0 {
		return "message " + e.Message + " in " + text
	}
	return text
}

// RecordEncoder converts the JSON in records to the format of their schemas.
type RecordEncoder struct {
	Key, Value *FieldEncoder // nil for one without a schema

	registry *Registry
	topic    string
}

// RecordEncoder returns the encoder for a topic. It encodes nothing while the cluster's own registry is off.
func (r *Registry) RecordEncoder(ctx context.Context, topic string, key, value SchemaChoice) (*RecordEncoder, error) {
	e := &RecordEncoder{registry: r, topic: topic}
	var err error
	if e.Value, err = r.fieldEncoder(ctx, topic+"-value", value); err == nil {
		e.Key, err = r.fieldEncoder(ctx, topic+"-key", key)
	}
	return e, err
}

func (r *Registry) fieldEncoder(ctx context.Context, usual string, choice SchemaChoice) (*FieldEncoder, error) {
	subject, version := cmp.Or(choice.Subject, usual), cmp.Or(choice.Version, Latest)
	found, err := r.API().SchemaByVersion(ctx, subject, version)
	if choice == (SchemaChoice{}) && isAbsent(err) {
		return nil, nil
	}
	if err != nil {
		return nil, r.notRead(ctx, subject, version, err)
	}
	e := &FieldEncoder{Subject: subject, Version: found.Version}
	if e.Encoder, err = r.Encoder(ctx, found, choice.Message); err != nil {
		return nil, &Error{Text: fmt.Sprintf("cannot encode with version %d of %s: %v", e.Version, shell.Word(subject), err),
			Cause: err}
	}
	return e, nil
}

// isAbsent reports whether an error means that a subject has no version.
func isAbsent(err error) bool {
	code := RegistryCode(err)
	return IsRegistryOff(err) || code == sr.ErrSubjectNotFound.Code || code == sr.ErrVersionNotFound.Code
}

// Misfit is the error for a key or a value that does not fit its schema.
type Misfit struct {
	Part   string // key or value
	Schema *FieldEncoder
	Reason error
}

// Error names the schema and the field.
func (m *Misfit) Error() string {
	return fmt.Sprintf("the %s does not fit %s: %v", m.Part, m.Schema, m.Reason)
}

// Encode replaces the key and the value of a record. It leaves those that are null, or that are encoded already.
func (e *RecordEncoder) Encode(ctx context.Context, rec *kgo.Record) *Misfit {
	var err error
	rec.Topic = e.topic
	if e.Key != nil && rec.Key != nil && !e.registry.IsEncoded(ctx, schemas.Key(rec)) {
		if rec.Key, err = e.Key.EncodeKey(rec.Key); err != nil {
			return &Misfit{"key", e.Key, err}
		}
	}
	if e.Value != nil && rec.Value != nil && !e.registry.IsEncoded(ctx, schemas.Value(rec)) {
		if rec.Value, err = e.Value.Encode(rec.Value); err != nil {
			return &Misfit{"value", e.Value, err}
		}
	}
	return nil
}
