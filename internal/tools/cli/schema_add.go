package cli

import (
	"cmp"
	"encoding/json"
	"io"
	"path/filepath"
	"strings"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/sr"

	"klamm/internal/base/shell"
	"klamm/internal/base/textfile"
	"klamm/internal/tools/ops"
)

const addSchemaLong = `The values of topic T have the subject T-value, and its keys T-key. FILE may be - for the standard input. Its extension
gives the type: .avsc for Avro, .proto for Protobuf, and .json for JSON Schema.

A schema that the subject has already changes nothing. One that its compatibility level rules out is refused with the
reason for each field, and with the exit code 5. --dry-run has the same verdict.

The NAME of a reference is the full name of an Avro type, the path in a Protobuf import, or the URL in a $ref.`

func addSchemaCommand() Command {
	return Command{Path: "schema add", Args: "SUBJECT FILE", Min: 2, Max: 2, Long: addSchemaLong,
		Short: "Add a schema to a subject as its next version",
		Example: "klamm schema add orders-value order.avsc --dry-run\n" +
			"klamm schema add payments-value payment.proto --reference money.proto=money:1",
		Changes: true, Complete: subjectNames, Run: addSchema,
		Flags: func(f *pflag.FlagSet) {
			f.String("type", "", "avro, protobuf or json (default: by the file's extension)")
			f.StringArray("reference", nil, "NAME=SUBJECT:VERSION, or NAME=SUBJECT for its latest version; repeatable")
			registryFlag(f)
		}}
}

var (
	schemaTypes      = map[string]sr.SchemaType{"avro": sr.TypeAvro, "protobuf": sr.TypeProtobuf, "json": sr.TypeJSON}
	schemaExtensions = map[string]string{".avsc": "avro", ".avro": "avro", ".proto": "protobuf", ".json": "json"}
)

func addSchema(in *input) (*result, error) {
	subject := in.args[0]
	s, err := in.readSchema(in.args[1])
	if err != nil {
		return nil, err
	}
	registry, err := in.registry()
	if err != nil {
		return nil, err
	}
	for _, text := range in.list("reference") {
		ref, err := registry.ParseReference(in, text)
		if err != nil {
			return nil, err
		}
		s.References = append(s.References, ref)
	}
	added, err := registry.AddSchema(in, subject, s, in.dryRun)
	switch {
	case err != nil:
		return nil, err
	case added.Existed:
		return said(added, "%s has this schema already, as version %d with the id %d. Nothing has changed.",
			subject, added.Version, added.ID), nil
	case in.dryRun:
		return said(added, "%s would accept the schema as a new version. Nothing has changed.", subject), nil
	case added.Version == 0:
		return said(added, "Added the schema to %s, with the id %d.", subject, added.ID), nil
	}
	return said(added, "Added version %d of %s, with the id %d.", added.Version, subject, added.ID), nil
}

func (in *input) readSchema(path string) (s sr.Schema, err error) {
	name := cmp.Or(strings.ToLower(in.str("type")), schemaExtensions[strings.ToLower(filepath.Ext(path))])
	var known bool
	switch s.Type, known = schemaTypes[name]; {
	case name == "":
		return s, usageNext("Add --type avro, --type protobuf or --type json.",
			"cannot tell the type of the schema from the file name %s", shell.Word(path))
	case !known:
		return s, usage("--type %s: want avro, protobuf or json", shell.Word(in.str("type")))
	case path == "-":
		var data []byte
		if data, err = io.ReadAll(in.reader); err == nil {
			path = "the input"
			s.Schema, err = textfile.Decode(path, data)
		}
		in.restartTimeout() // a person may have typed it
	default:
		s.Schema, err = textfile.Read(path)
	}
	switch {
	case err != nil:
		return s, err
	case strings.TrimSpace(s.Schema) == "":
		return s, usage("%s is empty", path)
	case s.Type == sr.TypeJSON && in.str("type") == "" && isAvroRecord(s.Schema):
		return s, usageNext("Add --type avro.", "%s has the extension of JSON Schema, but an Avro record in it", path)
	}
	s.Schema = ops.FittedSchema(s.Schema)
	return s, nil
}

// isAvroRecord reports whether JSON has the type record, which JSON Schema lacks.
func isAvroRecord(text string) bool {
	var root struct{ Type any }
	return json.Unmarshal([]byte(text), &root) == nil && root.Type == "record"
}
