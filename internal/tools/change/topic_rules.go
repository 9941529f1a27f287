package change

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"strings"

	"klamm/internal/config/topicrule"
	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

// AlterRule plans a change of the rule for some topics. One that stops producers has the risk Removes. Its Data is the
// ops.TopicRule afterwards, which has no limits if the rule is deleted.
func AlterRule(ctx context.Context, c *ops.Client, pattern string, asked topicrule.Change) (*Plan, error) {
	seen, err := c.PreviewRule(ctx, pattern, asked)
	if err != nil {
		return nil, err
	}
	before, after := seen.Before, seen.After.Values()
	p := &Plan{Question: "Set the rule " + pattern + "?", Verb: "Set", Command: topicrule.Command(pattern, before, after),
		Effect: "Existing topics keep their settings and their records. You can undo it.", Data: seen.After}
	outcome := fmt.Sprintf("The rule %s has %s.", pattern, after)
	switch {
	case len(before)+len(after) == 0:
		return nil, &ops.Error{Kind: ops.NotFound, Text: "there is no rule " + pattern, Next: "klamm rule list shows them."}
	case maps.Equal(before, after):
		return &Plan{Question: fmt.Sprintf("The rule %s has %s already.", pattern, after), Data: seen.After}, nil
	case len(after) == 0:
		p.Question, p.Verb, outcome = "Delete the rule "+pattern+"?", "Delete", "Deleted the rule "+pattern+"."
	default:
		outcome += " It matches " + klammapi.Plural(seen.After.Topics, "topic") + "."
	}
	p.addFact("Now", cmp.Or(before.String(), "no rule"))
	p.addFact("Afterwards", cmp.Or(after.String(), "no rule"))
	if len(after) > 0 {
		p.addFact("Matches", klammapi.Plural(seen.After.Topics, "topic"))
	}
	change := topicrule.Between(before, after)
	p.warnOfRule(seen, change.Set)
	p.Assume(hasRule(pattern, before))
	p.Apply = func(ctx context.Context, c *ops.Client, r *Result) error {
		late, err := c.AlterRule(ctx, seen.Brokers, pattern, change, after)
		if err != nil {
			return err
		}
		if r.Text = outcome; len(late) > 0 {
			r.Warnings = []string{"The change is stored, but not yet confirmed by " + late.Named() + "."}
		}
		back := func(ctx context.Context, c *ops.Client) (*Plan, error) {
			return AlterRule(ctx, c, pattern, topicrule.Between(after, before))
		}
		r.Undo = &Undo{topicrule.Command(pattern, after, before), provided(back, hasRule(pattern, after))}
		return nil
	}
	return p, nil
}

// warnOfRule adds the effects of some new limits that a person may not expect.
func (p *Plan) warnOfRule(seen ops.RulePreview, set topicrule.Limits) {
	if set[topicrule.BytesMax] > 0 && seen.After.IsUsedUp() {
		p.Risk = Removes
		p.warn("Its topics have " + seen.After.Use() +
			" already. Brokers that are over the budget refuse produce requests for them at once.")
	}
	if len(seen.Stops) > 0 {
		p.Risk = Removes
		p.warn("Its topics then count toward the budget of " + klammapi.Some(seen.Stops) +
			", and use it up. Brokers that are over that budget refuse produce requests for all its topics at once.")
	}
	if breaches := seen.After.Breaches(); breaches != nil {
		p.warn("Some topics break the rule, and keep working (" + strings.Join(breaches, "; ") + ").")
	}
	if brokers := len(seen.Brokers) + len(seen.Silent); set[topicrule.ReplicasMin] > int64(brokers) {
		p.warn(fmt.Sprintf("Only %s. No matching topic can be created until the cluster has %d.",
			klammapi.PluralWith(brokers, "broker", "is up", "are up"), set[topicrule.ReplicasMin]))
	}
	if most := set[topicrule.RetentionMax]; most > 0 && (seen.DefaultRetention < 0 || most < seen.DefaultRetention) {
		p.warn("New topics without a retention.ms keep their records for " + topicrule.RetentionMax.Text(most) +
			", which is less than the brokers' default.")
	}
	if len(seen.Silent) > 0 && set[topicrule.BytesMax] > 0 {
		p.warn("The disk usage on " + seen.Silent.Named() + " is not known.")
	}
}

func hasRule(pattern string, limits topicrule.Limits) Premise {
	return func(ctx context.Context, c *ops.Client) error {
		now, err := c.PreviewRule(ctx, pattern, topicrule.Change{})
		if err == nil && !maps.Equal(now.Before, limits) {
			return outdated("the rule %s was changed to %s", pattern, cmp.Or(now.Before.String(), "empty"))
		}
		return err
	}
}
