package change

import (
	"context"
	"slices"

	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

// hasACL returns the premise that an ACL exists, or that it does not.
func hasACL(rule klammapi.Rule, exists bool) Premise {
	return func(ctx context.Context, c *ops.Client) error {
		switch n, err := c.CountRules(ctx, []klammapi.Rule{rule}); {
		case err != nil:
			return err
		case n > 0 && !exists:
			return outdated("this ACL was created")
		case n == 0 && exists:
			return outdated("this ACL was deleted")
		}
		return nil
	}
}

// CreateACL plans a new ACL. The plan is empty if that exists, so no undo can delete what was there before.
func CreateACL(ctx context.Context, c *ops.Client, rule klammapi.Rule) (*Plan, error) {
	rules := []klammapi.Rule{rule}
	switch n, err := c.CountRules(ctx, rules); {
	case err != nil:
		return nil, err
	case n > 0:
		return &Plan{Question: "This ACL exists already.", Effect: rule.Sentence() + "."}, nil
	}
	p := &Plan{Question: "Create this ACL?", Effect: rule.Sentence() + ".", Verb: "Create", Command: rule.AddCommand()}
	if err := p.warnOfOtherACLs(ctx, c, rule); err != nil {
		return nil, err
	}
	p.Assume(hasACL(rule, false))
	p.Apply = func(ctx context.Context, c *ops.Client, r *Result) error {
		if err := c.AddRules(ctx, rules); err != nil {
			return err
		}
		r.Text = "Created the ACL: " + rule.Sentence() + "."
		r.Undo = &Undo{rule.RemoveCommand(), func(ctx context.Context, c *ops.Client) (*Plan, error) {
			return DeleteACL(ctx, c, rule)
		}}
		return nil
	}
	return p, nil
}

// warnOfOtherACLs warns if a new ACL does not allow what it says, or denies more than it says.
func (p *Plan) warnOfOtherACLs(ctx context.Context, c *ops.Client, rule klammapi.Rule) error {
	all, err := c.Rules(ctx, "")
	if err != nil {
		return err
	}
	if isOpenWithout(ctx, c, rule, all) {
		p.warn("With allow.everyone.if.no.acl.found=true, a resource is open to everybody until its first ACL. This one " +
			"closes it to all other users.")
	}
	for _, o := range all {
		isFor := o.Principal == rule.Principal || o.Principal == "User:*"
		// A deny ACL for one operation implies none for another.
		isOf := o.Operation == rule.Operation || o.Operation == "all" || rule.Operation == "all"
		if o.Deny && !rule.Deny && isFor && isOf && (o.Covers(rule) || rule.Covers(o)) {
			p.warn("A deny ACL takes precedence, until you delete it: " + o.Sentence() + ".")
		}
	}
	return nil
}

// isOpenWithout reports whether everybody may use the resources of an ACL unless it exists.
func isOpenWithout(ctx context.Context, c *ops.Client, rule klammapi.Rule, all []klammapi.Rule) bool {
	exempt, _ := c.Exemptions(ctx, rule.Principal) // Kafka does not tell them
	guards := func(o klammapi.Rule) bool { return o.Covers(rule) && o.Sentence() != rule.Sentence() }
	return exempt != nil && exempt.WithoutACLs && !slices.ContainsFunc(all, guards)
}

// DeleteACL plans to delete exactly one ACL.
func DeleteACL(ctx context.Context, c *ops.Client, rule klammapi.Rule) (*Plan, error) {
	rules := []klammapi.Rule{rule}
	switch n, err := c.CountRules(ctx, rules); {
	case err != nil:
		return nil, err
	case n == 0:
		return &Plan{Question: "This ACL no longer exists.", Effect: rule.Sentence() + "."}, nil
	}
	p := &Plan{Question: "Delete this ACL?", Effect: rule.Sentence() + ".", Verb: "Delete", Risk: Removes,
		Command: rule.RemoveCommand()}
	all, err := c.Rules(ctx, "")
	if err != nil {
		return nil, err
	}
	if isOpenWithout(ctx, c, rule, all) {
		p.warn("With allow.everyone.if.no.acl.found=true, a resource is open to everybody without its last ACL.")
	}
	p.Assume(hasACL(rule, true))
	p.Apply = func(ctx context.Context, c *ops.Client, r *Result) error {
		if _, err := c.RemoveRules(ctx, rules); err != nil {
			return err
		}
		r.Text = "Deleted the ACL: " + rule.Sentence() + "."
		r.Undo = &Undo{rule.AddCommand(), func(ctx context.Context, c *ops.Client) (*Plan, error) {
			return CreateACL(ctx, c, rule)
		}}
		return nil
	}
	return p, nil
}
