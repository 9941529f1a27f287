package change

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/tools/backup"
	"klamm/internal/tools/ops"
)

// Deleted returns a topic in the trash by its id, or the latest one with a name.
func Deleted(ctx context.Context, c *ops.Client, topic string) (*klammapi.DeletedTopic, error) {
	all, err := c.DeletedTopics(ctx)
	if err != nil {
		return nil, err
	}
	if d := ops.FindDeleted(all, topic); d != nil {
		return d, nil
	}
	return nil, &ops.Error{Kind: ops.NotFound, Text: "this topic is no longer in the trash",
		Next: "It was already restored or purged. The audit log shows by whom."}
}

// SameRestore returns the premise that a restore finds the same topic in the trash, and the same one under its name.
// It is for the questions that ops.Client.RestoreTopic asks on its way.
func SameRestore(ctx context.Context, c *ops.Client, asked ops.Restore) (Premise, error) {
	find := func(ctx context.Context, c *ops.Client) (klammapi.DeletedTopic, error) {
		all, err := c.DeletedTopics(ctx)
		return *cmp.Or(ops.FindDeleted(all, asked.Topic), &klammapi.DeletedTopic{Topic: asked.Topic}), err
	}
	shown, err := find(ctx, c)
	if err != nil {
		return nil, err
	}
	same, err := SameTopics(ctx, c, cmp.Or(asked.As, shown.Topic))
	return func(ctx context.Context, c *ops.Client) error {
		switch now, err := find(ctx, c); {
		case err != nil:
			return err
		case now.TopicID != shown.TopicID:
			return outdated("the topics named %s in the trash have changed", shown.Topic)
		}
		return same(ctx, c)
	}, err
}

// RestoreTopic plans the restore of a deleted topic. The topic that has its name now, or that none has, is a premise,
// because a swap and a merge delete that one. Data is an *ops.Restored.
func RestoreTopic(ctx context.Context, c *ops.Client, d *klammapi.DeletedTopic, asked ops.Restore) (*Plan, error) {
	if asked.Topic = d.TopicID; asked.As == d.Topic {
		asked.As = ""
	}
	name := cmp.Or(asked.As, d.Topic)
	same, err := SameTopics(ctx, c, name)
	if err != nil {
		return nil, err
	}
	t, err := c.RestoreTopic(ctx, asked, true)
	if err != nil {
		return nil, err
	}
	p := &Plan{Question: "Restore " + d.Topic + " from the trash?", Verb: "Restore", Forecasts: t.Warnings(), Data: t,
		Effect: "It returns with its records, settings and offsets."}
	p.describeDeleted(d, time.Now())
	args := []any{d.TopicID, settingWords(asked.Settings)}
	asked.Merge = t.Merge != nil && t.Merge.OnPurpose
	switch {
	case asked.As != "":
		p.Question, args = "Restore "+d.Topic+" as "+name+"?", append(args, shell.Option("--as", name))
	case asked.Merge:
		args = append(args, shell.Option("--merge"))
	}
	if asked.Swap {
		p.Verb, p.Risk, p.Name, args = "Swap the two", Removes, name, append(args, shell.Option("--swap"))
	}
	p.Command = shell.Command("klamm trash restore", args...)
	p.Assume(same)
	p.Apply = func(ctx context.Context, c *ops.Client, r *Result) error { return restore(ctx, c, asked, r) }
	return p, nil
}

func (p *Plan) describeDeleted(d *klammapi.DeletedTopic, now time.Time) {
	deleted := klammapi.Duration(max(now.Sub(d.DeletedAt), 0).Truncate(time.Second)) + " ago"
	if d.DeletedBy != "" {
		deleted += ", by " + d.DeletedBy
	}
	p.addFact("Size", fmt.Sprintf("%s, %s on the disks", klammapi.Plural(d.Partitions, "partition"), d.Bytes))
	p.addFact("Deleted", deleted)
	p.addFact("Time left", klammapi.Duration(max(d.Until.Sub(now), 0).Truncate(time.Minute)))
}

func restore(ctx context.Context, c *ops.Client, asked ops.Restore, r *Result) error {
	t, err := c.RestoreTopic(ctx, asked, false)
	if err != nil {
		return err
	}
	r.Text = fmt.Sprintf("Restored %s with %s.", t.Name, klammapi.Plural(t.Partitions, "partition"))
	r.Warnings, r.Data, r.Undo = t.Warnings(), t, undoByDeletion(t.Topic)
	if len(t.Swapped) == 1 {
		other := t.Swapped[0]
		r.Undo = &Undo{shell.Command("klamm trash restore", other, shell.Option("--swap")),
			restoreByID(ops.Restore{Topic: other, Swap: true})}
	}
	return nil
}

// restoreByID returns the planner of a restore, which first cancels the topic's deletion if that still waits.
func restoreByID(asked ops.Restore) Planner {
	return func(ctx context.Context, c *ops.Client) (*Plan, error) {
		if p, err := CancelDeletion(ctx, c, asked); err == nil {
			return p, nil
		}
		d, err := Deleted(ctx, c, asked.Topic)
		if err != nil {
			return nil, err
		}
		return RestoreTopic(ctx, c, d, asked)
	}
}

// undoByRestore returns the undo of a topic's deletion. It has the id, because the trash may have earlier topics of
// the same name.
func undoByRestore(id string) *Undo {
	return &Undo{shell.Command("klamm trash restore", id), restoreByID(ops.Restore{Topic: id})}
}

// PurgeTopic plans to remove a topic from the trash. Data is a *klammapi.DeletedTopic.
func PurgeTopic(ctx context.Context, c *ops.Client, topic string) (*Plan, error) {
	d, err := c.PurgeTopic(ctx, topic, true)
	if err != nil {
		return nil, err
	}
	p := &Plan{Question: "Remove " + d.Topic + " permanently?", Effect: fmt.Sprintf("This frees %s.", d.Bytes),
		Loss: "Afterwards " + d.Topic + " cannot be restored.", Verb: "Remove permanently", Risk: Purges, Name: d.Topic,
		Command: shell.Command("klamm trash purge", d.TopicID), Data: d}
	p.describeDeleted(d, time.Now())
	for _, line := range c.TopicInBucket(ctx, d.Topic, d.TopicID) {
		p.Loss = "Afterwards " + d.Topic + " cannot be restored from the trash."
		p.warn(line + ".")
	}
	p.Assume(func(ctx context.Context, c *ops.Client) error {
		now, err := Deleted(ctx, c, d.TopicID)
		if ops.NotFound.Is(err) || err == nil && !now.DeletedAt.Equal(d.DeletedAt) {
			return outdated("topic %s was restored or purged", d.Topic)
		}
		return err
	})
	p.Apply = func(ctx context.Context, c *ops.Client, r *Result) error {
		_, err := c.PurgeTopic(ctx, d.TopicID, false)
		if err == nil {
			r.Text = fmt.Sprintf("Removed %s permanently. This frees %s.", d.Topic, d.Bytes)
		}
		return err
	}
	return p, nil
}

// RestoreBackup plans the restore of a topic from a fixed restore point. Carrying it out waits up to patience for the
// download, which the brokers continue by themselves. Data is a *klammapi.BucketTopic.
func RestoreBackup(ctx context.Context, c *ops.Client, q klammapi.BucketRestore, patience time.Duration) (*Plan, error) {
	t, err := backup.PlanRestore(ctx, c, q)
	if err != nil {
		return nil, err
	}
	q.Topic, q.At = t.SourceID, t.Point
	p := &Plan{Question: "Restore " + t.Source + " from the backup?", Verb: "Restore", Warnings: slices.Clone(t.Notes),
		Effect: "It gets the records, settings and committed offsets of the restore point. Later records are not " +
			"restored.",
		Command: ops.BucketRestoreCommand(q), Data: t}
	if t.Name != t.Source {
		p.Question = "Restore " + t.Source + " from the backup as " + t.Name + "?"
	}
	p.addFact("Restore point", fmt.Sprintf("%s, %s ago", ops.ZonedTime(t.Point.UTC()),
		klammapi.Duration(max(time.Since(t.Point), 0).Truncate(time.Second))))
	p.addFact("Partitions", t.Partitions)
	p.addFact("Size", t.Bytes)
	p.Apply = func(ctx context.Context, c *ops.Client, r *Result) error {
		if err := backup.BeginRestore(ctx, c, q, t); err != nil {
			return err
		}
		r.Text = "Restoring " + t.Name + " from the backup. It appears when its brokers have downloaded it."
		if patience == 0 {
			return nil
		}
		ctx, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		switch err := backup.AwaitRestore(ctx, c, t, func(klammapi.BucketDownload) {}); {
		case err == nil:
			r.Text = "Restored " + t.Name + " from the backup."
			r.Undo = undoByDeletion(klammapi.Topic{Name: t.Name, ID: t.TopicID})
		case !ops.Partial.Is(err):
			r.Text = "Began to restore " + t.Name + " from the backup."
			return err
		}
		return nil
	}
	return p, nil
}
