package cli

import (
	"cmp"
	"errors"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/schemas"
)

// decoder converts the records of klamm consume to JSON if there is a schema registry.
type decoder struct {
	in       *input
	registry *ops.Registry // nil for --raw
	failed   int
	doubted  bool
}

func newDecoder(in *input) (*decoder, error) {
	if in.on("raw") {
		if in.flags.Changed("registry") {
			return nil, usageNext("Choose one of them.", "--raw does not go with --registry")
		}
		return &decoder{in: in}, nil
	}
	registry, err := in.registry()
	return &decoder{in: in, registry: registry}, err
}

// decode is replace for klamm consume. It reports the first error at once, because --follow does not end.
func (d *decoder) decode(r *kgo.Record) {
	switch err := d.replace(r); {
	case isFailure(err):
		if d.failed++; d.failed == 1 {
			d.in.note("Offset %d of partition %d: %s.", r.Offset, r.Partition, shell.Clean(err.Error()))
		}
	case err != nil && d.in.Terminal && !d.doubted:
		d.doubted = true
		d.in.note("Offset %d of partition %d looks as if it had a schema, but is shown as it is: %s.", r.Offset, r.Partition,
			shell.Clean(err.Error()))
	}
}

// isFailure reports whether an error of replace is about a record that certainly has a schema.
func isFailure(err error) bool {
	_, isDoubt := errors.AsType[schemas.Doubt](err)
	return err != nil && !isDoubt
}

// replace replaces the key and the value, as far as it can decode them.
func (d *decoder) replace(r *kgo.Record) error {
	if d.registry == nil {
		return nil
	}
	var keyErr, valueErr error
	r.Key, _, keyErr = d.registry.Decode(d.in, schemas.Key(r))
	r.Value, _, valueErr = d.registry.Decode(d.in, schemas.Value(r))
	if isFailure(keyErr) && !isFailure(valueErr) {
		return keyErr
	}
	return cmp.Or(valueErr, keyErr)
}

// withKey returns a record with its decoded key, and leaves r as it is. A key that cannot be decoded stays.
func (d *decoder) withKey(r *kgo.Record) *kgo.Record {
	if d.registry == nil {
		return r
	}
	decoded := *r
	decoded.Key, _, _ = d.registry.Decode(d.in, schemas.Key(r))
	return &decoded
}

func (d *decoder) err() error {
	if d.failed == 0 {
		return nil
	}
	return &ops.Error{Kind: ops.Partial, Text: "could not decode " + klammapi.Plural(d.failed, "record"),
		Next: "The filter and the output got the stored bytes, as they do for all records with --raw."}
}
