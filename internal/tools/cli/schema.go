package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/tools/change"
	"klamm/internal/tools/ops"
)

const deleteSchemaLong = `A deleted version is no longer listed, and new versions are not compared with it. Its id stays, so consumers can still
decode its records. With --permanent they cannot, unless another subject has the same schema.`

const compatibilityLong = `The level decides which new versions a subject accepts. Without SUBJECT, the command is about the default for all
subjects.

  BACKWARD  it can read the previous version's records
  FORWARD   the previous version can read its records
  FULL      both
  NONE      any version

BACKWARD_TRANSITIVE, FORWARD_TRANSITIVE and FULL_TRANSITIVE compare with all earlier versions. --set default removes the
setting. The versions that a subject has already are not checked again.`

func schemaCommands() []Command {
	return []Command{
		{Path: "schema list", Args: "[PATTERN]", Max: 1,
			Short:   "List the subjects of the schema registry, with their latest versions",
			Example: "klamm schema list\nklamm schema list 'orders*' --versions", Complete: subjectNames, Run: listSchemas,
			Flags: func(f *pflag.FlagSet) {
				f.Bool("versions", false, "list all versions")
				registryFlag(f)
			}},
		{Path: "schema show", Args: "SUBJECT", Min: 1, Max: 1, Short: "Print the schema of a subject", Single: true,
			Long:     "The standard output has only the schema, which klamm schema add accepts. -o json adds its id and references.",
			Example:  "klamm schema show orders-value\nklamm schema show orders-value --version 1",
			Complete: subjectNames, Run: showSchema,
			Flags: func(f *pflag.FlagSet) {
				f.Int("version", 0, "this version (default: the latest)")
				registryFlag(f)
			}},
		addSchemaCommand(),
		{Path: "schema delete", Args: "SUBJECT", Min: 1, Max: 1, Short: "Delete a subject, or one of its versions",
			Long:    deleteSchemaLong,
			Example: "klamm schema delete orders-value\nklamm schema delete orders-value --version 1 --permanent",
			Changes: true, Complete: subjectNames, Run: deleteSchema,
			Flags: func(f *pflag.FlagSet) {
				f.Int("version", 0, "only this version")
				f.Bool("permanent", false, "also remove the schemas, which their records need")
				registryFlag(f)
			}},
		{Path: "schema compatibility", Args: "[SUBJECT]", Max: 1, Short: "Show or set the compatibility level",
			Long:    compatibilityLong,
			Example: "klamm schema compatibility orders-value\nklamm schema compatibility orders-value --set FULL",
			Changes: true, Complete: subjectNames, Run: schemaCompatibility,
			Flags: func(f *pflag.FlagSet) {
				f.String("set", "", "the new level, or default")
				registryFlag(f)
			}},
		importSchemasCommand(),
	}
}

func subjectNames(in *input) []string {
	if in.client == nil || len(in.args) > 0 {
		return nil
	}
	registry, err := in.registry()
	if err != nil {
		return nil
	}
	names, _ := registry.SubjectNames(in) // no completion without a registry
	return names
}

func listSchemas(in *input) (*result, error) {
	registry, err := in.registry()
	if err != nil {
		return nil, err
	}
	pattern := "*"
	none := "The registry has no subject that you may see. Add one: klamm schema add orders-value order.avsc"
	if len(in.args) > 0 {
		pattern, none = in.args[0], "No subject matches. See them all: klamm schema list"
	}
	all, err := registry.Subjects(in, pattern, in.on("versions"))
	if err != nil {
		return nil, err
	}
	r := &result{data: all}
	if len(all) == 0 {
		r.head = []string{none}
	}
	return r, nil
}

// schemaVersion returns the value of an option that names a version, or else ops.Latest.
func (in *input) schemaVersion(option string) int {
	if version := in.num(option); version > 0 {
		return version
	}
	return ops.Latest
}

func showSchema(in *input) (*result, error) {
	registry, err := in.registry()
	if err != nil {
		return nil, err
	}
	v, err := registry.Version(in, in.args[0], in.schemaVersion("version"))
	if err != nil || !in.ForPeople() {
		return done(&result{data: v}, err)
	}
	text := readableSchema(v)
	if in.Terminal {
		in.note("Version %d of %s has the id %d and the type %s.", v.Version, v.Subject, v.ID, v.Type)
		for _, ref := range v.References {
			in.note("It refers to %s: %s", ref.Name,
				shell.Command("klamm schema show", ref.Subject, shell.Option("--version", ref.Version)))
		}
		text = shell.CleanLines(text)
	}
	_, err = io.WriteString(in.Stdout, text) // a result would add options to the commands in its comments
	return nil, err
}

// readableSchema returns a schema in lines. Registries store Avro and JSON Schema without white space.
func readableSchema(v ops.SchemaVersion) string {
	var out bytes.Buffer
	if v.Type == "PROTOBUF" || json.Indent(&out, []byte(v.Schema), "", "  ") != nil {
		return strings.TrimSpace(v.Schema) + "\n"
	}
	return strings.TrimSpace(out.String()) + "\n"
}

func deleteSchema(in *input) (*result, error) {
	registry, err := in.registry()
	if err != nil {
		return nil, err
	}
	asked := change.SchemaDeletion{Subject: in.args[0], Version: in.num("version"), Permanent: in.on("permanent")}
	p, err := change.DeleteSchemas(in, in.client, func(*ops.Client) *ops.Registry { return registry }, asked)
	if err != nil {
		return nil, err
	}
	d := p.Data.(*ops.DeletedSchemas)
	what := asked.Text(len(d.Versions))
	if in.dryRun {
		return said(d, "Would delete %s. %s Nothing has changed.", what, p.Effect), nil
	}
	if _, err := in.agreeAndCarryOut(p); err != nil {
		return nil, err
	}
	r := said(d, "Deleted %s.", what)
	if d.Undo != "" {
		r.tail = []string{"Undo: " + klammapi.UndoCommand(d.Undo)}
	}
	return r, nil
}

func schemaCompatibility(in *input) (*result, error) {
	subject, of := "", "the default level"
	if len(in.args) > 0 {
		subject, of = in.args[0], "the level of "+in.args[0]
	}
	level := strings.ToUpper(strings.ReplaceAll(in.str("set"), "-", "_"))
	if level != "" && level != "DEFAULT" && !slices.Contains(ops.Levels, level) {
		return nil, usage("--set %s: want %s or default", shell.Word(in.str("set")), strings.Join(ops.Levels, ", "))
	}
	registry, err := in.registry()
	if err != nil {
		return nil, err
	}
	before, err := registry.Level(in, subject)
	if err != nil {
		return nil, err
	}
	if subject != "" && before.Inherited { // a misspelt name has the default, too
		_, err := registry.Versions(in, subject)
		if level == "" && err != nil {
			return nil, err
		}
		if ops.NotFound.Is(err) {
			in.note("There is no subject %s yet. The level applies when it is added.", subject)
		}
	}
	switch {
	case level == "":
		return said(before, "%s", describeLevel(before)), nil
	case in.dryRun:
		return said(before, "Would change %s from %s to %s. Nothing has changed.", of, before.Level, level), nil
	}
	if err := registry.SetLevel(in, subject, strings.TrimPrefix(level, "DEFAULT")); err != nil {
		return nil, err
	}
	now, err := registry.Level(in, subject)
	if err != nil {
		return nil, err
	}
	r := said(now, "%s", describeLevel(now))
	if now != before {
		if before.Inherited {
			before.Level = "default"
		}
		r.tail = []string{"Undo: " + in.registryCommand("klamm schema compatibility", in.args, shell.Option("--set", before.Level))}
	}
	return r, nil
}

func describeLevel(l ops.Level) string {
	switch {
	case l.Subject == "":
		return fmt.Sprintf("The default level is %s. %s", l.Level, l.Meaning())
	case l.Inherited:
		return fmt.Sprintf("%s has the default level, %s. %s", l.Subject, l.Level, l.Meaning())
	}
	return fmt.Sprintf("%s has the level %s. %s", l.Subject, l.Level, l.Meaning())
}
