package change

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

// RegistryOf returns the schema registry that a client changes.
type RegistryOf func(*ops.Client) *ops.Registry

// AddSchema plans the next version of a subject. latest is its last one, against which the person has compared the
// schema, or nil for a new subject.
func AddSchema(ctx context.Context, c *ops.Client, registry RegistryOf, subject string, s sr.Schema,
	latest *ops.SchemaVersion) (*Plan, error) {
	checked, err := registry(c).AddSchema(ctx, subject, s, true)
	if err != nil {
		return nil, err
	}
	if checked.Existed {
		return &Plan{Question: subject + " has this schema already.",
			Effect: fmt.Sprintf("It is version %d, with the id %d.", checked.Version, checked.ID)}, nil
	}
	args := []any{subject, shell.Option("--type", strings.ToLower(s.Type.String()))}
	for _, ref := range s.References {
		args = append(args, shell.Option("--reference", ops.SchemaReference(ref)))
	}
	p := &Plan{Question: "Add this schema as the first version of " + subject + "?", Verb: "Add",
		Effect:  "The schema is valid.",
		Command: shell.Command("printf %s", s.Schema) + " | " + shell.Command("klamm schema add", append(args, "-")...)}
	if latest != nil {
		p.Question = "Add this schema as the next version of " + subject + "?"
		p.Effect = "The subject's compatibility level allows it. Producers that use the latest version will write it."
		p.addFact("Latest version", latest.Version)
	}
	if level, err := registry(c).Level(ctx, subject); err == nil {
		p.addFact("Compatibility", level.Level+". "+level.Meaning())
	}
	for _, ref := range s.References {
		p.addFact("Reference", ops.SchemaReference(ref))
	}
	p.Assume(func(ctx context.Context, c *ops.Client) error {
		now, err := registry(c).LatestOf(ctx, subject)
		if err == nil && ((now == nil) != (latest == nil) || now != nil && now.ID != latest.ID) {
			return outdated("the latest version of %s has changed", subject)
		}
		return err
	})
	p.Apply = func(ctx context.Context, c *ops.Client, r *Result) error {
		added, err := registry(c).AddSchema(ctx, subject, s, false)
		if err != nil {
			return err
		}
		r.Text = fmt.Sprintf("Added the schema to %s, with the id %d.", subject, added.ID)
		if added.Version > 0 && !added.Existed {
			r.Text = fmt.Sprintf("Added version %d of %s, with the id %d.", added.Version, subject, added.ID)
			r.Undo = undoOfSchema(registry, added)
		}
		return nil
	}
	return p, nil
}

func undoOfSchema(registry RegistryOf, added ops.AddedSchema) *Undo {
	d := SchemaDeletion{Subject: added.Subject, Version: added.Version}
	return &Undo{d.command(), provided(func(ctx context.Context, c *ops.Client) (*Plan, error) {
		return DeleteSchemas(ctx, c, registry, d)
	}, func(ctx context.Context, c *ops.Client) error {
		now, err := registry(c).Version(ctx, d.Subject, d.Version)
		if err == nil && now.ID != added.ID { // numbers start again after a permanent deletion
			return outdated("version %d of %s was replaced by another schema", d.Version, d.Subject)
		}
		return err
	})}
}

// SchemaDeletion asks to delete a version of a subject, or with 0 all.
type SchemaDeletion struct {
	Subject   string
	Version   int
	Permanent bool
}

func (d SchemaDeletion) command() string {
	args := []any{d.Subject}
	if d.Version > 0 {
		args = append(args, shell.Option("--version", d.Version))
	}
	if d.Permanent {
		args = append(args, shell.Option("--permanent"))
	}
	return shell.Command("klamm schema delete", args...)
}

// Text names what is deleted. versions is their number.
func (d SchemaDeletion) Text(versions int) string {
	what := fmt.Sprintf("subject %s with %s", d.Subject, klammapi.Plural(versions, "version"))
	if d.Version > 0 {
		what = fmt.Sprintf("version %d of %s", d.Version, d.Subject)
	}
	if d.Permanent {
		what += " permanently"
	}
	return what
}

// DeleteSchemas plans the deletion of the versions that a subject has now, or of one. Data is an *ops.DeletedSchemas.
func DeleteSchemas(ctx context.Context, c *ops.Client, registry RegistryOf, asked SchemaDeletion) (*Plan, error) {
	d, err := registry(c).PlanDeletion(ctx, asked.Subject, asked.Version, asked.Permanent)
	if err != nil {
		return nil, err
	}
	what := asked.Text(len(d.Versions))
	p := &Plan{Question: "Delete " + what + "?", Effect: "Consumers can still decode its records.", Verb: "Delete",
		Risk: Removes, Name: d.Subject, Command: asked.command(), Data: d}
	if asked.Permanent {
		p.Effect, p.Risk = "Consumers can then no longer decode its records.", Purges
	}
	p.Assume(func(ctx context.Context, c *ops.Client) error {
		now, err := registry(c).PlanDeletion(ctx, asked.Subject, asked.Version, asked.Permanent)
		if err == nil && (!slices.Equal(now.Versions, d.Versions) || now.LastID != d.LastID) {
			return outdated("the versions of %s have changed", d.Subject)
		}
		return err
	})
	p.Apply = func(ctx context.Context, c *ops.Client, r *Result) error {
		err := registry(c).Delete(ctx, d)
		switch {
		case err == nil:
			r.Text = "Deleted " + what + "."
		case ops.Partial.Is(err):
			r.Text = "Deleted " + strings.TrimSuffix(what, " permanently") + "."
		}
		if id := d.Undo; id != "" {
			r.Undo = &Undo{klammapi.UndoCommand(id), func(ctx context.Context, c *ops.Client) (*Plan, error) {
				return ApplyEntry(ctx, c, id)
			}}
		}
		return err
	}
	return p, nil
}
