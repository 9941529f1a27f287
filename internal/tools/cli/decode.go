package cli

import (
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

// decoded is a record whose key and value are those of key and value.
type decoded struct {
	*kgo.Record
	key, value schemas.Decoded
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
func (d *decoder) decode(r *kgo.Record) decoded {
	out, err := d.replace(r)
	switch {
	case err == nil:
	case schemas.IsFailure(err):
		if d.failed++; d.failed == 1 {
			d.in.note("Offset %d of partition %d: %s.", r.Offset, r.Partition, shell.Clean(err.Error()))
		}
	case d.in.Terminal && !d.doubted:
		d.doubted = true
		d.in.note("Offset %d of partition %d seems to have a schema, but is shown undecoded: %s.", r.Offset, r.Partition,
			shell.Clean(err.Error()))
	}
	return out
}

// replace replaces the key and the value, as far as it can decode them.
func (d *decoder) replace(r *kgo.Record) (decoded, error) {
	if d.registry == nil {
		return decoded{r, schemas.Decoded{Data: r.Key}, schemas.Decoded{Data: r.Value}}, nil
	}
	key, keyErr := d.registry.Decode(d.in, schemas.KeyPart.Of(r))
	value, err := d.registry.Decode(d.in, schemas.ValuePart.Of(r))
	r.Key, r.Value = key.Data, value.Data
	if keyErr != nil && (err == nil || schemas.IsFailure(keyErr) && !schemas.IsFailure(err)) {
		err = keyErr
	}
	return decoded{r, key, value}, err
}

// withKey returns a record with its decoded key, and leaves r as it is. A key that cannot be decoded stays.
func (d *decoder) withKey(r *kgo.Record) *kgo.Record {
	if d.registry == nil {
		return r
	}
	out := *r
	key, _ := d.registry.Decode(d.in, schemas.KeyPart.Of(r))
	out.Key = key.Data
	return &out
}

func (d *decoder) err() error {
	if d.failed == 0 {
		return nil
	}
	return &ops.Error{Kind: ops.Partial, Text: "could not decode " + klammapi.Plural(d.failed, "record"),
		Next: "The filter and the output got the stored bytes, as they do for all records with --raw."}
}
