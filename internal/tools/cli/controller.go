package cli

import (
	"context"
	"fmt"
	"time"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
)

func controllerCommands() []Command {
	return []Command{
		{Path: "controller describe", Short: "Show the controller's broker, its queue and its problems", Example: "klamm controller describe", Run: showController},
		{Path: "controller events", Short: "List the last events that the controller has handled", Example: "klamm controller events --watch", Run: func(in *input) (*result, error) {
			c, err := in.client.Controller(in)
			if err != nil {
				return nil, err
			}
			rows := []eventRow{}
			for _, e := range c.Events {
				rows = append(rows, eventRow{eventTime(e.At), e.Name, e.Detail, short(e.Waited), short(e.Worked)})
			}
			return &result{data: c.Events, rows: rows}, nil
		}},
		transitionsCommand(),
		{Path: "controller move", Short: "Elect a new controller", Changes: true, Example: "klamm controller move",
			Long: "The current controller resigns, and all brokers take part in the election. Clients are not " +
				"affected.", Run: moveController},
	}
}

type eventRow struct {
	At     string `col:"AT"`
	Name   string `col:"EVENT,name"`
	Detail string `col:"DETAIL,drop=1"`
	Waited string `col:"WAITED,drop=2"`
	Took   string `col:"TOOK"`
}

// short returns a duration with at most two decimals.
func short(d time.Duration) string {
	switch {
	case d >= time.Second:
		d = d.Round(10 * time.Millisecond)
	case d >= time.Millisecond:
		d = d.Round(10 * time.Microsecond)
	default:
		d = d.Round(time.Microsecond)
	}
	return d.String()
}

func showController(in *input) (*result, error) {
	c, err := in.client.Controller(in)
	if err != nil {
		return nil, err
	}
	r := &result{data: c, rows: []struct{}{}, head: []string{fmt.Sprintf("Broker %d is the controller, epoch %d. %s.", c.Controller, c.Epoch, waiting(c.Queue))}}
	if len(c.Events) > 0 {
		last := c.Events[0]
		r.head = append(r.head, fmt.Sprintf("The last event (%s) took %s, %s ago.", last.Name, short(last.Worked), in.age(last.At)))
	}
	for _, p := range c.Problems {
		r.head = append(r.head, "  problem  "+p)
	}
	if in.ForPeople() {
		r.head = append(r.head, in.pendingDeletions()...)
	}
	return r, nil
}

// deletionsWait limits the question for deletions. A controller that is stuck in an event does not answer it.
const deletionsWait = 3 * time.Second

// pendingDeletions describes the deletions that have not ended. They wait outside of the event queue.
func (in *input) pendingDeletions() []string {
	ctx, cancel := context.WithTimeout(in, deletionsWait)
	defer cancel()
	switch all, err := in.client.Deletions(ctx); {
	case err != nil:
		return []string{"It has not reported its deletions. Try: klamm deletion list"}
	case len(all) == 1:
		return []string{fmt.Sprintf("The deletion of %s is %s. See: %s", all[0].Topic, all[0].Phase,
			shell.Command("klamm deletion why", all[0].Topic))}
	case len(all) > 1:
		return []string{fmt.Sprintf("%d deletions are pending. See: klamm deletion list", len(all))}
	}
	return nil
}

func waiting(events int) string {
	if events == 0 {
		return "Its event queue is empty"
	}
	return "Its event queue has " + klammapi.Plural(events, "event")
}

func moveController(in *input) (*result, error) {
	if in.dryRun {
		c, err := in.client.Controller(in)
		if err != nil {
			return nil, err
		}
		return said(c, "Would make broker %d resign as the controller. Nothing has changed.", c.Controller), nil
	}
	before, after, err := in.client.MoveController(in)
	switch {
	case err != nil:
		return nil, err
	case before == after:
		return said(after, "Broker %d was elected again.", after), nil
	}
	return said(after, "Broker %d is now the controller. Before, it was broker %d.", after, before), nil
}
