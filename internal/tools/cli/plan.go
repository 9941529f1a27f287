package cli

import (
	"errors"
	"strings"

	"klamm/internal/tools/change"
	"klamm/internal/tools/ops"
)

// asks reports whether a question would wait for a person.
func (in *input) asks() bool { return in.Interactive && !in.yes && !in.dryRun }

// agreeTo asks the question of a plan, below its warnings and its loss. The risk decides what the person has to type.
func (in *input) agreeTo(p *change.Plan) error {
	if !in.yes {
		in.noteAll(append(p.AllWarnings(), p.Loss))
	}
	question := strings.TrimSpace(p.Question + " " + p.Effect)
	switch p.Risk {
	case change.Harmless:
		return in.confirm(question)
	case change.Purges:
		return in.confirmName(question, p.Name)
	}
	return in.confirmLoss(question, p.Name)
}

// carryOut makes the change of a plan, unless a question has let it go out of date. There is a result even with an
// error.
func (in *input) carryOut(p *change.Plan) (*change.Result, error) {
	if err := in.verify(p); err != nil {
		return &change.Result{}, err
	}
	return p.CarryOutVerified(in, in.client)
}

// verify checks the premises of a plan if the command has waited for a person. Otherwise the plan is as fresh as the
// check would be, and a script must not need further time or permissions for it.
func (in *input) verify(p *change.Plan) error {
	if !in.hasWaited {
		return nil
	}
	err := p.Verify(in, in.client)
	if e, ok := errors.AsType[*ops.Error](err); ok && errors.Is(err, change.ErrOutdated) {
		e.Next = "Nothing was changed. Run it again to see what it would do now."
	}
	return err
}

// agreeAndCarryOut is agreeTo and carryOut.
func (in *input) agreeAndCarryOut(p *change.Plan) (*change.Result, error) {
	if err := in.agreeTo(p); err != nil {
		return &change.Result{}, err
	}
	return in.carryOut(p)
}

// agreeAndVerify is agreeTo and verify, for a command that makes the change in steps of its own.
func (in *input) agreeAndVerify(p *change.Plan) error {
	if err := in.agreeTo(p); err != nil {
		return err
	}
	return in.verify(p)
}

// worded gives a plan a question that replaces all its sentences, for a command that has shown a preview of its own.
func worded(p *change.Plan, question string) *change.Plan {
	p.Question, p.Effect, p.Loss, p.Warnings, p.Forecasts = question, "", "", nil, nil
	return p
}

// assumeTopics adds the premise that names stay with their topics, if a person will be asked.
func (in *input) assumeTopics(p *change.Plan, names ...string) error {
	if !in.asks() {
		return nil
	}
	same, err := change.SameTopics(in, in.client, names...)
	p.Assume(same)
	return err
}

// agreeAbout is agreeAndVerify for a change of topics that package change has no plan for.
func (in *input) agreeAbout(p *change.Plan, topics ...string) error {
	if err := in.assumeTopics(p, topics...); err != nil {
		return err
	}
	return in.agreeAndVerify(p)
}

// topicsOf returns the topics of some items, each once.
func topicsOf[T any](items []T, topic func(T) string) (names []string) {
	seen := map[string]bool{}
	for _, item := range items {
		if name := topic(item); !seen[name] {
			seen[name], names = true, append(names, name)
		}
	}
	return names
}

// noteAll writes the lines that are not empty to the standard error.
func (in *input) noteAll(lines []string) {
	for _, line := range lines {
		if line != "" {
			in.note("%s", line)
		}
	}
}
