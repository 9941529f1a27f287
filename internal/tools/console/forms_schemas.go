package console

import (
	"cmp"
	"context"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"klamm/internal/tools/change"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/schemadiff"
)

// errOtherRegistry refuses a change of web.schema.registry.url. That registry only knows the console's own login, so
// every user would change it with the same permissions, and its audit would not name them.
var errOtherRegistry = badInput("Use klamm schema with --registry and your own login.",
	"the console only reads the schema registry of web.schema.registry.url")

// changedRegistry returns the registry that forms change, or an error.
func (r *request) changedRegistry() (change.RegistryOf, error) {
	if r.registry != nil {
		return nil, errOtherRegistry
	}
	compiled := r.sessions.compiled
	return func(c *ops.Client) *ops.Registry { return c.Registry(compiled) }, nil
}

var schemaTypes = []option{{"AVRO", "Avro"}, {"PROTOBUF", "Protobuf"}, {"JSON", "JSON Schema"}}

// addSchemaForm also checks a schema, because its preview changes nothing.
func addSchemaForm(_ *request, f *form) planner {
	f.Title, f.Back, f.IsOpen = "Check or add a schema", "/schemas", true
	subject := f.add(field{Name: "subject", Label: "Subject", Placeholder: "orders-value", IsRequired: true,
		Hint: "The values of topic T have the subject T-value, and its keys T-key."})
	kind := f.add(field{Name: "type", Label: "Type", Kind: choiceField, Options: schemaTypes})
	text := f.add(field{Name: "schema", Label: "Schema", Kind: textField, Rows: 16})
	references := f.add(field{Name: "references", Label: "References", Kind: textField, Rows: 2, IsRare: true,
		Placeholder: "money.proto=money:1", Hint: "NAME=SUBJECT:VERSION on each line. NAME is the full name of an Avro " +
			"type, the path in a Protobuf import, or the URL in a $ref."})
	return func(r *request) (*change.Plan, error) {
		registryOf, err := r.changedRegistry()
		if err != nil {
			return nil, err
		}
		name, registry := subject.text(), registryOf(r.client)
		latest, err := registry.LatestOf(r, name)
		if err != nil {
			return nil, err
		}
		if f.Next, f.NextAfterUndo = schemaAddress(name, 0), f.Back; latest != nil {
			f.Back, f.NextAfterUndo = f.Next, ""
		}
		switch {
		case text.isTyped && text.text() == "":
			return nil, badInput("", "the schema is empty")
		case !text.isTyped && latest != nil: // people edit the latest version
			kind.Value, text.Value, references.Value = latest.Type, editableSchema(*latest), referenceLines(*latest)
			fallthrough
		case !text.isTyped:
			return nil, nil
		}
		s := sr.Schema{Schema: ops.FittedSchema(text.text())}
		if err := s.Type.UnmarshalText([]byte(kind.text())); err != nil {
			return nil, badInput("", "%q is not a type of schemas", cut(kind.text(), valueShown))
		}
		for line := range strings.Lines(references.Value) {
			if line = strings.TrimSpace(line); line != "" {
				ref, err := registry.ParseReference(r, line)
				if err != nil {
					return nil, err
				}
				s.References = append(s.References, ref)
			}
		}
		p, err := change.AddSchema(r, r.client, registryOf, name, s, latest)
		if latest != nil && (err == nil && !p.IsEmpty() || ops.Protected.Is(err)) {
			f.Changes = changesFrom(r, registry, *latest, s)
		}
		return p, withoutRegistry(err)
	}
}

// schemaChanges is the difference between the latest version of a subject and a new schema.
type schemaChanges struct {
	From int
	schemadiff.Difference
}

func changesFrom(ctx context.Context, registry *ops.Registry, latest ops.SchemaVersion, s sr.Schema) *schemaChanges {
	text, err := registry.StoredText(ctx, s)
	if err != nil {
		return &schemaChanges{latest.Version, schemadiff.Difference{Unknown: refusalText(err)}}
	}
	next := ops.SchemaVersion{Type: s.Type.String(), Schema: text}
	for _, ref := range s.References {
		next.References = append(next.References, ops.SchemaReference(ref))
	}
	return &schemaChanges{latest.Version, schemaDifference(latest, next)}
}

// editableSchema returns the whole text of a version, in lines if a page has room for that.
func editableSchema(v ops.SchemaVersion) string {
	if text, isCut := schemaText(v); !isCut {
		return text
	}
	return v.Schema
}

func referenceLines(v ops.SchemaVersion) (lines string) {
	for _, ref := range v.References {
		lines += ref.String() + "\n"
	}
	return lines
}

func deleteSchemaForm(_ *request, f *form) planner {
	asked := change.SchemaDeletion{Subject: f.hidden("subject")}
	f.Title, f.Back, f.Next, f.IsOpen = "Delete schemas of "+asked.Subject, schemaAddress(asked.Subject, 0), "/schemas", true
	f.NextAfterUndo = f.Back
	version := f.add(field{Name: "version", Label: "Version", Placeholder: "all"})
	isPermanent := f.add(field{Name: "permanent", Label: "Delete permanently", Kind: tickField, IsRare: true,
		Hint: "The registry then forgets the ids, so consumers can no longer decode their records."})
	return func(r *request) (*change.Plan, error) {
		registryOf, err := r.changedRegistry()
		var badVersion error
		asked.Version, badVersion = version.number("a version")
		if err := cmp.Or(err, badVersion); err != nil {
			return nil, err
		}
		asked.Permanent = isPermanent.IsOn()
		if all, _ := registryOf(r.client).Versions(r, asked.Subject); asked.Version > 0 && len(all) > 1 { // the subject stays
			f.Next = f.Back
		}
		p, err := change.DeleteSchemas(r, r.client, registryOf, asked)
		return p, withoutRegistry(err)
	}
}
