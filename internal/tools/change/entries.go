package change

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

// undoByEntry offers the brokers' undo entry of a change, if it has one.
func (r *Result) undoByEntry(e *klammapi.UndoEntry) {
	if e == nil {
		return
	}
	r.Entry, r.Warnings = e, append(r.Warnings, e.Warnings()...)
	r.Undo = &Undo{klammapi.UndoApplyCommand(e.ID), func(ctx context.Context, c *ops.Client) (*Plan, error) {
		return ApplyEntry(ctx, c, e.ID)
	}}
}

// effectsShown limits the settings, offsets or ACLs in a preview.
const effectsShown = 20

// describeEntry adds the facts of an entry. also begins the warning about each other entry that goes with it.
func (p *Plan) describeEntry(u *klammapi.UndoResult, also string) {
	p.Data = u
	p.addFact("Change", u.What)
	p.addFact("By", u.By)
	for _, effect := range u.Effects[:min(len(u.Effects), effectsShown)] {
		p.addFact("Will", effect)
	}
	if more := len(u.Effects) - effectsShown; more > 0 {
		p.addFact("Not shown", fmt.Sprint(more, " more"))
	}
	for _, e := range u.Also {
		p.warn(also + e.What + ".")
	}
	p.warn(u.Notes...)
}

// sameReach returns the premise that an undo or a purge takes no further changes with it. A change can also join the
// entry itself, which then lasts longer or hides more.
func sameReach(u *klammapi.UndoResult, again func(context.Context, *ops.Client) (*klammapi.UndoResult, error)) Premise {
	return func(ctx context.Context, c *ops.Client) error {
		now, err := again(ctx, c)
		if err != nil {
			return err
		}
		for _, e := range now.Also {
			if !slices.ContainsFunc(u.Also, func(shown klammapi.UndoEntry) bool { return shown.ID == e.ID }) {
				return outdated("another change that this would include, %q, was made", e.What)
			}
		}
		hidesMore := u.Kind == "records" && now.Count > u.Count // under a setting, the count grows by itself
		if hidesMore || now.What != u.What || now.State == u.State && now.Until.After(u.Until) {
			return outdated("another change was added to %q", u.What)
		}
		return nil
	}
}

// ApplyEntry plans to take back the change of an undo entry. Data is a *klammapi.UndoResult.
func ApplyEntry(ctx context.Context, c *ops.Client, id string) (*Plan, error) {
	return applyEntry(ctx, c, id, false)
}

// ApplyEntryAgain is ApplyEntry with a plan also for an entry that was undone already. That completes an undo which was
// interrupted.
func ApplyEntryAgain(ctx context.Context, c *ops.Client, id string) (*Plan, error) {
	return applyEntry(ctx, c, id, true)
}

func applyEntry(ctx context.Context, c *ops.Client, id string, again bool) (*Plan, error) {
	preview := func(ctx context.Context, c *ops.Client) (*klammapi.UndoResult, error) { return c.Undo(ctx, id, true) }
	u, err := preview(ctx, c)
	if err != nil {
		return nil, err
	}
	p := &Plan{Question: "This change was undone already."}
	if p.describeEntry(u, "A later change is undone with it: "); u.State == "applied" && !again {
		return p, nil
	}
	p.Question, p.Effect = "Undo this change?", "It brings back "+u.Returns+"."
	p.Verb, p.Command = "Undo", klammapi.UndoApplyCommand(u.ID)
	for _, seek := range u.Seeks {
		group, _ := klammapi.ParseSeekCommand(seek)
		p.warn(skipWarning(group))
	}
	p.Assume(sameReach(u, preview))
	p.Apply = func(ctx context.Context, c *ops.Client, r *Result) error {
		done, err := c.Undo(ctx, id, false)
		if err != nil {
			return err
		}
		r.Text, r.Data, r.Warnings = "Brought back "+done.Returns+".", done, done.Notes
		for _, seek := range done.Seeks {
			group, to := klammapi.ParseSeekCommand(seek)
			r.Warnings = append(r.Warnings, skipWarning(group)) // its coordinator may have noted it only since the preview
			g, err := c.Group(ctx, group)
			r.Next = append(r.Next, Step{"Reset the offsets of " + group, ResetCommand(group, to, err == nil && g.Members > 0)})
		}
		return nil
	}
	return p, nil
}

func skipWarning(group string) string {
	return "Group " + group + " may have skipped these records. The undo does not reset its offsets."
}

// PurgeEntries plans to make one change final, or all changes of a topic's records. Data is a *klammapi.UndoResult.
func PurgeEntries(ctx context.Context, c *ops.Client, q klammapi.UndoRequest) (*Plan, error) {
	preview := func(ctx context.Context, c *ops.Client) (*klammapi.UndoResult, error) {
		return c.PurgeUndo(ctx, klammapi.UndoRequest{ID: q.ID, Topic: q.Topic, DryRun: true})
	}
	u, err := preview(ctx, c)
	if err != nil {
		return nil, err
	}
	p := &Plan{Question: "Make this change final?", Effect: "You can then no longer restore " + u.Returns + ".",
		Verb: "Purge",
		Loss: "Afterwards the change cannot be undone.", Risk: Purges, Name: cmp.Or(u.Topic, q.ID),
		Command: shell.Command("klamm undo purge", q.ID)}
	if q.Topic != "" {
		p.Question, p.Effect, p.Command = "Purge the deleted records of "+q.Topic+"?", "", klammapi.PurgeCommand(q.Topic)
	}
	p.describeEntry(u, "An earlier change becomes final with it: ")
	p.Assume(sameReach(u, preview))
	p.Apply = func(ctx context.Context, c *ops.Client, r *Result) error {
		done, err := c.PurgeUndo(ctx, q)
		if err == nil {
			r.Text, r.Data, r.Warnings = "The change is final.", done, done.Notes
		}
		return err
	}
	return p, nil
}
