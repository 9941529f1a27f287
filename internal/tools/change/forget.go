package change

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

// Forget plans the next step of the removal of a broker that will not return. It waits up to patience for a new etcd
// member. The text of each fact is a whole sentence. Data is the *ops.BrokerRemoval.
func Forget(ctx context.Context, c *ops.Client, f *ops.BrokerRemoval, patience time.Duration) (*Plan, error) {
	id := f.Broker
	again := shell.Command("klamm broker forget", id, shell.Option("--wait"))
	p := &Plan{Question: fmt.Sprintf("Remove broker %d from the cluster?", id), Risk: Loses, Name: fmt.Sprint(id),
		Verb: "Remove the broker", Command: again, Data: f}
	var successor string
	if f.Successor != nil {
		successor = f.Successor.String()
		p.Command += " --successor " + shell.Word(successor)
	}
	p.describeRemoval(f)
	same, err := sameAssignment(ctx, c, f.Plan)
	p.Assume(sameRemoval(f, successor), same)
	p.Apply = func(ctx context.Context, c *ops.Client, r *Result) error {
		var handover error
		if f.Successor != nil { // the replicas must not wait for a successor that fails
			handover = c.AwaitSuccessor(ctx, f.Successor, patience, again)
		}
		err := c.Forget(ctx, f)
		if err != nil && !ops.Partial.Is(err) {
			return err
		}
		switch {
		case f.Replicas > 0:
			r.Text = fmt.Sprintf("The replicas of broker %d are being reassigned.", id)
			r.Next = []Step{{"Finish the removal", again}}
		case err == nil:
			r.Text = fmt.Sprintf("Broker %d is removed.", id)
		default:
			r.Text = fmt.Sprintf("Broker %d has no replicas.", id)
		}
		switch {
		case errors.Is(handover, ops.ErrStillJoining):
			r.Warnings = append(r.Warnings, fmt.Sprintf("The etcd member of broker %d is not a voter yet. To see its "+
				"state: klamm cluster members", f.Successor.Broker))
		case handover != nil:
			return ops.InPart(handover, "etcd is left with %s", klammapi.Plural(f.Voters-1, "member"))
		default:
			r.Text = joined(r.Text, succeeded(f.Successor))
		}
		return err
	}
	return p, err
}

// sameRemoval returns the premise that the broker is still down, and that its removal loses what the preview showed.
func sameRemoval(shown *ops.BrokerRemoval, successor string) Premise {
	return func(ctx context.Context, c *ops.Client) error {
		now, err := c.PlanBrokerRemoval(ctx, shown.Broker, successor) // refuses a broker that runs
		if err != nil {
			return err
		}
		sameID := func(a, b ops.TrashLoss) bool { return a.TopicID == b.TopicID }
		switch {
		case !slices.Equal(now.Lost, shown.Lost) || !slices.Equal(now.Deletions, shown.Deletions) ||
			!slices.EqualFunc(now.Trash, shown.Trash, sameID):
			return outdated("the topics that depend on broker %d have changed", shown.Broker)
		case now.Voters != shown.Voters:
			return outdated("the etcd members have changed")
		}
		return nil
	}
}

func (p *Plan) describeRemoval(f *ops.BrokerRemoval) {
	id := f.Broker
	fact := func(label, format string, args ...any) { p.addFact(label, fmt.Sprintf(format, args...)) }
	if n := len(f.Plan.Partitions); n > 0 {
		fact("Replicas", "%s will move from broker %d to other brokers, %s to copy.", klammapi.Plural(n, "partition"), id, f.Bytes)
	} else if f.Replicas > 0 {
		fact("Replicas", "All replicas are already moving away from broker %d.", id)
	}
	if s := f.Successor; s != nil {
		fact("etcd member", "Broker %d takes over its etcd member. The other brokers must be able to reach %s.", s.Broker, s.Address)
	} else if f.HasMember {
		fact("etcd member", "Its etcd member is removed.")
	}
	if f.Voters > 0 && f.Voters < klammapi.VotersMin {
		p.warn(fmt.Sprintf("With %s, etcd tolerates no failure. Add a broker with an etcd member: see "+
			"docs/reference/etcd.md#changing-the-members.", klammapi.Plural(f.Voters, "member")))
	}
	if f.IsMember {
		fact("Defaults", "If its default retention was longer than that of the other brokers, theirs will apply, and "+
			"older records expire.")
	}
	if f.HoldsVersion {
		fact("Version", "The older release of broker %d will no longer block the cluster version.", id)
	}
	if f.IsRetired {
		fact("Decommission", "A new broker can then use the id %d and get replicas.", id)
	}
	if f.EndsThrottle {
		fact("Throttle", "The replication throttle is removed once no reassignment is running.")
	}
	if n := len(f.Leftovers); n > 0 {
		fact("Files", "If it ever returns, its old replicas of %s stay on its disk.", klammapi.Plural(n, "topic"))
	}
	for _, topic := range f.Deletions {
		fact("Deletion", "The deletion of %s no longer waits for broker %d.", topic, id)
	}
	var whole []string
	for _, d := range f.Trash {
		if len(d.Lost) == 0 {
			whole = append(whole, d.Topic)
		} else {
			p.warn(fmt.Sprintf("The deleted topic %s can then be restored without broker %d. %s.", d.Topic, id, d.Note()))
		}
	}
	if n := len(whole); n > 0 {
		fact("Trash", "%s in the trash can be fully restored without broker %d: %s.", klammapi.Plural(n, "topic"), id,
			firstTen(whole))
	}
	if n := len(f.Lost); n > 0 {
		p.Loss = fmt.Sprintf("Only this broker has all records of %s: %s. They stay offline until an unclean "+
			"election (klamm partition elect --unclean), or permanently if they have no other replica.",
			klammapi.Plural(n, "partition"), firstTen(f.Lost))
	}
}

func firstTen(names []string) string { return strings.Join(names[:min(len(names), 10)], ", ") }
