package change

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"klamm/internal/base/loglevel"
	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

// ElectLeaders plans a preferred leader election for the partitions that need one now.
func ElectLeaders(ctx context.Context, c *ops.Client) (*Plan, error) {
	parts, err := c.ToElect(ctx, "", false)
	if err != nil || len(parts) == 0 {
		return &Plan{Question: "No partition can move to its preferred leader now."}, err
	}
	p := &Plan{Question: "Elect the preferred leaders?", Verb: "Elect", Command: "klamm partition elect",
		Effect: "Clients of these partitions wait for a moment. No record is lost or copied."}
	gains := map[int32]int{}
	for _, part := range parts {
		gains[part.Copies[0]]++
	}
	for _, id := range slices.Sorted(maps.Keys(gains)) {
		p.addFact(fmt.Sprint("Broker ", id), "takes over "+klammapi.Plural(gains[id], "partition"))
	}
	p.Apply = func(ctx context.Context, c *ops.Client, r *Result) error {
		n, err := c.Elect(ctx, parts, false)
		if err == nil || n > 0 {
			r.Text = "Elected the preferred leader of " + klammapi.Plural(n, "partition") + "."
		}
		return err
	}
	return p, nil
}

// MoveController plans to make the present controller resign.
func MoveController(ctx context.Context, c *ops.Client) (*Plan, error) {
	shown, err := c.Controller(ctx)
	if err != nil {
		return nil, err
	}
	p := &Plan{Question: "Elect another controller?", Verb: "Move the controller", Command: "klamm controller move",
		Effect: "Clients continue to write and read. Topics and leaders cannot change until the new controller has " +
			"read the cluster metadata."}
	p.addFact("Controller now", fmt.Sprint("broker ", shown.Controller))
	epoch := shown.Epoch
	p.Assume(func(ctx context.Context, c *ops.Client) error {
		now, err := c.Controller(ctx)
		if err == nil && now.Epoch != epoch {
			return outdated("broker %d was elected as the controller", now.Controller)
		}
		return err
	})
	p.Apply = func(ctx context.Context, c *ops.Client, r *Result) error {
		switch before, after, err := c.MoveController(ctx); {
		case err != nil:
			return err
		case before == after:
			r.Text = fmt.Sprintf("Broker %d won the election, and is still the controller.", after)
		default:
			r.Text = fmt.Sprintf("Broker %d is now the controller, instead of broker %d.", after, before)
		}
		return nil
	}
	return p, nil
}

// SetLogLevel plans a new level for a logger of a broker, which ends it after some time if it is able to.
func SetLogLevel(ctx context.Context, c *ops.Client, broker int32, logger, level string, lasts time.Duration) (*Plan, error) {
	levelOf := func(ctx context.Context, c *ops.Client) (string, error) {
		all, err := c.Loggers(ctx, broker)
		if at := slices.IndexFunc(all, func(l ops.Logger) bool { return l.Name == logger }); at >= 0 {
			return all[at].Level, nil
		} else if err != nil {
			return "", err
		}
		return "", &ops.Error{Kind: ops.NotFound, Text: fmt.Sprintf("broker %d has no logger %q", broker, logger)}
	}
	was, err := levelOf(ctx, c)
	if err != nil || was == level {
		return &Plan{Question: logger + " is " + level + " already."}, err
	}
	value, effect := loglevel.Temporary(level, lasts), "The broker reverts the level after "+klammapi.Duration(lasts)+"."
	if c.SetLogLevel(ctx, broker, logger, value, true) != nil { // Kafka and earlier releases only know a plain level
		if err := c.SetLogLevel(ctx, broker, logger, level, true); err != nil {
			return nil, err
		}
		value, effect = level, "The level lasts until you change it again or the broker stops."
	}
	p := &Plan{Question: fmt.Sprintf("Change the log level of %s on broker %d?", logger, broker), Verb: "Change",
		Effect: effect, Command: shell.Command("klamm broker log-level", broker, logger, level)}
	if value != level {
		p.Effect += " The command's change lasts until the broker stops."
	}
	p.addFact("Now", was)
	p.addFact("Afterwards", level)
	p.Assume(func(ctx context.Context, c *ops.Client) error {
		now, err := levelOf(ctx, c)
		if err == nil && now != was {
			return outdated("the level of %s was changed to %s", logger, now)
		}
		return err
	})
	p.Apply = func(ctx context.Context, c *ops.Client, r *Result) error {
		err := c.SetLogLevel(ctx, broker, logger, value, false)
		if err == nil {
			r.Text = fmt.Sprintf("%s is %s now. %s", logger, level, effect)
			r.Undo = &Undo{shell.Command("klamm broker log-level", broker, logger, was),
				func(ctx context.Context, c *ops.Client) (*Plan, error) {
					return SetLogLevel(ctx, c, broker, logger, was, lasts)
				}}
		}
		return err
	}
	return p, nil
}
