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
	"klamm/internal/tools/schemas"
)

var schemaOptions = []string{"registry", "subject", "schema-version", "message",
	"key-subject", "key-schema-version", "key-message"}

func schemaFlags(f *pflag.FlagSet) {
	f.String("subject", "", "encode the values by this subject (default: TOPIC-value, if it exists)")
	f.Int("schema-version", 0, "by this version of it (default: the latest)")
	f.String("message", "", "as this message of a Protobuf schema (default: the first)")
	f.String("key-subject", "", "like --subject, for the keys (default: TOPIC-key, if it exists)")
	f.Int("key-schema-version", 0, "like --schema-version, for the keys")
	f.String("key-message", "", "like --message, for the keys")
	f.String("registry", "", "URL of another schema registry than the cluster's own")
}

// newEncoder returns the encoder of klamm produce. It encodes nothing if the topic has no schemas.
func newEncoder(in *input) (*ops.RecordEncoder, error) {
	topic, asked := in.args[0], in.given(schemaOptions...)
	if in.on("raw") {
		if len(asked) > 0 {
			return nil, usageNext("Choose one of them.", "--raw does not go with %s", asked[0])
		}
		return new(ops.RecordEncoder), nil
	}
	registry, err := in.registry()
	if len(asked) == 0 && in.Getenv("KLAMM_REGISTRY") != "" { // scripts set it for klamm consume
		if err == nil {
			in.warnOfSubject(registry, topic)
		}
		return new(ops.RecordEncoder), nil
	}
	if err != nil {
		return nil, err
	}
	choice := func(prefix string) ops.SchemaChoice {
		return ops.SchemaChoice{Subject: in.str(prefix + "subject"), Version: in.num(prefix + "schema-version"),
			Message: in.str(prefix + "message")}
	}
	ctx, cancel := context.WithTimeout(in, in.timeout)
	defer cancel()
	e, err := registry.RecordEncoder(ctx, topic, choice("key-"), choice(""))
	if own, ok := errors.AsType[*ops.Error](err); ok && len(asked) == 0 {
		own.Next = strings.TrimSpace("--raw writes the records without a schema. " + own.Next)
	}
	if err != nil {
		return nil, err
	}
	if in.flags.Changed("registry") && e.Key == nil && e.Value == nil {
		return nil, &ops.Error{Kind: ops.NotFound, Text: fmt.Sprintf("%s has no subject %s-value", registry, topic),
			Next: "Name the subject with --subject."}
	}
	if in.Terminal && in.ForPeople() {
		if e.Key != nil {
			in.note("Encoding the keys by %s.", e.Key)
		}
		if e.Value != nil {
			in.note("Encoding the values by %s.", e.Value)
		}
	}
	return e, nil
}

func (in *input) warnOfSubject(registry *ops.Registry, topic string) {
	ctx, cancel := context.WithTimeout(in, hintTimeout)
	defer cancel()
	for _, part := range []struct{ suffix, option string }{{"-value", "--subject"}, {"-key", "--key-subject"}} {
		if found, _ := registry.LatestOf(ctx, topic+part.suffix); found != nil { // the records do not depend on the registry
			in.note("klamm: %s has the subject %s, but the records are written as they are. %s %[2]s encodes them, "+
				"and --raw turns this warning off.", registry, topic+part.suffix, part.option)
			return
		}
	}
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

// misfit returns the error for a line of the input, or for the arguments.
func (in *input) misfit(m *ops.Misfit, line int) error {
	e := &ops.Error{Text: shell.Clean(m.Error())}
	isLine := len(in.args) == 1 && !in.on("tombstone")
	if isLine {
		e.Text = fmt.Sprintf("line %d: %s", line, e.Text)
	}
	switch isJSON := !errors.Is(m.Reason, schemas.ErrNotJSON); {
	case !isJSON && isLine:
		e.Next = "Each line is one record; jq -c . puts a document on one line. --raw writes without a schema. "
	case !isJSON:
		e.Next = "--raw writes without a schema. "
	case len(m.Schema.Others) > 0:
		option := map[string]string{"key": "--key-message", "value": "--message"}[m.Part]
		e.Next = fmt.Sprintf("%s chooses another message, such as %s. ", option, m.Schema.Others[0])
	}
	version := shell.Option("--version", m.Schema.Version)
	e.Next += "See the schema: " + in.registryCommand("klamm schema show", m.Schema.Subject, version)
	return e
}
