package change

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

// sameAssignment returns the premise that the partitions of a reassignment belong to the same topics, and have the
// replicas that it starts from. A plan that is applied to other replicas would cancel somebody else's.
func sameAssignment(ctx context.Context, c *ops.Client, plan *ops.Plan) (Premise, error) {
	topics := map[string]bool{}
	for _, m := range plan.Partitions {
		topics[m.Topic] = true
	}
	same, err := SameTopics(ctx, c, slices.Collect(maps.Keys(topics))...)
	return func(ctx context.Context, c *ops.Client) error {
		if err := same(ctx, c); err != nil || len(plan.Partitions) == 0 {
			return err
		}
		now, err := c.Reverse(ctx, plan)
		if err != nil {
			return err
		}
		for i, m := range plan.Partitions {
			if !slices.Equal(now.Partitions[i].Replicas, m.From) {
				return outdated("partition %d of %s was reassigned", m.Partition, m.Topic)
			}
		}
		return nil
	}, err
}

func rateText(rate int64) string {
	if rate == 0 {
		return "none"
	}
	return klammapi.Bytes(rate).String() + "/s for each broker"
}

// rateWord returns a rate as ops.ParseRate reads it.
func rateWord(rate int64) string {
	switch {
	case rate == 0:
		return "off"
	case rate%1e6 == 0:
		return fmt.Sprint(rate/1e6, "MB")
	}
	return fmt.Sprint(rate)
}

func reassignCommand(plan *ops.Plan, rate int64) string {
	text, _ := json.Marshal(plan) // strings and numbers have no errors
	start := "klamm reassign start -"
	if rate > 0 {
		start += " --throttle " + rateWord(rate)
	}
	return shell.Command("echo", string(text)) + " | " + start
}

// Reassign plans to start a reassignment whose moves have From, as MakePlan and CheckPlan return them. rate is the
// throttle in bytes a second, or 0 for none. Data is the *ops.Plan.
func Reassign(ctx context.Context, c *ops.Client, plan *ops.Plan, rate int64) (*Plan, error) {
	if len(plan.Partitions) == 0 {
		return &Plan{Question: "No reassignment is needed.", Data: plan}, nil
	}
	same, err := sameAssignment(ctx, c, plan)
	if err != nil {
		return nil, err
	}
	what := klammapi.Plural(len(plan.Partitions), "partition")
	p := &Plan{Question: "Reassign " + what + "?", Effect: fmt.Sprintf("The brokers copy %s.", plan.Bytes()),
		Verb: "Start the reassignment", Command: reassignCommand(plan, rate), Data: plan}
	p.addFact("Replication throttle", rateText(rate))
	p.warnOfFewerReplicas(plan)
	p.Assume(same)
	retired, err := c.OntoRetired(ctx, plan)
	if err != nil {
		return nil, err
	}
	if len(retired) > 0 {
		p.Risk = max(p.Risk, Removes)
		p.warn(OntoRetired(retired))
	}
	p.Assume(func(ctx context.Context, c *ops.Client) error {
		now, err := c.OntoRetired(ctx, plan)
		if len(now) > len(retired) {
			return outdated("the decommission of %s has begun", now.Named())
		}
		return err
	})
	p.Apply = func(ctx context.Context, c *ops.Client, r *Result) error {
		if rate > 0 {
			if err := c.ThrottlePlan(ctx, plan, rate); err != nil {
				return err
			}
		}
		back, err := c.StartPlan(ctx, plan)
		if err != nil {
			return err
		}
		if r.Text = "Started to reassign " + what + "."; rate > 0 {
			r.Text += fmt.Sprintf(" The replication throttle is %s/s. Remove it when the reassignment has ended.",
				klammapi.Bytes(rate))
		}
		r.Undo, err = undoOfReassignment(ctx, c, back, rate)
		return err
	}
	return p, nil
}

// OntoRetired returns the warning about a reassignment to brokers that are being decommissioned.
func OntoRetired(ids klammapi.Brokers) string {
	return fmt.Sprintf("This puts replicas on the decommissioned %s, whose disks may be discarded. To keep a broker: "+
		"klamm broker decommission %d --cancel", ids.Named(), ids[0])
}

// warnOfFewerReplicas names the topics whose replication factor a reassignment lowers. A plan for all topics also does
// that to the internal ones, which people do not think of.
func (p *Plan) warnOfFewerReplicas(plan *ops.Plan) {
	var topics []string
	for _, m := range plan.Partitions {
		if len(m.Replicas) < len(m.From) {
			topics = append(topics, m.Topic)
		}
	}
	if n := len(topics); n > 0 {
		p.Risk = Removes
		p.warn(fmt.Sprintf("This lowers the replication factor of %s, in %s.", klammapi.Plural(n, "partition"),
			klammapi.Some(slices.Compact(slices.Sorted(slices.Values(topics))))))
	}
}

func undoOfReassignment(ctx context.Context, c *ops.Client, back *ops.Plan, rate int64) (*Undo, error) {
	same, err := sameAssignment(ctx, c, back)
	if err != nil {
		return nil, err
	}
	return &Undo{reassignCommand(back, rate), provided(func(ctx context.Context, c *ops.Client) (*Plan, error) {
		plan := &ops.Plan{Version: back.Version, Partitions: slices.Clone(back.Partitions)}
		if err := c.CheckPlan(ctx, plan); err != nil {
			return nil, err
		}
		return Reassign(ctx, c, plan, rate)
	}, same)}, nil
}

// CancelReassignments plans to cancel the reassignments that run now, of one topic or with "" of all.
func CancelReassignments(ctx context.Context, c *ops.Client, topic string) (*Plan, error) {
	running := func(ctx context.Context, c *ops.Client) ([]ops.Reassignment, error) {
		all, err := c.Reassignments(ctx)
		return slices.DeleteFunc(all, func(m ops.Reassignment) bool { return topic != "" && m.Topic != topic }), err
	}
	moves, err := running(ctx, c)
	if err != nil || len(moves) == 0 {
		return &Plan{Question: "No reassignment is running.",
			Effect: "To revert a finished one, plan a new reassignment."}, err
	}
	p := &Plan{Question: "Cancel the reassignments?", Verb: "Cancel the reassignments", Risk: Removes,
		Effect: "The partitions stay on their former brokers. No record is lost.", Command: "klamm reassign cancel"}
	if topic != "" {
		p.Command = shell.Command(p.Command, topic)
	}
	var copied klammapi.Bytes
	shown := map[string]bool{}
	for _, m := range moves {
		copied, shown[fmt.Sprint(m.Topic, " ", m.Partition, m.Copies)] = copied+max(m.Bytes-m.Left, 0), true
	}
	p.addFact("Being reassigned", klammapi.Plural(len(moves), "partition"))
	p.addFact("Copied data to discard", copied)
	p.Assume(func(ctx context.Context, c *ops.Client) error {
		now, err := running(ctx, c)
		for _, m := range now {
			if !shown[fmt.Sprint(m.Topic, " ", m.Partition, m.Copies)] {
				return outdated("a reassignment of partition %d of %s has begun", m.Partition, m.Topic)
			}
		}
		return err
	})
	p.Apply = func(ctx context.Context, c *ops.Client, r *Result) error {
		n, err := c.CancelReassignments(ctx, topic)
		if err == nil {
			r.Text = "Cancelled the reassignment of " + klammapi.Plural(n, "partition") + "."
		}
		return err
	}
	return p, nil
}

// Throttle plans a new throttle for the running reassignments, in bytes a second. 0 removes all throttles.
func Throttle(ctx context.Context, c *ops.Client, rate int64) (*Plan, error) {
	was, err := throttleOf(ctx, c)
	if err != nil {
		return nil, err
	}
	moves, err := c.Reassignments(ctx)
	switch {
	case err != nil:
		return nil, err
	case len(moves) == 0 && rate > 0:
		return &Plan{Question: "No reassignment is running.", Effect: "A throttle only applies to running ones."}, nil
	}
	p := &Plan{Question: "Change the replication throttle?", Verb: "Change", Command: throttleCommand(rate)}
	if rate == 0 {
		p.Question, p.Verb = "Remove the replication throttle?", "Remove the throttle"
	}
	p.addFact("Now", rateText(was))
	p.addFact("Afterwards", rateText(rate))
	p.Assume(hasThrottle(was))
	p.Apply = func(ctx context.Context, c *ops.Client, r *Result) (err error) {
		text := "Removed the replication throttle."
		if rate == 0 {
			err = c.EndThrottle(ctx)
		} else {
			text, err = fmt.Sprintf("The replication throttle is %s/s now.", klammapi.Bytes(rate)), c.ThrottleMoves(ctx, rate)
		}
		if err != nil {
			return err
		}
		if r.Text = text; len(moves) > 0 && was != rate {
			back := func(ctx context.Context, c *ops.Client) (*Plan, error) { return Throttle(ctx, c, was) }
			r.Undo = &Undo{throttleCommand(was), provided(back, hasThrottle(rate))}
		}
		return nil
	}
	return p, nil
}

func throttleCommand(rate int64) string {
	return shell.Command("klamm reassign throttle", rateWord(rate))
}

func throttleOf(ctx context.Context, c *ops.Client) (int64, error) {
	brokers, err := c.BrokerList(ctx)
	return int64(klammapi.ThrottleOf(brokers)), err
}

func hasThrottle(rate int64) Premise {
	return func(ctx context.Context, c *ops.Client) error {
		now, err := throttleOf(ctx, c)
		if err == nil && now != rate {
			return outdated("the replication throttle was changed to %s", rateText(now))
		}
		return err
	}
}
