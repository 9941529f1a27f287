package change

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

// DeleteTopics plans the deletion of topics, which are known by name and id. With purge the caller removes them from
// the trash afterwards. The plan has no facts; see DescribeUse. Data is an ops.Restorable, and that of the result has
// the names of the topics that are gone.
func DeleteTopics(ctx context.Context, c *ops.Client, topics []klammapi.Topic, purge bool) (*Plan, error) {
	ids, names := map[string]string{}, []string{}
	for _, t := range topics {
		ids[t.Name], names = t.ID, append(names, t.Name)
	}
	if kept, err := c.ProtectedTopics(ctx, names); err != nil {
		return nil, err
	} else if len(kept) > 0 {
		return nil, ops.ProtectedError(kept)
	}
	promised := c.Restorable(ctx, names)
	p := &Plan{Question: "Delete " + names[0] + "?", Verb: "Delete", Risk: Removes, Name: names[0]}
	them := "it"
	if len(names) > 1 {
		p.Question, p.Risk, them = "Delete "+klammapi.Plural(len(names), "topic")+"?", Loses, "them"
		p.Name = fmt.Sprint("delete ", len(names))
	}
	switch {
	case purge && (promised.For > 0 || promised.Unknown != nil):
		promised, p.Risk = ops.Restorable{Why: "--purge skips the trash"}, Purges
	case promised.For == 0 || promised.AtRisk():
		p.Risk = Loses
	}
	p.Effect, p.Data = promised.Text(them), promised
	maps.DeleteFunc(ids, func(_, id string) bool { return id == "" }) // brokers before Kafka 2.8 have none
	if p.Assume(sameIDs(ids)); !p.lacksRoom(promised.Full) && promised.For > 0 {
		p.Assume(staysRestorable(names, promised))
	}
	p.Command = shell.Command("klamm topic delete", append([]any{names}, p.purgeOption(purge)...)...)
	p.Apply = func(ctx context.Context, c *ops.Client, r *Result) error {
		gone, err := c.DeleteTopics(ctx, names)
		if r.Data = gone; len(gone) == 0 {
			return err
		}
		r.Text = "Deleted " + klammapi.Some(gone) + "."
		var undos []*Undo
		for _, name := range gone {
			if id := ids[name]; promised.For > 0 && id != "" && !slices.Contains(promised.Final, name) {
				undos = append(undos, undoByRestore(id))
			}
		}
		r.Undo = undoAll(undos)
		return err
	}
	return p, nil
}

// staysRestorable returns the premise that topics still go to the trash as promised.
func staysRestorable(names []string, promised ops.Restorable) Premise {
	return func(ctx context.Context, c *ops.Client) error {
		now := c.Restorable(ctx, names)
		switch {
		case now.Unknown != nil:
			return now.Unknown
		case now.For < promised.For || len(now.Final) > len(promised.Final) || len(now.Lost) > len(promised.Lost):
			return outdated("a restore within %s is no longer guaranteed: the cluster has changed",
				klammapi.Duration(promised.For))
		}
		return stillRoom(now.Full)
	}
}

// usesAtOnce limits the topics whose use is asked for at the same time.
const usesAtOnce = 8

// DeleteUsedTopics is DeleteTopics for names, with facts about who uses the topics. Of several topics, it leaves out
// those that cannot be deleted, and warns of them.
func DeleteUsedTopics(ctx context.Context, c *ops.Client, names []string) (*Plan, error) {
	uses, errs := make([]*ops.TopicUse, len(names)), make([]error, len(names))
	var lookups errgroup.Group
	lookups.SetLimit(usesAtOnce)
	for i, name := range names {
		lookups.Go(func() error {
			switch uses[i], errs[i] = c.TopicUse(ctx, name); {
			case errs[i] != nil:
			case uses[i].Protected:
				errs[i] = ops.ProtectedError([]string{name})
			case !uses[i].Allows("delete"):
				needs := &klammapi.Rule{Operation: "delete", Kind: "topic", Name: name}
				errs[i] = ops.NotPermitted("delete topic "+name, needs, nil)
			}
			return nil
		})
	}
	_ = lookups.Wait() // errs has the errors
	var topics []klammapi.Topic
	var described Plan
	for i, u := range uses {
		switch {
		case errs[i] != nil && len(names) == 1:
			return nil, errs[i]
		case errs[i] != nil:
			described.warn(names[i] + " cannot be deleted: " + errs[i].Error())
			continue
		case len(names) == 1:
			described.describeUse(u, time.Now())
			described.warn(u.Gap())
		default:
			described.addFact(u.Name, fmt.Sprintf("%s. Last write: %s. Read by %s.", u.Bytes, u.Written(time.Now()), u.ReadBy()))
			if gap := u.Gap(); gap != "" {
				described.warn(u.Name + ": " + gap)
			}
		}
		topics = append(topics, klammapi.Topic{Name: u.Name, ID: u.ID})
	}
	if len(topics) == 0 {
		return &Plan{Question: "None of these topics can be deleted.", Warnings: described.Warnings}, nil
	}
	p, err := DeleteTopics(ctx, c, topics, false)
	if err == nil {
		p.Facts, p.Warnings = described.Facts, described.Warnings
	}
	return p, err
}

// readersShown limits the groups that a preview names.
const readersShown = 20

func (p *Plan) describeUse(u *ops.TopicUse, now time.Time) {
	p.addFact("Records", fmt.Sprintf("%s in %s, %s", u.Stored, klammapi.Plural(len(u.Partitions), "partition"), u.Bytes))
	p.addFact("Last write", u.Written(now))
	p.addFact("Read by", u.ReadBy())
	for _, g := range u.Readers[:min(len(u.Readers), readersShown)] {
		text := g.Group + ", no members"
		if g.Members > 0 {
			text = g.Group + ", " + klammapi.Plural(g.Members, "member")
		}
		if g.Behind > 0 {
			text += ", " + klammapi.Plural(int(g.Behind), "unread record")
		}
		p.addFact("Group", text)
	}
	if u.Rules > 0 {
		p.addFact("ACLs", fmt.Sprintf("%d for this topic only; they stay", u.Rules))
	}
}

// undoByDeletion returns the undo of a topic's creation or restore.
func undoByDeletion(t klammapi.Topic) *Undo {
	plan := func(ctx context.Context, c *ops.Client) (*Plan, error) {
		return DeleteUsedTopics(ctx, c, []string{t.Name})
	}
	if t.ID != "" {
		plan = provided(plan, sameIDs(map[string]string{t.Name: t.ID}))
	}
	return &Undo{shell.Command("klamm topic delete", t.Name), plan}
}

// FinishDeletion plans to end a deletion without the replicas of a broker that is down. Data is the deletion.
func FinishDeletion(d *klammapi.Deletion, without int32) (*Plan, error) {
	effect, err := ops.FinishEffect(d, without)
	if err != nil {
		return nil, err
	}
	p := &Plan{Question: fmt.Sprintf("Finish the deletion of %s without broker %d?", d.Topic, without), Effect: effect,
		Verb: "Finish", Data: d, Command: shell.Command("klamm deletion finish", d.Topic, shell.Option("--without", without))}
	p.Assume(stillWaits(d, klammapi.Brokers{without}))
	p.Apply = func(ctx context.Context, c *ops.Client, r *Result) error {
		err := c.FinishDeletion(ctx, d.Topic, without)
		if err == nil {
			r.Text = fmt.Sprintf("The deletion of %s no longer waits for broker %d.", d.Topic, without)
		}
		return err
	}
	return p, nil
}

// stillWaits returns the premise that a deletion of the same topic waits for some absent brokers.
func stillWaits(d *klammapi.Deletion, brokers klammapi.Brokers) Premise {
	return func(ctx context.Context, c *ops.Client) error {
		now, err := c.Deletion(ctx, d.Topic)
		switch {
		case ops.NotFound.Is(err), err == nil && (now.TopicID != d.TopicID || now.EndedAt != nil):
			return outdated("the deletion of %s has ended", d.Topic)
		case err != nil:
			return err
		}
		for _, id := range brokers {
			if !slices.Contains(now.Absent(), id) {
				return outdated("the deletion of %s has stopped waiting for broker %d", d.Topic, id)
			}
		}
		return nil
	}
}

// CancelDeletion plans to end a deletion that waits, and to restore its topic. asked has the id of the topic, and what
// follows the restore's progress. Data is the deletion, and that of the result is an *ops.Restored.
func CancelDeletion(ctx context.Context, c *ops.Client, asked ops.Restore) (*Plan, error) {
	d, err := c.DeletionToCancel(ctx, asked.Topic)
	if err != nil {
		return nil, err
	}
	p := &Plan{Question: "Cancel the deletion of " + d.Topic + ", and restore it?", Verb: "Restore", Data: d,
		Effect: "The topic is restored with its records, settings and offsets from the running brokers, without " +
			"waiting for those that are down.",
		Warnings: ops.CancelWarnings(d), Command: klammapi.UndoCommand(d.Topic),
		Forecasts: []string{"If the records of a partition may exist only on a broker that is down, the topic stays " +
			"in the trash. Restore it when the broker is back."}}
	p.Assume(stillWaits(d, d.Absent()))
	p.Apply = func(ctx context.Context, c *ops.Client, r *Result) error {
		if err := c.FinishWithoutAbsent(ctx, d); err != nil {
			return err
		}
		r.Text = "The deletion of " + d.Topic + " no longer waits for brokers that are down."
		if err := restore(ctx, c, asked, r); err != nil {
			return ops.InPart(err, "the deletion of %s has ended, but the topic is still in the trash", d.Topic)
		}
		return nil
	}
	return p, nil
}
