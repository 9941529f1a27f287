// Package change plans the changes that people confirm, in the console and on the command line.
//
// Time passes between a question and its answer, and the cluster goes on. So the answer must not decide anything
// again. A Plan has absolute values, such as offsets instead of "10 back", and premises, such as the id of the topic
// that had the name. What the person reads, the printed command and the undo all come from it. CarryOut makes exactly
// that change, or refuses because a premise no longer holds.
package change

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

// Plan is a change that has been checked, but not made.
type Plan struct {
	// Question asks for the change. In a plan that is Empty, it says why there is none.
	Question string
	Effect   string // sentences; "" for none
	Facts    []Fact
	Warnings []string // the result keeps them
	// Forecasts are warnings that the result replaces by what has really happened.
	Forecasts []string
	Loss      string // what the change deletes; "" for nothing
	Risk      Risk
	Name      string // what a person types to accept the risk
	Verb      string // for a button
	Command   string // makes the same change; "" if none can
	// NoRoom has the brokers whose disks cannot keep the deleted records. That makes the change final.
	NoRoom klammapi.Brokers
	// Data is the change in the types of package ops, for tables and for programs. Each constructor names its type.
	Data any

	// Apply makes the change and describes it. It sets the result's Text as soon as anything has changed, even if it
	// then returns an error. Only CarryOutVerified calls it.
	Apply    func(context.Context, *ops.Client, *Result) error
	premises []Premise
}

// Fact is a line of a preview.
type Fact struct{ Label, Text string }

// Risk says how firmly a person has to agree to a plan.
type Risk int

// The risks, in rising order.
const (
	Harmless Risk = iota
	Removes       // takes something out of use, which can come back whole
	Loses         // takes records or offsets from clients, or cannot be undone
	Purges        // ends the way back of an earlier change
)

// Planner makes a plan from the present state of a cluster. It changes nothing.
type Planner func(context.Context, *ops.Client) (*Plan, error)

// Result describes a change that was made.
type Result struct {
	HasBegun bool   // the premises have held, and the change was requested
	Text     string // "" if nothing has changed, as far as is known
	Warnings []string
	// Password is a generated one. It is also set if no broker has answered, because it may count all the same.
	Password string
	Next     []Step
	Undo     *Undo               // nil if there is none
	Entry    *klammapi.UndoEntry // the brokers' entry behind Undo; nil for none
	Data     any                 // the Data of the plan, unless its constructor says otherwise
}

// Step is a further change that a person may want after a result.
type Step struct{ Text, Command string }

// Undo takes a change back.
type Undo struct {
	Command string
	Plan    Planner
}

// IsEmpty reports whether there is nothing to carry out.
func (p *Plan) IsEmpty() bool { return p.Apply == nil }

// AllWarnings returns the warnings that a person reads before the change.
func (p *Plan) AllWarnings() []string { return slices.Concat(p.Warnings, p.Forecasts) }

func (p *Plan) addFact(label string, text any) {
	p.Facts = append(p.Facts, Fact{label, fmt.Sprint(text)})
}

// warn adds the sentences that are not empty.
func (p *Plan) warn(sentences ...string) {
	for _, s := range sentences {
		if s != "" {
			p.Warnings = append(p.Warnings, s)
		}
	}
}

// CarryOut verifies the premises and makes the change. There is a result even with an error.
func (p *Plan) CarryOut(ctx context.Context, c *ops.Client) (*Result, error) {
	if !p.IsEmpty() {
		if err := p.Verify(ctx, c); err != nil {
			return &Result{}, err
		}
	}
	return p.CarryOutVerified(ctx, c)
}

// CarryOutVerified is CarryOut for a plan that the caller has just made or verified.
func (p *Plan) CarryOutVerified(ctx context.Context, c *ops.Client) (*Result, error) {
	r := &Result{HasBegun: !p.IsEmpty(), Data: p.Data}
	if p.IsEmpty() {
		r.Text = p.Question
		return r, nil
	}
	err := p.Apply(ctx, c, r)
	if r.Text != "" {
		isShown := func(w string) bool { return slices.Contains(p.Warnings, w) }
		later := slices.DeleteFunc(slices.Clone(r.Warnings), isShown) // they may be a part of Data
		r.Warnings = slices.Concat(p.Warnings, later)
	}
	return r, err
}

// Premise returns an error if something that a plan relies on no longer holds, or cannot be checked.
//
// Kafka's requests have no conditions, so a premise is checked just before the change, and not atomically with it. That
// leaves milliseconds where the preview left minutes.
type Premise func(context.Context, *ops.Client) error

// Assume adds premises. Read their values before the facts that the person sees, so that nothing changes unnoticed in
// between.
func (p *Plan) Assume(premises ...Premise) { p.premises = append(p.premises, premises...) }

// Verify checks the premises. It is for callers that carry out the plan's Data in several steps of their own.
func (p *Plan) Verify(ctx context.Context, c *ops.Client) error { return verify(ctx, c, p.premises) }

func verify(ctx context.Context, c *ops.Client, premises []Premise) error {
	for _, holds := range premises {
		if err := holds(ctx, c); err != nil {
			return err
		}
	}
	return nil
}

// ErrOutdated is the cause of the error of a premise that no longer holds.
var ErrOutdated = errors.New("the cluster has changed since the plan")

func outdated(format string, args ...any) error {
	return &ops.Error{Kind: ops.Failed, Text: fmt.Sprintf(format, args...) + " in the meantime", Cause: ErrOutdated,
		Next: "Nothing was changed."}
}

// provided returns a planner that only plans while some premises hold. An undo has the state that its change has left
// as a premise, so that it does not take back a later change as well.
func provided(plan Planner, premises ...Premise) Planner {
	return func(ctx context.Context, c *ops.Client) (*Plan, error) {
		if err := verify(ctx, c, premises); err != nil {
			return nil, err
		}
		p, err := plan(ctx, c)
		if err == nil {
			p.Assume(premises...)
		}
		return p, err
	}
}

// inTurn returns one plan for several, which have a question in common. One that fails does not stop the others.
func inTurn(question string, plans []*Plan) *Plan {
	if len(plans) == 1 {
		return plans[0]
	}
	all := &Plan{Question: question}
	var commands []string
	for _, p := range plans {
		all.Verb, all.Risk, commands = p.Verb, max(all.Risk, p.Risk), append(commands, p.Command)
		all.Warnings, all.Forecasts = append(all.Warnings, p.Warnings...), append(all.Forecasts, p.Forecasts...)
		all.Assume(p.premises...)
	}
	all.Command = strings.Join(commands, " && ")
	all.Apply = func(ctx context.Context, c *ops.Client, r *Result) error {
		var failed []error
		var undos []*Undo
		for _, p := range plans {
			one := new(Result)
			if err := p.Apply(ctx, c, one); err != nil {
				failed = append(failed, err)
			}
			if one.Text != "" {
				r.Text, r.Warnings = joined(r.Text, one.Text), append(r.Warnings, one.Warnings...)
			}
			if one.Undo != nil {
				undos = append(undos, one.Undo)
			}
		}
		r.Undo = undoAll(undos)
		if len(failed) == 0 {
			return nil
		}
		if r.Text == "" {
			return failed[0]
		}
		return ops.InPart(failed[0], "%d of %d failed; the first error", len(failed), len(plans))
	}
	return all
}

// undoAll returns one undo for several, or nil for none. It leaves out those that are no longer possible, and says why.
func undoAll(undos []*Undo) *Undo {
	switch len(undos) {
	case 0:
		return nil
	case 1:
		return undos[0]
	}
	var commands []string
	for _, u := range undos {
		commands = append(commands, u.Command)
	}
	return &Undo{strings.Join(commands, " && "), func(ctx context.Context, c *ops.Client) (*Plan, error) {
		var plans []*Plan
		var facts []Fact
		var refusals []error
		for _, u := range undos {
			switch p, err := u.Plan(ctx, c); {
			case err != nil:
				refusals = append(refusals, err)
			case !p.IsEmpty():
				plans, facts = append(plans, p), append(facts, Fact{strings.TrimSuffix(p.Question, "?"), joined(p.Effect, p.Loss)})
			}
		}
		switch {
		case len(plans) == 0 && len(refusals) > 0:
			return nil, refusals[0]
		case len(plans) == 0:
			return &Plan{Question: "Nothing is left to undo."}, nil
		}
		p := inTurn("Undo "+klammapi.Plural(len(plans), "change")+"?", plans)
		if len(plans) > 1 {
			p.Facts, p.Name = facts, fmt.Sprint("undo ", len(plans))
		}
		for _, err := range refusals {
			p.warn("Left out: " + err.Error())
		}
		return p, nil
	}}
}

// joined returns the sentences that are not empty as one text.
func joined(sentences ...string) string {
	return strings.Join(slices.DeleteFunc(sentences, func(s string) bool { return s == "" }), " ")
}
