package console

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"time"

	"klamm/internal/base/shell"
	pause "klamm/internal/base/wait"
	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

const (
	balancePath = "/moves/balance"
	removalPath = "/brokers/{broker}/remove"
	keepPath    = "/brokers/{broker}/keep"
)

// balancePage is the preview of the next step of a balance or of a removal. Both follow from the state of the cluster,
// so the same page begins, continues and completes them.
type balancePage struct {
	ops.Retirement // only its Balance, unless Removes is set
	Removes        bool
	Options        ops.RetirementOptions
	Problem        string // the reason why it is not possible
	Moves          []ops.Move
	Count          int
	Rate           string // the throttle that the form offers
	Digest         string // of the plan
	Address        string // of the page and of its action
	Command        string
}

func (p *balancePage) fill(err error) {
	if err != nil {
		p.Problem = sentence(err)
		return
	}
	p.Count, p.Digest = len(p.Plan.Partitions), digestOf(p.Plan)
	p.Moves, p.Rate = p.Plan.Partitions[:min(p.Count, rowsShown)], klammapi.Bytes(ops.DefaultThrottle).String()
	if p.Moving > 0 && p.Throttle > 0 {
		p.Rate = p.Throttle.String()
	}
}

// digestOf identifies the changes of a plan, without the sizes, which grow while a person reads.
func digestOf(plan *ops.Plan) string {
	h := sha256.New()
	for _, m := range plan.Partitions {
		fmt.Fprintln(h, m.Topic, m.Partition, []int32(m.Replicas))
	}
	return fmt.Sprintf("%.8x", h.Sum(nil))
}

// NeedsFewerRacks reports whether the removal is only possible if the person accepts fewer racks.
func (p *balancePage) NeedsFewerRacks() bool { return strings.Contains(p.Problem, "--fewer-racks") }

// Warnings returns what a removal does to deleted topics.
func (p *balancePage) Warnings() (out []string) {
	if len(p.Deleted) > 0 {
		out = append(out, "Its replicas of deleted topics are not reassigned: "+some(p.Deleted)+" Partitions without another replica cannot be restored once it has stopped.")
	}
	if len(p.Unrestorable) > 0 {
		out = append(out, "No other broker has a replica of: "+some(p.Unrestorable)+" To keep them, restore them first.")
	}
	return out
}

func previewBalance(r *request) (any, error) {
	p := balancePage{Address: balancePath, Command: "klamm cluster balance --wait"}
	b, err := r.client.PlanBalance(r, 0)
	if err == nil {
		p.Balance = *b
	}
	p.fill(err)
	return &p, nil
}

func removalOptions(form url.Values) ops.RetirementOptions {
	return ops.RetirementOptions{FewerRacks: form.Get("fewer-racks") != "", Successor: strings.TrimSpace(form.Get("successor"))}
}

func removalAddress(id int32) string { return fmt.Sprintf("/brokers/%d/remove", id) }

func previewRemoval(r *request) (any, error) {
	id, err := r.brokerID()
	if err != nil {
		return nil, err
	}
	p := balancePage{Removes: true, Options: removalOptions(r.url.Query()), Address: removalAddress(id)}
	args := []any{id, shell.Option("--wait")}
	if p.Options.FewerRacks {
		args = append(args, shell.Option("--fewer-racks"))
	}
	if p.Options.Successor != "" {
		args = append(args, shell.Option("--successor", p.Options.Successor))
	}
	p.Command = shell.Command("klamm broker decommission", args...)
	plan, err := r.client.PlanRetirement(r, id, p.Options)
	switch p.Broker = id; {
	case ops.NotFound.Is(err):
		return nil, err
	case err == nil:
		p.Retirement = *plan
	}
	p.fill(err)
	return &p, nil
}

// agreed returns the throttle in a form. It returns an error if the plan is no longer the one that the person has read.
func agreed(form url.Values, plan *ops.Plan) (rate int64, err error) {
	if form.Get("digest") != digestOf(plan) {
		return 0, errors.New("the cluster has changed since the preview. This is the new plan")
	}
	if text := strings.TrimSpace(form.Get("throttle")); text != "" {
		return rateOf(text)
	}
	return 0, nil
}

// followBalance completes a balance if nothing moves. Otherwise it returns what to tell the person.
func followBalance(r *request, b *ops.Balance) (running string, err error) {
	if n := len(b.Plan.Partitions); n > 0 {
		return "Started to reassign " + klammapi.Plural(n, "partition") + ". This page offers the last step when the reassignments have ended.", nil
	}
	if moving, err := r.client.FinishBalance(r); err != nil || len(moving) == 0 {
		return "", err
	}
	return "The reassignments continue. This page offers the last step when they have ended.", nil
}

func balance(r *request, form url.Values) (string, string, error) {
	b, err := r.client.PlanBalance(r, 0)
	if err != nil {
		return "", "", err
	}
	rate, err := agreed(form, b.Plan)
	if err == nil {
		err = r.client.StartBalance(r, b, rate)
	}
	if err != nil {
		return "", "", err
	}
	if running, err := followBalance(r, b); running != "" || err != nil {
		return running, "/moves", err
	}
	return "The cluster is balanced.", "/brokers", nil
}

func removeBroker(r *request, form url.Values) (string, string, error) {
	id, err := r.brokerID()
	if err != nil {
		return "", "", err
	}
	plan, err := r.client.PlanRetirement(r, id, removalOptions(form))
	if err != nil {
		return "", "", err
	}
	rate, err := agreed(form, plan.Plan)
	hadBegun := plan.HasBegun
	if err == nil {
		err = r.client.StartRetirement(r, plan, rate)
	}
	if err != nil {
		return "", "", err
	}
	if running, err := followBalance(r, &plan.Balance); running != "" || err != nil {
		return running, "/moves", err
	}
	again := removalAddress(id) + "?" + url.Values{"successor": {form.Get("successor")}}.Encode()
	if !hadBegun { // a topic may have been created since the plan
		return fmt.Sprintf("Broker %d gets no new replicas. One step is left.", id), again, nil
	}
	said := fmt.Sprintf("Broker %d is empty and gets no new replicas. You can stop it for good.", id)
	if s := plan.Successor; s != nil {
		if votes, err := awaitSuccessor(r, s); !votes {
			return fmt.Sprintf("Broker %d is starting an etcd member. Finish decommissioning in a moment.", s.Broker), again, err
		}
		said += fmt.Sprintf(" Broker %d runs an etcd member in its place.", s.Broker)
	}
	return said, "/brokers", r.client.FinishRetirement(r, plan)
}

// successorWait is the part of an action's time that it waits for a new etcd member. The removal of the former one
// needs the rest.
const successorWait = pageTimeout / 4

func awaitSuccessor(r *request, s *klammapi.Succession) (votes bool, err error) {
	err = r.client.StartSuccession(r, s)
	soon, cancel := context.WithTimeout(r, successorWait)
	defer cancel()
	for err == nil && !votes && pause.Sleep(soon, 200*time.Millisecond) {
		votes, _, err = r.client.SuccessorVotes(r, s)
	}
	return votes, err
}

func keepBroker(r *request, _ url.Values) (string, string, error) {
	id, err := r.brokerID()
	if err == nil {
		err = r.client.CancelRetirement(r, id)
	}
	return fmt.Sprintf("Broker %d gets new replicas again. Balance the cluster to give it its share.", id), balancePath, err
}
