package change

import (
	"context"
	"errors"
	"slices"
	"testing"

	"klamm/internal/tools/ops"
)

func TestAResultHasEachWarningOnceAndKeepsItsData(t *testing.T) {
	notes := []string{"shown", "new"}
	p := &Plan{Warnings: []string{"only before", "shown"}, Forecasts: []string{"perhaps"}}
	p.Apply = func(_ context.Context, _ *ops.Client, r *Result) error {
		r.Text, r.Warnings, r.Data = "Done.", notes, notes
		return nil
	}
	r, err := p.CarryOut(t.Context(), nil)
	if err != nil || !slices.Equal(r.Warnings, []string{"only before", "shown", "new"}) {
		t.Errorf("the warnings are %q, %v", r.Warnings, err)
	}
	if !slices.Equal(notes, []string{"shown", "new"}) {
		t.Errorf("the data has become %q", notes)
	}
}

func TestSeveralPlansBeginTogetherAndFailAlone(t *testing.T) {
	var made []string
	plan := func(name string, failure error) *Plan {
		return &Plan{Apply: func(_ context.Context, _ *ops.Client, r *Result) error {
			if failure == nil {
				made, r.Text = append(made, name), "Made "+name+"."
			}
			return failure
		}}
	}
	last := plan("c", nil)
	last.Assume(func(context.Context, *ops.Client) error { return outdated("c has changed") })
	r, err := inTurn("Both?", []*Plan{plan("a", nil), last}).CarryOut(t.Context(), nil)
	if !errors.Is(err, ErrOutdated) || r.HasBegun || made != nil {
		t.Errorf("with an outdated plan: %+v, %v; made %q", r, err, made)
	}
	r, err = inTurn("All?", []*Plan{plan("a", nil), plan("b", errors.New("no")), plan("c", nil)}).CarryOut(t.Context(), nil)
	if !ops.Partial.Is(err) || r.Text != "Made a. Made c." {
		t.Errorf("with a plan that fails: %+v, %v", r, err)
	}
}
