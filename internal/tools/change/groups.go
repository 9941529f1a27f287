package change

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

// ResetCommand returns the command that resets a group to a position, as --to reads it.
func ResetCommand(group, to string, live bool) string {
	if live {
		return klammapi.LiveSeekCommand(group, to)
	}
	return shell.Command("klamm group reset-offsets", group, shell.Option("--to", to))
}

// Reset is the Data of a reset of offsets.
type Reset struct {
	Steps []ops.SeekStep
	// IsRunning is only set in a result, if the group has members. They follow within some heartbeats.
	IsRunning bool
}

// ResetOffsets plans new offsets for a group. It does not check whether the group's members allow that now, see
// ops.Client.CheckSeek. Data is a Reset.
func ResetOffsets(ctx context.Context, c *ops.Client, group string, to ops.SeekTo) (*Plan, error) {
	steps, err := c.PlanSeek(ctx, group, slices.Sorted(maps.Keys(to.Partitions)), to)
	if err != nil {
		return nil, err
	}
	var topics []string
	var skipped []klammapi.OffsetRange
	for _, s := range steps {
		if topics = append(topics, s.Topic); s.Was >= 0 && s.Next > s.Was {
			skipped = append(skipped,
				klammapi.OffsetRange{Topic: s.Topic, Partition: s.Partition, From: int64(s.Was), To: int64(s.Next)})
		}
	}
	same, err := SameTopics(ctx, c, slices.Compact(topics)...)
	if err != nil {
		return nil, err
	}
	p := &Plan{Question: "Reset the offsets of " + group + "?", Verb: "Reset offsets", Data: Reset{Steps: steps},
		Command: ResetCommand(group, ops.OffsetsAfter(steps).String(), to.Live)}
	if !to.Time.IsZero() {
		p.addFact("Time", ops.ZonedTime(to.Time.UTC()))
	}
	if n := c.CountRecords(ctx, skipped); n.Records > 0 {
		p.Loss, p.Risk, p.Name = fmt.Sprintf("This group would never read %s.", n), Removes, group
	}
	p.warn(ops.LimitedNote(steps))
	if p.Assume(same); to.Live {
		p.Verb = "Reset while running"
		p.Effect = "The group rebalances for a few seconds, and its members continue at the new offsets."
	} else { // members commit all the time; see SeekLive for what it does about that
		hasNoMembers := func(ctx context.Context, c *ops.Client) error { return c.CheckSeek(ctx, group, false) }
		p.Assume(hasNoMembers, sameOffsets(group, ops.OffsetsBefore(steps)))
	}
	p.Apply = func(ctx context.Context, c *ops.Client, r *Result) (err error) {
		done := Reset{Steps: slices.Clone(steps)}
		if to.Live {
			done.IsRunning, err = c.SeekLive(ctx, group, done.Steps)
		} else {
			err = c.Seek(ctx, group, done.Steps)
		}
		if err == nil {
			r.describeReset(group, done, same)
		}
		return err
	}
	return p, nil
}

func (r *Result) describeReset(group string, done Reset, same Premise) {
	before, after := ops.OffsetsBefore(done.Steps), ops.OffsetsAfter(done.Steps)
	if done.IsRunning {
		before, after = ops.LiveOffsets(done.Steps)
	}
	r.Text = fmt.Sprintf("Reset the offsets of %s in %s.", group, klammapi.Plural(after.Len(), "partition"))
	switch r.Data = done; {
	case after.Len() == 0:
		r.Text = "Group " + group + " has already passed these offsets. Nothing has changed."
		return
	case done.IsRunning:
		r.Text += " Its members follow within seconds."
	}
	if len(before) == 0 {
		return
	}
	r.Undo = &Undo{ResetCommand(group, before.String(), done.IsRunning), provided(
		func(ctx context.Context, c *ops.Client) (*Plan, error) {
			p, err := ResetAnyGroup(ctx, c, group, ops.SeekTo{Offsets: before})
			if err == nil && sameOffsets(group, after)(ctx, c) != nil {
				p.Forecasts = append(p.Forecasts, "The offsets of the group have changed since the reset.")
			}
			return p, err
		}, same)}
}

// ResetAnyGroup is ResetOffsets with a live reset if the group has members. If they cannot follow one, the plan is
// empty, but has the steps.
func ResetAnyGroup(ctx context.Context, c *ops.Client, group string, to ops.SeekTo) (*Plan, error) {
	g, err := c.Group(ctx, group)
	if err != nil && !ops.NotFound.Is(err) { // a reset can set the first offsets of a group
		return nil, err
	}
	var refusal error
	if err == nil && g.Members > 0 {
		refusal = c.CheckSeek(ctx, group, true)
		to.Live = refusal == nil
	}
	p, err := ResetOffsets(ctx, c, group, to)
	if err == nil && refusal != nil {
		reason := ops.ReasonNotLive(refusal)
		if reason == "" {
			return nil, refusal
		}
		p.Question, p.Apply = "Group "+group+" cannot be reset while it runs.", nil
		p.Effect = fmt.Sprintf("The reason: %s. Stop its %s, and preview the reset again.", reason,
			klammapi.Plural(g.Members, "member"))
	}
	return p, err
}

// sameOffsets returns the premise that a group has these offsets.
func sameOffsets(group string, shown klammapi.Offsets) Premise {
	return func(ctx context.Context, c *ops.Client) error {
		now, err := c.Committed(ctx, group)
		if err != nil && !ops.NotFound.Is(err) {
			return err
		}
		for topic, partitions := range shown {
			for partition, offset := range partitions {
				if at, has := now[topic][partition]; has != (offset >= 0) || has && at != offset {
					return outdated("the offsets of group %s have changed", group)
				}
			}
		}
		return nil
	}
}

// DeleteGroup plans to delete a group with its offsets, or only its offsets in some topics.
func DeleteGroup(ctx context.Context, c *ops.Client, group string, topics []string) (*Plan, error) {
	offsets := func(ctx context.Context, c *ops.Client) (klammapi.Offsets, error) {
		all, err := c.Committed(ctx, group)
		maps.DeleteFunc(all, func(topic string, _ map[int32]int64) bool {
			return len(topics) > 0 && !slices.Contains(topics, topic)
		})
		return all, err
	}
	shown, err := offsets(ctx, c)
	if err != nil {
		return nil, err
	}
	what, command := "group "+group+" with its offsets", shell.Command("klamm group delete", group)
	if len(topics) > 0 {
		what = fmt.Sprintf("the offsets of group %s for %s", group, strings.Join(topics, ", "))
		command = shell.Command("klamm group delete-offsets", group, topics)
	}
	p := &Plan{Question: "Delete " + what + "?", Effect: "This cannot be undone. No record is deleted.", Verb: "Delete",
		Risk: Loses, Name: strings.TrimSpace(group), Command: command, Data: what}
	if len(shown) > 0 {
		if kept := c.Outlook(ctx, "").Kept; kept > 0 {
			p.Effect = "This can be undone for " + klammapi.Duration(kept) + ". No record is deleted."
		}
		p.addFact("Topics", klammapi.Some(slices.Sorted(maps.Keys(shown))))
		p.Loss = "Consumers that return fall back to auto.offset.reset, so they skip or repeat records."
	}
	p.Assume(func(ctx context.Context, c *ops.Client) error {
		now, err := offsets(ctx, c)
		if err == nil && now.String() != shown.String() {
			return outdated("the offsets of group %s have changed", group)
		}
		return err
	})
	p.Apply = func(ctx context.Context, c *ops.Client, r *Result) error {
		outlook := c.Outlook(ctx, "")
		if err := c.DeleteGroup(ctx, group, topics...); err != nil {
			return err
		}
		r.Text = "Deleted " + what + "."
		r.undoByEntry(c.EntrySince(ctx, outlook, "offsets", group))
		return nil
	}
	return p, nil
}
