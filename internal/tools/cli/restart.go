package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/pflag"

	"klamm/internal/base/shell"
	"klamm/internal/base/wait"
	"klamm/internal/tools/change"
	"klamm/internal/tools/ops"
)

const restartExample = "klamm cluster restart --run 'ssh {host} sudo systemctl restart klamm'"

func restartCommand() Command {
	return Command{Path: "cluster restart", Args: "[BROKER...]", Max: -1, Short: "Restart the brokers one at a time, with a command of yours",
		Long: `For each broker it waits as klamm cluster health and klamm broker can-stop do, runs the command in sh, and checks that
this broker has restarted, and no other. The controller is last. The first failure or Ctrl-C ends it, and prints the command
that continues. --timeout limits each command and each wait, by default to 10 minutes.`,
		Example: restartExample, Changes: true, Complete: brokerIDs, Run: restartCluster,
		Flags: func(f *pflag.FlagSet) {
			f.String("run", "", "the `COMMAND` that restarts a broker; {host} is its advertised host, and {id} its id")
			f.String("check", "", "a `COMMAND` like that of --run, which must succeed for all brokers before the first restart")
			acceptUnavoidable(f)
		}}
}

const (
	// restartTimeoutDefault leaves a broker the time to recover its logs and to catch up.
	restartTimeoutDefault = 10 * time.Minute
	// stopWait is how long a broker may keep running after its command has ended, unless --timeout is given.
	stopWait = time.Minute
)

func restartCluster(in *input) (*result, error) {
	o := ops.RestartOptions{Run: in.str("run"), Check: in.str("check"), AcceptUnavoidable: in.on("accept-unavoidable")}
	if strings.TrimSpace(o.Run) == "" {
		return nil, usageNext("For example: "+restartExample, "a rolling restart needs --run with the command that restarts one broker")
	}
	for _, arg := range in.args {
		id, err := brokerID(arg)
		if err != nil {
			return nil, err
		}
		o.Brokers = append(o.Brokers, id)
	}
	plan, err := in.client.PlanRestart(in, o)
	if err != nil {
		return nil, err
	}
	r := previewRestart(plan)
	if in.dryRun {
		r.head = append(r.head, "Nothing has changed.")
		return r, nil
	}
	p := change.Restart(plan, o)
	if err := in.agree(r, p.Question, func() (*change.Plan, error) { return p, nil }); err != nil {
		return nil, err
	}
	everywhere, err := in.client.ViaAllBrokers(in)
	if err != nil {
		return nil, err
	}
	defer everywhere.Close()
	named := in.client.Conn.Brokers()
	in.client = everywhere
	roll := rollingRestart{input: in, plan: plan, options: o, stopWait: in.timeout}
	if !in.flags.Changed("timeout") {
		in.timeout, roll.stopWait = restartTimeoutDefault, stopWait
	}
	r = &result{data: plan, rows: []struct{}{}}
	err = roll.run()
	for _, s := range plan.Brokers {
		if s.Restarted {
			r.names = append(r.names, fmt.Sprint(s.Broker))
		}
	}
	if err != nil {
		return r, roll.stopped(err, named)
	}
	r.head = []string{"The rolling restart is complete."}
	return r, nil
}

func previewRestart(plan *ops.Restart) *result {
	r := &result{data: plan, rows: []struct{}{}}
	for _, s := range plan.Brokers {
		if s.Check != "" {
			r.head = append(r.head, fmt.Sprintf("Check broker %d: %s", s.Broker, s.Check))
		}
	}
	for _, s := range plan.Brokers {
		var role string
		if s.Fault != "" {
			role = ", which " + s.Fault
		} else if s.Controller {
			role = ", the controller"
		}
		r.head = append(r.head, fmt.Sprintf("Restart broker %d%s: %s", s.Broker, role, s.Command))
		r.names = append(r.names, fmt.Sprint(s.Broker))
	}
	r.head = append(r.head, plan.Outages...)
	return r
}

// rollingRestart carries out a plan, and notes its progress in it.
type rollingRestart struct {
	*input
	plan     *ops.Restart
	options  ops.RestartOptions
	stopWait time.Duration
	// unsure is the broker whose command has begun, and that is not known to be up; nil for none.
	unsure *ops.RestartStep
}

func (r *rollingRestart) run() error {
	for _, s := range r.plan.Brokers {
		if s.Check != "" {
			r.progress("Checking broker %d: %s", s.Broker, s.Check)
			if err := r.runLine(s.Check); err != nil {
				return &ops.Error{Text: fmt.Sprintf("the check of broker %d failed: %v", s.Broker, err)}
			}
		}
	}
	for i := range r.plan.Brokers {
		s := &r.plan.Brokers[i]
		if s.Fault == "" {
			if err := r.waitFor(notHealthy, r.askHealth); err != nil {
				return err
			}
		}
		err := r.waitFor(cannotStop(s.Broker), func() (*result, bool, error) {
			return stopAnswer(r.client.CanRestart(r, s.Broker, r.options.AcceptUnavoidable))
		})
		if err != nil {
			return err
		}
		r.progress("Restarting broker %d (%d of %d): %s", s.Broker, i+1, len(r.plan.Brokers), s.Command)
		if err := r.restart(s); err != nil {
			return err
		}
	}
	return r.waitFor(notHealthy, r.askHealth)
}

func (r *rollingRestart) progress(format string, args ...any) {
	fmt.Fprintf(r.Progress(), format+"\n", args...)
}

// waitFor asks a question until the answer is yes, and shows that.
func (r *rollingRestart) waitFor(no string, ask func() (*result, bool, error)) error {
	r.restartTimeout()
	answer, err := r.answer(no, true, ask)
	if e, ok := err.(*ops.Error); ok && answer != nil && len(answer.head) > 1 {
		e.Text += ": " + strings.TrimSuffix(firstObstacle(answer, nil), ".")
	}
	if err == nil {
		r.progress("%s", answer.head[0])
	}
	return err
}

// restart runs the command of a broker, and waits until that broker is up in a new process.
func (r *rollingRestart) restart(s *ops.RestartStep) error {
	watch, err := r.beginWatch(s)
	if err != nil {
		return err
	}
	r.unsure = s
	began := r.Now()
	running, ended := context.WithCancel(r.untimed)
	var looking sync.WaitGroup
	looking.Go(func() {
		for wait.Sleep(running, checkPause) {
			r.client.Look(running, watch)
		}
	})
	err = r.runLine(s.Command)
	ended()
	looking.Wait()
	if err != nil {
		return &ops.Error{Text: fmt.Sprintf("the command for broker %d failed: %v", s.Broker, err)}
	}
	if err := r.awaitRestart(s, watch); err != nil {
		return err
	}
	r.progress("Broker %d has restarted with %s, after %v.", s.Broker, watch.Runs(s.Broker),
		r.Now().Sub(began).Round(time.Second))
	return nil
}

// beginWatch waits for an answer of the broker, without which its old process would later look like a new one.
func (r *rollingRestart) beginWatch(s *ops.RestartStep) (watch *ops.RestartWatch, _ error) {
	r.restartTimeout()
	no := fmt.Sprintf("broker %d does not answer", s.Broker)
	_, err := r.answer(no, true, func() (_ *result, _ bool, err error) {
		watch, err = r.client.WatchRestart(r, s.Broker)
		return said(nil, "%s", no), err == nil && (s.Fault != "" || watch.IsUp(s.Broker)), err
	})
	return watch, err
}

func (r *rollingRestart) awaitRestart(s *ops.RestartStep, watch *ops.RestartWatch) error {
	r.restartTimeout()
	for ended, nextNote := r.Now(), r.Now().Add(notePause); ; {
		r.client.Look(r, watch)
		s.Restarted = watch.HasRestarted(s.Broker)
		state := "is not back up"
		if r.unsure = s; watch.IsUp(s.Broker) {
			r.unsure, state = nil, "has not stopped"
		}
		switch others := watch.Others(s.Broker); {
		case len(others) > 0:
			return &ops.Error{Text: fmt.Sprintf("%s restarted during the command for broker %d", others.Named(), s.Broker),
				Next: "If the command caused that, correct --run."}
		case s.Restarted:
			return nil
		case watch.IsUp(s.Broker) && (r.Err() != nil || r.Now().Sub(ended) >= r.stopWait):
			return &ops.Error{Next: "Correct --run.",
				Text: fmt.Sprintf("broker %d has not restarted within %v after its command", s.Broker, r.stopWait)}
		case r.Err() != nil:
			return &ops.Error{Kind: ops.TimedOut, Text: fmt.Sprintf("broker %d %s after %v", s.Broker, state, r.timeout),
				Next: "Its log has the reason."}
		}
		if r.Now().After(nextNote) {
			r.note("Still waiting: Broker %d %s.", s.Broker, state)
			nextNote = r.Now().Add(notePause)
		}
		wait.Sleep(r, checkPause)
	}
}

// runLine runs a line of the operator within --timeout. Its output is a part of the progress.
func (r *rollingRestart) runLine(line string) error {
	ctx, cancel := context.WithTimeout(r.untimed, r.timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "sh", "-c", line)
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = time.Second // a broker that the line has started may keep the output open
	if f, ok := r.Stdin.(*os.File); ok && r.Interactive {
		cmd.Stdin = f
	}
	if cmd.Stdout, cmd.Stderr = r.Stderr, r.Stderr; r.ForPeople() {
		cmd.Stdout = r.Stdout
	}
	switch err := cmd.Run(); {
	case err == nil, errors.Is(err, exec.ErrWaitDelay):
		return nil
	case ctx.Err() != nil:
		return fmt.Errorf("it has not ended within %v", r.timeout)
	default:
		return err
	}
}

// stopped adds to an error how far the restart has come, and how it continues. named are the addresses of this run.
func (r *rollingRestart) stopped(err error, named []string) error {
	e := ops.Error{Text: err.Error()}
	if r.untimed.Err() != nil {
		e.Text = "the rolling restart was interrupted"
	} else if own, ok := err.(*ops.Error); ok {
		e = *own
	}
	steps := []string{e.Next}
	left := r.plan.Left()
	restarted := len(r.plan.Brokers) - len(left)
	steps = append(steps, fmt.Sprintf("Restarted: %s.", ofAll(restarted, len(r.plan.Brokers))))
	if r.unsure != nil {
		steps = append(steps, fmt.Sprintf("Broker %d may be down.", r.unsure.Broker))
		if !r.aimAtAll(named) {
			steps = append(steps, "Start it first.")
		}
	}
	if len(left) == 0 {
		health := shell.Command("klamm cluster health", shell.Option("--wait"), shell.Option("--timeout", r.timeout))
		steps = append(steps, "To wait for the replicas: "+health)
	} else {
		steps = append(steps, "To continue: "+r.again(left))
	}
	e.Next = strings.TrimSpace(strings.Join(steps, " "))
	return &e
}

// aimAtAll lets the printed commands name further brokers if this run has named only one, which may be down now. It
// reports whether there is more than one.
func (r *rollingRestart) aimAtAll(named []string) bool {
	if len(named) > 1 {
		return true
	}
	all := r.client.Conn.Brokers()
	if at, err := r.cluster(); err == nil && at.credentialsFor != nil {
		all = at.credentialsFor // others only get the credentials while these vouch for them
	}
	return len(all) > 1 && r.root.PersistentFlags().Set("brokers", strings.Join(all, ",")) == nil
}

// again returns the command of this run for some brokers.
func (r *rollingRestart) again(ids []int32) string {
	var args []any
	for _, id := range ids {
		args = append(args, id)
	}
	for _, name := range []string{"run", "check", "accept-unavoidable", "timeout", "yes"} {
		switch o := r.flags.Lookup(name); {
		case o.Value.Type() == "bool" && r.on(name):
			args = append(args, shell.Option("--"+name))
		case o.Changed && o.Value.Type() != "bool":
			args = append(args, shell.Option("--"+name, o.Value))
		}
	}
	return shell.Command("klamm cluster restart", args...)
}
