package cli

import (
	"fmt"
	"slices"
	"time"

	"github.com/spf13/pflag"

	"klamm/internal/base/shell"
	"klamm/internal/base/wait"
	"klamm/internal/klammapi"
	"klamm/internal/tools/change"
	"klamm/internal/tools/ops"
)

func balanceCommands() []Command {
	moves := func(f *pflag.FlagSet) {
		f.Bool("wait", false, "show the progress until the reassignments have ended, then remove the throttle")
		f.String("throttle", "", fmt.Sprintf("bytes a second that each broker copies, or off (default: that of running reassignments, or %s)", klammapi.Bytes(ops.DefaultThrottle)))
	}
	const repeat = "The reassignments continue if the command is interrupted. Run it again to complete what is left."
	return []Command{
		{Path: "cluster balance", Short: "Spread partitions, leaders and bytes evenly over the brokers and racks", Example: "klamm cluster balance --wait",
			Long: "First it shows the share of each broker before and after. " + repeat, Changes: true, Run: balanceCluster,
			Flags: func(f *pflag.FlagSet) {
				moves(f)
				f.IntP("replication-factor", "r", 0, "add replicas to all partitions that have fewer than this")
			}},
		{Path: "broker decommission", Args: "BROKER", Min: 1, Max: 1, Short: "Reassign all replicas of a broker, so that it can stop for good", Example: "klamm broker decommission 4 --wait",
			Long:    "The broker gets no new replicas, and its replicas move to the others. If it has an etcd member, another broker starts one in its place. " + repeat,
			Changes: true, Complete: brokerIDs, Run: removeBroker,
			Flags: func(f *pflag.FlagSet) {
				moves(f)
				f.Bool("fewer-racks", false, "accept that partitions are in fewer racks afterwards")
				f.Bool("fewer-replicas", false, "lower the replication factors that the other brokers are too few for")
				successorOption(f)
				f.Bool("cancel", false, "let the broker get new replicas again")
			}},
	}
}

func successorOption(f *pflag.FlagSet) {
	f.String("successor", "", "the broker that takes over the etcd member, as `BROKER` or BROKER@HOST:PORT")
}

const newMembers = "New brokers need the current etcd members in etcd.cluster: klamm cluster members"

// rateFor returns the throttle for the moves of a balance.
func (in *input) rateFor(b *ops.Balance) (int64, error) {
	switch text := in.str("throttle"); {
	case text != "":
		return ops.ParseRate(text)
	case b.Moving > 0:
		return int64(b.Throttle), nil
	}
	return ops.DefaultThrottle, nil
}

// preview returns the shares of the brokers, and says what will happen.
func preview(data any, b *ops.Balance, rate int64) *result {
	r := &result{data: data, rows: b.Shares}
	if b.Moving > 0 {
		r.tail = append(r.tail, fmt.Sprintf("Already being reassigned: %s. The table shows their target replicas.",
			klammapi.Plural(b.Moving, "partition")))
	}
	switch n := len(b.Plan.Partitions); {
	case n > 0 && rate > 0:
		r.tail = append(r.tail, fmt.Sprintf("Reassigns %s and copies %s, at most %s/s for each broker.",
			klammapi.Plural(n, "partition"), b.Bytes, klammapi.Bytes(rate)))
	case n > 0:
		r.tail = append(r.tail,
			fmt.Sprintf("Reassigns %s and copies %s, without a throttle.", klammapi.Plural(n, "partition"), b.Bytes))
	case b.Moving == 0 && !b.IsDone():
		r.tail = append(r.tail,
			"No partition has to move. This elects the preferred leaders and removes the replication throttle.")
	}
	return r
}

// agree shows a preview, asks, and verifies the plan. The output for programs is only the result.
func (in *input) agree(r *result, question string, plan func() (*change.Plan, error)) error {
	p := new(change.Plan)
	if in.asks() { // only its premises and its risk are needed
		var err error
		if p, err = plan(); err != nil {
			return err
		}
	}
	if in.ForPeople() {
		if err := in.Print(r); err != nil {
			return err
		}
	}
	return in.agreeAndVerify(worded(p, question))
}

func balanceCluster(in *input) (*result, error) {
	factor := in.num("replication-factor")
	b, err := in.client.PlanBalance(in, factor)
	if err != nil {
		return nil, err
	}
	rate, err := in.rateFor(b)
	if err != nil {
		return nil, err
	}
	r := preview(b, b, rate)
	for _, id := range b.Retired {
		r.tail = append(r.tail, fmt.Sprintf("Broker %d is being decommissioned and gets no replicas. To keep it: klamm broker decommission %d --cancel", id, id))
	}
	switch {
	case b.IsDone():
		r.tail = append(r.tail, "The cluster is balanced. Nothing has to move.")
		return r, nil
	case in.dryRun:
		r.tail = append(r.tail, "Nothing has changed.")
		return r, nil
	}
	step := func() (*change.Plan, error) { return change.Balance(in, in.client, b, factor, rate) }
	if err := in.agree(r, "Balance the cluster?", step); err != nil {
		return nil, err
	}
	if err := in.client.StartBalance(in, b, rate); err != nil {
		return nil, err
	}
	again := "klamm cluster balance --wait"
	if factor > 0 {
		again += fmt.Sprint(" --replication-factor ", factor)
	}
	if ended, err := in.followMoves(b, again); err != nil || !ended {
		return done(movesRun(b, again), err)
	}
	return said(b, "The cluster is balanced."), nil
}

func movesRun(data any, again string) *result {
	return said(data, "The reassignments are running. To follow them, and remove the throttle afterwards: %s", again)
}

// progressEvery is the least time between two lines of progress.
const progressEvery = 5 * time.Second

// followMoves completes a balance if its moves have ended. With --wait it waits for that, however long they take, and
// --timeout limits the time without an answer.
func (in *input) followMoves(b *ops.Balance, again string) (ended bool, err error) {
	if !in.on("wait") && len(b.Plan.Partitions) > 0 {
		return false, nil
	}
	return in.follow(again, func() ([]ops.Reassignment, error) { return in.client.FinishBalance(in) })
}

// follow asks for some reassignments: once, or with --wait until there are none.
func (in *input) follow(again string, ask func() ([]ops.Reassignment, error)) (ended bool, err error) {
	var shown time.Time
	// The first pause also lets all brokers learn of the plan, so that they name its preferred leaders.
	for in.restartTimeout(); wait.Sleep(in, checkPause); {
		var moving []ops.Reassignment
		moving, err = ask()
		switch {
		case err == nil && len(moving) == 0:
			return true, nil
		case !in.on("wait"), ops.Denied.Is(err):
			return false, err
		case err != nil: // a broker has died, or the controller moves
			continue
		}
		in.restartTimeout()
		if time.Since(shown) >= progressEvery {
			shown = time.Now()
			fmt.Fprintln(in.Progress(), in.progressOfMoves(moving))
		}
	}
	if in.untimed.Err() != nil {
		in.note("The reassignments continue. To complete them: %s", again)
		return false, exit(1)
	}
	if err == nil {
		err = in.Err()
	}
	return false, &ops.Error{Kind: ops.TimedOut, Text: "cannot follow the reassignments: " + err.Error(), Next: "They continue. To complete them: " + again}
}

// awaited says what reassignments wait for, as an addition to a line of progress.
func awaited(moving []ops.Reassignment) string {
	var all []string
	for _, m := range moving {
		if m.Waits != "" && !slices.Contains(all, m.Waits) {
			all = append(all, m.Waits)
		}
	}
	if all == nil {
		return ""
	}
	return "; waiting for " + klammapi.Some(all)
}

func removeBroker(in *input) (*result, error) {
	id, err := brokerID(in.args[0])
	if err != nil {
		return nil, err
	}
	if in.on("cancel") {
		return cancelRemoval(in, id)
	}
	options := ops.RetirementOptions{FewerRacks: in.on("fewer-racks"), FewerReplicas: in.on("fewer-replicas"),
		Successor: in.str("successor")}
	plan := func() (*ops.Retirement, error) { return in.client.PlanRetirement(in, id, options) }
	first, err := plan()
	if err != nil {
		return nil, err
	}
	rate, err := in.rateFor(&first.Balance)
	if err != nil {
		return nil, err
	}
	r := previewRemoval(first, rate)
	if in.dryRun {
		r.tail = append(r.tail, "Nothing has changed.")
		return r, nil
	}
	if !first.HasBegun || !first.IsDone() || first.HasMember || first.Successor != nil {
		step := func() (*change.Plan, error) { return change.Decommission(in, in.client, first, options, rate, 0) }
		if err := in.agree(r, fmt.Sprintf("Decommission broker %d?", id), step); err != nil {
			return nil, err
		}
	}
	again := fmt.Sprintf("klamm broker decommission %d --wait", id)
	if options.FewerReplicas {
		again += " --fewer-replicas"
	}
	command := again
	if first.Successor != nil && options.Successor != "" {
		again += " --successor " + shell.Word(first.Successor.String())
	}
	left := first
	for isFirst := true; isFirst || len(left.Plan.Partitions)+left.Moving > 0; isFirst = false {
		if err := in.client.StartRetirement(in, left, rate); err != nil {
			return nil, err
		}
		if ended, err := in.followMoves(&left.Balance, again); err != nil || !ended {
			return done(movesRun(first, again), err)
		}
		if left, err = plan(); err != nil { // a topic may have been created just before the removal began
			return nil, err
		}
	}
	if left.Successor != nil {
		in.restartTimeout()
		fmt.Fprintf(in.Progress(), "Broker %d is starting an etcd member.\n", left.Successor.Broker)
		if err := in.client.AwaitSuccessor(in, left.Successor, in.timeout, command); err != nil {
			return nil, err
		}
	}
	in.restartTimeout()
	if err := in.client.FinishRetirement(in, left); err != nil {
		return nil, err
	}
	r = said(first, "%s", change.Dismissed(left))
	if s := left.Successor; s != nil {
		r.head = append(r.head, fmt.Sprintf("Broker %d runs an etcd member in its place, at %s.", s.Broker, s.Address))
	}
	if left.HasMember || left.Successor != nil {
		r.head = append(r.head, newMembers)
	}
	if len(left.Deleted) > 0 {
		when := "When it has stopped"
		if left.IsDown {
			when = "If it will not return"
		}
		r.head = append(r.head, fmt.Sprintf("%s, remove it, so that deleted topics can be restored without it: klamm "+
			"broker forget %d", when, id))
	}
	return r, nil
}

func previewRemoval(b *ops.Retirement, rate int64) *result {
	r := preview(b, &b.Balance, rate)
	fewer := 0
	for _, m := range b.Plan.Partitions {
		if len(m.Replicas) < len(m.From) {
			fewer++
		}
	}
	if fewer > 0 {
		r.tail = append(r.tail, fmt.Sprintf("Lowers the replication factor of %s.", klammapi.Plural(fewer, "partition")))
	}
	if len(b.Deleted) > 0 {
		r.tail = append(r.tail, fmt.Sprintf("Its replicas of deleted topics do not move: %s. Partitions without another replica cannot be restored once it has stopped.", klammapi.Some(b.Deleted)))
	}
	if len(b.Unrestorable) > 0 {
		r.tail = append(r.tail, fmt.Sprintf("No other broker has a replica of: %s. To keep them, restore them first: "+
			"klamm trash restore", klammapi.Some(b.Unrestorable)))
	}
	if s := b.Successor; s != nil {
		r.tail = append(r.tail, fmt.Sprintf("Broker %d takes over its etcd member. The other brokers must be able to reach %s.", s.Broker, s.Address))
	} else if b.HasMember {
		r.tail = append(r.tail, "Removes its etcd member.")
	}
	return r
}

func cancelRemoval(in *input, id int32) (*result, error) {
	retired, err := in.client.Retired(in)
	switch {
	case err != nil:
		return nil, err
	case !slices.Contains(retired, id):
		return said(id, "Broker %d is not being decommissioned.", id), nil
	case in.dryRun:
		return said(id, "Would let broker %d get new replicas again. Nothing has changed.", id), nil
	}
	return done(said(id, "Broker %d gets new replicas again. To give it its share: klamm cluster balance", id), in.client.CancelRetirement(in, id))
}
