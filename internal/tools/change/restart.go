package change

import (
	"context"
	"fmt"
	"slices"

	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

// Restart returns the question and the premise of a rolling restart, whose commands only the command line can run. Data
// is the *ops.Restart.
func Restart(shown *ops.Restart, o ops.RestartOptions) *Plan {
	p := &Plan{Question: "Restart " + klammapi.Plural(len(shown.Brokers), "broker") + "?", Data: shown}
	p.Assume(func(ctx context.Context, c *ops.Client) error {
		now, err := c.PlanRestart(ctx, o)
		if err != nil {
			return err
		}
		if !slices.Equal(commandsOf(now), commandsOf(shown)) || len(now.Outages) > len(shown.Outages) {
			return outdated("the brokers, their hosts or their outages have changed")
		}
		return nil
	})
	return p
}

// commandsOf leaves out the order of a restart: a new controller is no reason to ask again.
func commandsOf(r *ops.Restart) (all []string) {
	for _, s := range r.Brokers {
		all = append(all, fmt.Sprintf("%d %q %q", s.Broker, s.Command, s.Check))
	}
	slices.Sort(all)
	return all
}
