package change

import (
	"context"
	"fmt"

	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

// SetQuota plans to change one limit of a client, both as ops.ParseQuota returns them. 0 removes the limit.
func SetQuota(ctx context.Context, c *ops.Client, who map[string]string, key string, value float64) (*Plan, error) {
	client, limits := ops.QuotaEntity(who), map[string]*float64{key: nil}
	if value != 0 {
		limits[key] = &value
	}
	before, err := c.QuotaOf(ctx, who)
	if err != nil {
		return nil, err
	}
	was := before[key]
	if was == value {
		return &Plan{Question: fmt.Sprintf("%s has %s already.", client, limitText(key, value))}, nil
	}
	if err := c.SetQuota(ctx, who, limits, true); err != nil {
		return nil, err
	}
	p := &Plan{Question: "Change a quota of " + client + "?", Verb: "Change",
		Command: klammapi.QuotaCommand(client, key, value),
		Effect:  "Each broker applies the quota on its own, by delaying its responses. You can undo it."}
	p.addFact("Now", limitText(key, was))
	p.addFact("Afterwards", limitText(key, value))
	p.Assume(hasLimit(who, key, was))
	p.Apply = func(ctx context.Context, c *ops.Client, r *Result) error {
		if err := c.SetQuota(ctx, who, limits, false); err != nil {
			return err
		}
		r.Text = fmt.Sprintf("%s now has %s (before: %s).", client, limitText(key, value), limitText(key, was))
		back := func(ctx context.Context, c *ops.Client) (*Plan, error) { return SetQuota(ctx, c, who, key, was) }
		r.Undo = &Undo{klammapi.QuotaCommand(client, key, was), provided(back, hasLimit(who, key, value))}
		return nil
	}
	return p, nil
}

func limitText(key string, value float64) string {
	if value == 0 {
		return "no limit for " + klammapi.QuotaNames[key]
	}
	return ops.Limits{key: value}.String()
}

func hasLimit(who map[string]string, key string, value float64) Premise {
	return func(ctx context.Context, c *ops.Client) error {
		now, err := c.QuotaOf(ctx, who)
		if err == nil && now[key] != value {
			return outdated("the quota of %s was changed to %s", ops.QuotaEntity(who), limitText(key, now[key]))
		}
		return err
	}
}
