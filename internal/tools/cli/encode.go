package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/pflag"

	"klamm/internal/base/shell"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/records"
	"klamm/internal/tools/schemas"
)

var schemaOptions = []string{"registry", "subject", "schema-version", "message",
	"key-subject", "key-schema-version", "key-message", "json-dialect"}

func schemaFlags(f *pflag.FlagSet) {
	f.String("subject", "", "encode the values by this subject (default: TOPIC-value, or the schema of the newest records)")
	f.Int("schema-version", 0, "by this version of it (default: the latest)")
	f.String("message", "", "as this message of a Protobuf schema (default: the one in \"@type\", or the first)")
	f.String("key-subject", "", "like --subject, for the keys (default: the schema of the newest keys, or TOPIC-key)")
	f.Int("key-schema-version", 0, "like --schema-version, for the keys")
	f.String("key-message", "", "like --message, for the keys")
	f.String("json-dialect", "", "klamm, avro or protobuf: the JSON dialect of ambiguous values")
	registryFlag(f)
}

// composeRequest returns what the options of klamm produce say about schemas and partitions.
func composeRequest(in *input) (r records.ComposeRequest, err error) {
	choice := func(prefix string) records.SchemaChoice {
		return records.SchemaChoice{Subject: in.str(prefix + "subject"), Version: in.num(prefix + "schema-version"),
			Message: in.str(prefix + "message")}
	}
	r = records.ComposeRequest{Read: records.Read{Topic: in.args[0]}, Key: choice("key-"), Value: choice(""),
		Dialect: schemas.Dialect(in.str("json-dialect")), Partition: int32(in.num("partition")),
		Partitioner: records.Partitioner(in.str("partitioner"))}
	switch asked := in.given(schemaOptions...); {
	case !r.Dialect.IsKnown():
		return r, usage("--json-dialect %q: want klamm, avro or protobuf", r.Dialect)
	case r.Partitioner != "" && !r.Partitioner.IsKnown():
		return r, usage("--partitioner %q: want murmur2, crc32, fnv1a or same", r.Partitioner)
	case r.Partitioner != "" && r.Partition >= 0:
		return r, usageNext("Choose one of them.", "--partitioner does not go with --partition")
	case in.on("raw") && len(asked) > 0:
		return r, usageNext("Choose one of them.", "--raw does not go with %s", asked[0])
	case in.on("raw"):
		return r, nil
	}
	r.Registry, err = in.registry()
	return r, err
}

// newComposer returns the composer of klamm produce. It encodes nothing if the topic has no schemas.
func newComposer(in *input, r records.ComposeRequest) (*records.Composer, error) {
	lookup, cancel := context.WithTimeout(in, in.timeout)
	defer cancel()
	c, err := records.NewComposer(in, lookup, in.client, r)
	if own, ok := errors.AsType[*ops.Error](err); ok && c != nil && len(in.given(schemaOptions...)) == 0 {
		own.Next = strings.TrimSpace("--raw writes the records without a schema. " + own.Next)
	}
	if err != nil {
		return nil, err
	}
	key, value := c.Usual(schemas.KeyPart), c.Usual(schemas.ValuePart)
	if in.flags.Changed("registry") && key == nil && value == nil && in.str("input") == "lines" {
		return nil, &ops.Error{Kind: ops.NotFound, Text: fmt.Sprintf("%s has no subject %s-value", r.Registry, r.Read.Topic),
			Next: "Name the subject with --subject."}
	}
	if in.Terminal && in.ForPeople() && in.str("input") == "lines" {
		if key != nil {
			in.note("Encoding the keys by %s.", key)
		}
		if value != nil && !in.on("tombstone") {
			in.note("Encoding the values by %s.", value)
		}
	}
	return c, nil
}

// cutKey splits a line at the separator after its key. With a schema the key may be JSON, which can contain it.
func cutKey(line, separator []byte, isJSON bool) (key, value []byte, ok bool) {
	if isJSON && bytes.IndexAny(line, `{["`) == 0 {
		in := json.NewDecoder(bytes.NewReader(line))
		if in.Decode(new(json.RawMessage)) == nil {
			if value, ok = bytes.CutPrefix(line[in.InputOffset():], separator); ok {
				return line[:in.InputOffset()], value, true
			}
		}
	}
	return bytes.Cut(line, separator)
}

// misfit returns the error for a key or a value. place names its line, or is "" for the arguments.
func (in *input) misfit(m *records.Misfit, place string) error {
	e := &ops.Error{Text: place + shell.Clean(m.Error())}
	prefix := map[schemas.Part]string{schemas.KeyPart: "--key-", schemas.ValuePart: "--"}[m.Part]
	ambiguity, isAmbiguous := errors.AsType[*schemas.Ambiguity](m.Reason)
	switch isJSON := !errors.Is(m.Reason, schemas.ErrNotJSON); {
	case m.Schema == nil:
		e.Next = fmt.Sprintf("Name the registry with --registry URL, or a schema with %ssubject. --raw writes without a schema.", prefix)
		return e
	case isAmbiguous:
		e.Next = ambiguity.Advice(func(d schemas.Dialect) string { return "--json-dialect " + string(d) })
		if m.HasRival {
			e.Next = fmt.Sprintf("%ssubject and %[1]smessage choose one type for all records. "+
				"klamm consume -o json with --input json keeps that of each.", prefix)
		}
		return e
	case !isJSON && place != "":
		e.Next = "Each line is one record; jq -c . puts a document on one line. --raw writes without a schema. "
	case !isJSON, m.Schema.Subject == "":
		e.Next = fmt.Sprintf("%ssubject chooses another schema, and --raw writes without one. ", prefix)
	case len(m.Schema.Others) > 0:
		e.Next = fmt.Sprintf("%smessage chooses another message, such as %s. ", prefix, m.Schema.Others[0])
	}
	if m.Schema.Version > 1 && place != "" && in.str("input") == "lines" && !in.flags.Changed(prefix[2:]+"schema-version") {
		e.Next += "For records of earlier versions, use klamm consume -o json with --input json. "
	}
	if m.Schema.Subject != "" {
		version := shell.Option("--version", m.Schema.Version)
		e.Next += "See the schema: " + in.registryCommand("klamm schema show", m.Schema.Subject, version)
	}
	e.Next = strings.TrimSpace(e.Next)
	return e
}
