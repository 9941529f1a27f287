package cli

import (
	"fmt"
	"slices"

	"klamm/internal/klammapi"
	"klamm/internal/tools/change"
	"klamm/internal/tools/ops"
)

func forgetBroker(in *input) (*result, error) {
	id, err := brokerID(in.args[0])
	if err != nil {
		return nil, err
	}
	first, p, err := in.planToForget(id, in.str("successor"))
	if err != nil {
		return nil, err
	}
	r := &result{data: first, rows: []struct{}{}}
	for _, f := range p.Facts {
		r.head = append(r.head, f.Text)
	}
	if r.head = append(r.head, p.Warnings...); p.Loss != "" {
		r.head = append(r.head, p.Loss)
	}
	if in.dryRun {
		r.tail = []string{"Nothing has changed."}
		return r, nil
	}
	if err := in.agree(r, p.Question, func() (*change.Plan, error) { return p, nil }); err != nil {
		return nil, err
	}
	if in.ForPeople() {
		p.Warnings = nil // the preview has them
	}
	for f := first; ; {
		in.restartTimeout()
		step, err := p.CarryOutVerified(in, in.client)
		if f.Voters > 0 && step.Text != "" {
			r.tail = []string{newMembers}
		}
		in.noteAll(step.Warnings)
		if r.head = []string{step.Text}; err != nil || f.Replicas == 0 || !in.on("wait") {
			for _, next := range step.Next {
				r.head = append(r.head, next.Text+": "+next.Command)
			}
			return done(r, err)
		}
		fmt.Fprintln(in.Progress(), step.Text)
		if err := in.awaitEmpty(f); err != nil {
			return nil, err
		}
		if f, p, err = in.planToForget(id, ""); ops.NotFound.Is(err) { // nothing names it any more
			r.head = []string{fmt.Sprintf("Broker %d is removed.", id)}
			return r, nil
		} else if err != nil {
			return nil, err
		}
	}
}

func (in *input) planToForget(id int32, successor string) (*ops.BrokerRemoval, *change.Plan, error) {
	f, err := in.client.PlanBrokerRemoval(in, id, successor)
	if err != nil {
		return nil, nil, err
	}
	p, err := change.Forget(in, in.client, f, in.timeout/2) // the other half is for the rest of the step
	return f, p, err
}

// awaitEmpty follows the reassignments from a forgotten broker. Those of lost partitions would never end.
func (in *input) awaitEmpty(f *ops.BrokerRemoval) error {
	again := fmt.Sprintf("klamm broker forget %d --wait", f.Broker)
	var lost []string
	_, err := in.follow(again, func() ([]ops.Reassignment, error) {
		moving, err := in.client.MovesFrom(in, f.Broker)
		lost = nil
		return slices.DeleteFunc(moving, func(m ops.Reassignment) bool {
			isLost := slices.Equal(m.InSync, []int32{f.Broker})
			if isLost {
				lost = append(lost, fmt.Sprintf("%s-%d", m.Topic, m.Partition))
			}
			return isLost
		}), err
	})
	if err != nil || lost == nil {
		return err
	}
	return &ops.Error{Kind: ops.Partial,
		Text: fmt.Sprintf("%s cannot move, because only broker %d has all records: %s", klammapi.Plural(len(lost), "partition"), f.Broker, klammapi.Some(lost)),
		Next: "Give them a leader as in docs/guide/runbook.md#a-partition-has-no-leader, or delete their topics. Then: " + again}
}
