package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"klamm/internal/base/wait"
	"klamm/internal/tools/ops"
)

func healthCommands() []Command {
	waits := func(f *pflag.FlagSet) {
		f.Bool("wait", false, "ask again until the answer is yes, for at most --timeout")
	}
	return []Command{
		{Path: "cluster health", Short: "Check that every broker is up and in sync",
			Example: "klamm cluster health --wait --timeout 10m",
			Long: "The exit code is 0 if so, 1 if not, and 6 if --wait has given up. " +
				"klamm doctor also checks disks, groups and deletions.",
			Local: true, Waits: true, Flags: waits, Run: clusterHealth},
		{Path: "broker can-stop", Args: "BROKER", Min: 1, Max: 1, Short: "Check that a broker can stop now without stopping writes", Example: "klamm broker can-stop 2",
			Long: `It can stop if no partition falls below min.insync.replicas, and the brokers' etcd keeps its quorum.
The exit code is 0 if so, 1 if not, and 6 if --wait has given up.
Only topics that you may describe are checked.`,
			Local: true, Waits: true, Complete: brokerIDs, Run: brokerCanStop,
			Flags: func(f *pflag.FlagSet) {
				waits(f)
				acceptUnavoidable(f)
			}},
		restartCommand(),
	}
}

func acceptUnavoidable(f *pflag.FlagSet) {
	f.Bool("accept-unavoidable", false, "accept outages that waiting cannot prevent, as for topics with one replica")
}

const notHealthy = "the cluster is not healthy"

func clusterHealth(in *input) (*result, error) {
	return in.answer(notHealthy, in.on("wait"), in.askHealth)
}

func (in *input) askHealth() (*result, bool, error) {
	h, err := in.client.Health(in)
	if err != nil {
		return nil, false, err
	}
	if h.Healthy {
		return said(h, "The cluster is healthy: every replica on %s is in sync.", h.Brokers.Named()), true, nil
	}
	r := said(h, "The cluster is not healthy. For the next steps: klamm doctor")
	for _, f := range h.Findings {
		r.head = append(r.head, "  "+f.What)
	}
	return r, false, nil
}

func cannotStop(id int32) string { return fmt.Sprintf("broker %d cannot stop", id) }

func brokerCanStop(in *input) (*result, error) {
	id, err := brokerID(in.args[0])
	if err != nil {
		return nil, err
	}
	return in.answer(cannotStop(id), in.on("wait"), func() (*result, bool, error) {
		return stopAnswer(in.client.CanStop(in, id, in.on("accept-unavoidable")))
	})
}

func stopAnswer(c *ops.StopCheck, err error) (*result, bool, error) {
	if err != nil {
		return nil, false, err
	}
	r := said(c, "Broker %d cannot stop now.", c.Broker)
	if c.CanStop {
		r = said(c, "Broker %d can stop now.", c.Broker)
	}
	for _, o := range c.Obstacles {
		r.head = append(r.head, "  "+o.Reason)
	}
	if !c.CanStop && !slices.ContainsFunc(c.Obstacles, func(o ops.Obstacle) bool { return !o.Unavoidable }) {
		r.tail = []string{"Waiting will not help. To accept the outage, add --accept-unavoidable."}
	}
	return r, c.CanStop, nil
}

// checkPause is the time between two questions of --wait.
const checkPause = 500 * time.Millisecond

// notePause is the time after which a person learns what --wait is waiting for, which may never end by itself.
const notePause = 15 * time.Second

// firstObstacle returns the first reason of an answer, which follows its summary.
func firstObstacle(r *result, err error) string {
	if err != nil {
		return err.Error()
	}
	return strings.TrimSpace(r.head[min(1, len(r.head)-1)])
}

// answer returns the last answer to a question, with an error unless it is yes. With waits it asks until the answer is
// yes. It also waits for a broker that does not listen yet, as after its restart.
func (in *input) answer(no string, waits bool, ask func() (r *result, yes bool, err error)) (*result, error) {
	var last *result
	var failed error
	nextNote := in.Now().Add(notePause)
	for {
		r, yes, err := (*result)(nil), false, error(nil)
		if in.client == nil {
			var disconnect func()
			if in.client, disconnect, err = in.Connect(); err == nil {
				defer disconnect()
			}
		}
		if err == nil {
			r, yes, err = ask()
		}
		if in.Err() == nil { // brokers look silent to a question that was cut short
			last, failed = r, err
		} else if last == nil {
			failed = cmp.Or(failed, err)
		}
		switch {
		case yes && in.Err() == nil:
			return r, nil
		case ops.Usage.Is(err), ops.Denied.Is(err), ops.NotFound.Is(err):
			return nil, err
		case !waits && in.Err() == nil:
			return r, cmp.Or(err, error(exit(1)))
		case wait.Sleep(in, checkPause):
			if in.Terminal && in.Now().After(nextNote) {
				in.note("Still waiting: %s", firstObstacle(r, err))
				nextNote = in.Now().Add(notePause)
			}
			continue
		case in.untimed.Err() != nil:
			return nil, exit(1)
		}
		gaveUp := &ops.Error{Kind: ops.TimedOut, Text: fmt.Sprintf("%s after %v", no, in.timeout), Next: "To wait longer, use --timeout."}
		if last == nil {
			gaveUp.Text = fmt.Sprintf("no answer within %v: %v", in.timeout, strings.TrimSuffix(cmp.Or(failed, in.Err()).Error(), "."))
		}
		return last, gaveUp
	}
}
