package cli

import (
	"cmp"

	"klamm/internal/base/shell"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/schemas"
)

// decoder converts the records of klamm consume to JSON if there is a schema registry.
type decoder struct {
	in       *input
	registry *schemas.Registry
	failed   int
}

func newDecoder(in *input) (*decoder, error) {
	address := cmp.Or(in.str("registry"), in.Getenv("KLAMM_REGISTRY"))
	if address == "" {
		return &decoder{in: in}, nil
	}
	registry, err := schemas.NewRegistry(address, in.outside())
	if err != nil {
		return nil, &ops.Error{Kind: ops.Usage, Text: err.Error()}
	}
	return &decoder{in: in, registry: registry}, nil
}

// decode is replace for klamm consume. It reports the first error at once, because --follow does not end.
func (d *decoder) decode(r *ops.Record) {
	if err := d.replace(r); err != nil {
		if d.failed++; d.failed == 1 {
			d.in.note("Offset %d of partition %d: %s.", r.Offset, r.Partition, shell.Clean(err.Error()))
		}
	}
}

// replace replaces the key and the value, as far as it can decode them.
func (d *decoder) replace(r *ops.Record) error {
	if d.registry == nil {
		return nil
	}
	var keyErr, valueErr error
	r.Key, _, keyErr = d.registry.Decode(d.in, schemas.Key(r))
	r.Value, _, valueErr = d.registry.Decode(d.in, schemas.Value(r))
	return cmp.Or(valueErr, keyErr)
}

// withKey returns a record with its decoded key, and leaves r as it is. A key that cannot be decoded stays.
func (d *decoder) withKey(r *ops.Record) *ops.Record {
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
	return &ops.Error{Kind: ops.Partial, Text: "could not decode " + ops.Plural(d.failed, "record"), Next: "The filter and the output got the stored bytes."}
}
