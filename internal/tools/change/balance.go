package change

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

// A balance and a decommission take several steps, each of which follows from the state of the cluster. A plan is the
// next one.

// Balance plans the next step of a balance, with a throttle in bytes a second. factor is the argument of PlanBalance.
// Data is the *ops.Balance.
func Balance(ctx context.Context, c *ops.Client, b *ops.Balance, factor int, rate int64) (*Plan, error) {
	if b.IsDone() {
		return &Plan{Question: "The cluster is balanced.", Effect: "No reassignment is needed.", Data: b}, nil
	}
	p := &Plan{Question: "Balance the cluster?", Verb: "Finish balancing", Data: b,
		Effect: "No reassignment is needed. The last step elects the preferred leaders and removes the replication throttle."}
	args := []any{shell.Option("--wait")}
	if factor > 0 {
		args = append(args, shell.Option("--replication-factor", factor))
	}
	p.Command = shell.Command("klamm cluster balance", append(args, throttleOption(b, rate)...)...)
	p.Apply = func(ctx context.Context, c *ops.Client, r *Result) error {
		if err := c.StartBalance(ctx, b, rate); err != nil {
			return err
		}
		ended, err := r.followMoves(ctx, c, b)
		if ended {
			r.Text = "The cluster is balanced."
		}
		return err
	}
	return p, p.describeMoves(ctx, c, b, rate)
}

func throttleOption(b *ops.Balance, rate int64) []any {
	if len(b.Plan.Partitions)+b.Moving == 0 {
		return nil
	}
	return []any{shell.Option("--throttle", rateWord(rate))}
}

// describeMoves describes a step that has reassignments, and adds their premises.
func (p *Plan) describeMoves(ctx context.Context, c *ops.Client, b *ops.Balance, rate int64) error {
	if b.Moving > 0 {
		p.Effect, p.Verb = "No further reassignment is needed.", "Set the throttle"
		p.addFact("Already being reassigned", klammapi.Plural(b.Moving, "partition")+"; the table shows their target replicas")
	}
	if n := len(b.Plan.Partitions); n > 0 {
		p.Effect = fmt.Sprintf("This reassigns %s and copies %s.", klammapi.Plural(n, "partition"), b.Bytes)
		p.Verb = "Start the reassignment"
	}
	if len(b.Plan.Partitions)+b.Moving > 0 {
		p.addFact("Replication throttle", rateText(rate))
	}
	same, err := sameAssignment(ctx, c, b.Plan)
	p.Assume(same, func(ctx context.Context, c *ops.Client) error {
		live, err := c.Conn.Cluster(ctx)
		if err != nil {
			return err
		}
		retired, err := c.Retired(ctx)
		for _, m := range b.Plan.Partitions {
			for _, id := range m.Replicas {
				if !slices.Contains(m.From, id) && (!slices.Contains(live.Brokers, id) || slices.Contains(retired, id)) {
					return outdated("broker %d, which would get replicas, has stopped or is being decommissioned", id)
				}
			}
		}
		return err
	})
	return err
}

// followMoves completes a balance if no partition is being reassigned, and reports whether it did.
func (r *Result) followMoves(ctx context.Context, c *ops.Client, b *ops.Balance) (ended bool, _ error) {
	const lastStep = " When the data has moved, finish it on the Reassignments page."
	if n := len(b.Plan.Partitions); n > 0 {
		r.Text = "Started to reassign " + klammapi.Plural(n, "partition") + "." + lastStep
		return false, nil
	}
	moving, err := c.FinishBalance(ctx)
	if len(moving) > 0 {
		r.Text = "The reassignments continue." + lastStep
	}
	return err == nil && len(moving) == 0, err
}

// Decommission plans the next step until a broker can stop for good, with a throttle in bytes a second. The last step
// waits up to patience for a new etcd member. Data is the *ops.Retirement.
func Decommission(ctx context.Context, c *ops.Client, left *ops.Retirement, o ops.RetirementOptions, rate int64,
	patience time.Duration) (*Plan, error) {
	id := left.Broker
	if left.IsFinished && left.Successor == nil && len(left.Plan.Partitions)+left.Moving == 0 && !left.Throttled {
		return &Plan{Question: fmt.Sprintf("Broker %d is decommissioned.", id), Effect: Dismissed(left)}, nil
	}
	p := &Plan{Question: fmt.Sprintf("Decommission broker %d?", id), Effect: "The broker has no replicas.", Data: left,
		Verb: "Finish decommissioning", Command: decommissionCommand(left, o, rate)}
	err := p.describeMoves(ctx, c, &left.Balance, rate)
	if !left.HasBegun {
		p.Effect += fmt.Sprintf(" Broker %d will get no new replicas.", id)
		p.Verb = "Start decommissioning"
	}
	if s := left.Successor; s != nil {
		p.addFact("etcd member",
			fmt.Sprintf("broker %d takes it over; the other brokers must be able to reach %s", s.Broker, s.Address))
	} else if left.HasMember {
		p.addFact("etcd member", "it is removed at the end")
	}
	if len(left.Deleted) > 0 {
		p.warn("Its replicas of deleted topics are not reassigned: " + klammapi.Some(left.Deleted) +
			". Partitions without another replica cannot be restored once it has stopped.")
	}
	if len(left.Unrestorable) > 0 {
		p.warn("No other broker has a replica of: " + klammapi.Some(left.Unrestorable) + ". To keep them, restore them first.")
	}
	hadBegun := left.HasBegun
	p.Assume(func(ctx context.Context, c *ops.Client) error {
		retired, err := c.Retired(ctx)
		if err == nil && hadBegun && !slices.Contains(retired, id) {
			return outdated("the decommission of broker %d was cancelled", id)
		}
		return err
	})
	p.Apply = func(ctx context.Context, c *ops.Client, r *Result) error {
		if err := c.StartRetirement(ctx, left, rate); err != nil {
			return err
		}
		if ended, err := r.followMoves(ctx, c, &left.Balance); !ended {
			return err
		}
		if !hadBegun { // a topic may have been created since the plan
			r.Text = fmt.Sprintf("Broker %d gets no new replicas. Run the last step to finish the decommission.", id)
			return nil
		}
		return r.dismiss(ctx, c, left, patience)
	}
	return p, err
}

func decommissionCommand(left *ops.Retirement, o ops.RetirementOptions, rate int64) string {
	args := append([]any{left.Broker, shell.Option("--wait")}, throttleOption(&left.Balance, rate)...)
	if o.FewerRacks {
		args = append(args, shell.Option("--fewer-racks"))
	}
	if o.FewerReplicas {
		args = append(args, shell.Option("--fewer-replicas"))
	}
	if s := left.Successor; s != nil {
		args = append(args, shell.Option("--successor", s))
	}
	return shell.Command("klamm broker decommission", args...)
}

// dismiss is the last step of a decommission.
func (r *Result) dismiss(ctx context.Context, c *ops.Client, left *ops.Retirement, patience time.Duration) error {
	if s := left.Successor; s != nil {
		err := c.AwaitSuccessor(ctx, s, patience, shell.Command("klamm broker decommission", left.Broker, shell.Option("--wait")))
		if errors.Is(err, ops.ErrStillJoining) {
			r.Text = fmt.Sprintf("Broker %d is starting an etcd member. Finish decommissioning in a moment.", s.Broker)
			r.Next = []Step{{"Finish decommissioning", decommissionCommand(left, ops.RetirementOptions{}, 0)}}
			return nil
		}
		if err != nil {
			return err
		}
	}
	err := c.FinishRetirement(ctx, left)
	if err == nil {
		r.Text = joined(Dismissed(left), succeeded(left.Successor))
	}
	return err
}

// Dismissed returns the sentence that ends a decommission.
func Dismissed(left *ops.Retirement) string {
	if left.IsDown {
		return fmt.Sprintf("Broker %d is removed. It gets no new replicas, even if it starts again.", left.Broker)
	}
	return fmt.Sprintf("Broker %d is empty and gets no new replicas. You can stop it for good.", left.Broker)
}

func succeeded(s *klammapi.Succession) string {
	if s == nil {
		return ""
	}
	return fmt.Sprintf("Broker %d runs an etcd member in its place, at %s.", s.Broker, s.Address)
}

// KeepBroker plans to cancel the decommission of a broker.
func KeepBroker(ctx context.Context, c *ops.Client, id int32) (*Plan, error) {
	if retired, err := c.Retired(ctx); err != nil || !slices.Contains(retired, id) {
		return &Plan{Question: fmt.Sprintf("Broker %d is not being decommissioned.", id)}, err
	}
	p := &Plan{Question: fmt.Sprintf("Keep broker %d?", id), Verb: "Keep the broker",
		Effect:  "It gets new replicas again. Running reassignments continue.",
		Command: shell.Command("klamm broker decommission", id, shell.Option("--cancel"))}
	p.Apply = func(ctx context.Context, c *ops.Client, r *Result) error {
		err := c.CancelRetirement(ctx, id)
		if err == nil {
			r.Text = fmt.Sprintf("Broker %d gets new replicas again. Balance the cluster to give it its share.", id)
		}
		return err
	}
	return p, nil
}
