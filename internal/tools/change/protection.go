package change

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

const protectionEffect = "No client can delete a protected topic, whatever its permissions."

// Protect plans to protect topics against deletion.
func Protect(ctx context.Context, c *ops.Client, topics []string) (*Plan, error) {
	var plans []*Plan
	for _, topic := range topics {
		p := &Plan{Question: "Protect " + topic + "?", Verb: "Protect", Command: shell.Command("klamm topic protect", topic)}
		set := func(ctx context.Context, c *ops.Client, dry bool) (ops.Protection, string, error) {
			done, err := c.Protect(ctx, topic, dry)
			return done, topic + " is protected: nobody can delete it.", err
		}
		if err := p.setProtection(ctx, c, topic, set); err != nil {
			return nil, err
		}
		plans = append(plans, p)
	}
	p := inTurn("Protect "+klammapi.Plural(len(topics), "topic")+"?", plans)
	if p.Effect = protectionEffect; len(topics) > 1 {
		p.addFact("Topics", strings.Join(topics, ", "))
	}
	return p, nil
}

// PauseProtection plans to allow the deletion of a topic for some time.
func PauseProtection(ctx context.Context, c *ops.Client, topic string, pause time.Duration) (*Plan, error) {
	p := &Plan{Question: fmt.Sprintf("End the protection of %s for %s?", topic, klammapi.Duration(pause)),
		Effect: "Clients with the permission can delete it in that time. Then it is protected again.", Verb: "Unprotect",
		Command: shell.Command("klamm topic unprotect", topic, shell.Option("--for", fmt.Sprint(pause.Minutes(), "m")))}
	set := func(ctx context.Context, c *ops.Client, dry bool) (ops.Protection, string, error) {
		done, err := c.Unprotect(ctx, topic, pause, dry)
		if err != nil {
			return done, "", err
		}
		return done, fmt.Sprintf("%s can be deleted until %s. Then it is protected again.", topic,
			done.Until.UTC().Format("15:04:05 MST")), nil
	}
	return p, p.setProtection(ctx, c, topic, set)
}

// setProtection completes a plan that changes the protection of a topic. set checks or makes that change.
func (p *Plan) setProtection(ctx context.Context, c *ops.Client, topic string,
	set func(ctx context.Context, c *ops.Client, dry bool) (_ ops.Protection, text string, _ error)) error {
	same, err := SameTopics(ctx, c, topic)
	if err != nil {
		return err
	}
	p.Assume(same)
	p.Apply = func(ctx context.Context, c *ops.Client, r *Result) error {
		before, err := c.TopicSettings(ctx, topic)
		if err != nil {
			return err
		}
		done, text, err := set(ctx, c, false)
		if err != nil {
			return err
		}
		var changes []ops.Change
		for _, key := range slices.Sorted(maps.Keys(done.Settings)) {
			ch := ops.Change{Key: key, Value: done.Settings[key]}
			if at := slices.IndexFunc(before, func(s ops.Setting) bool { return s.Key == key }); at >= 0 {
				ch.Was, ch.WasOwn = before[at].Value, before[at].Own()
			}
			changes = append(changes, ch)
		}
		r.Text, r.Undo = text, undoOfSettings(ops.Configurable{Topic: topic}, changes, same)
		return nil
	}
	_, _, err = set(ctx, c, true)
	return err
}

// ProtectPattern plans to protect all topics whose names match a pattern, also later ones.
func ProtectPattern(ctx context.Context, c *ops.Client, pattern string) (*Plan, error) {
	rules := c.TrashRules(ctx)
	switch {
	case !rules.Known:
		return nil, errors.New("the controller has not reported the current patterns")
	case slices.Contains(rules.Protected, pattern):
		return &Plan{Question: "Topics that match " + pattern + " are protected already."}, nil
	}
	p, err := Settings(ctx, c, SettingsChange{Of: ops.Configurable{Broker: -1},
		Set: map[string]string{ops.PatternsKey: strings.Join(append(rules.Protected, pattern), ",")}})
	if err != nil {
		return nil, err
	}
	p.Question, p.Effect, p.Verb = "Protect the topics that match "+pattern+"?", protectionEffect, "Protect"
	set := p.Apply
	p.Facts, p.Apply = nil, func(ctx context.Context, c *ops.Client, r *Result) error {
		err := set(ctx, c, r)
		if err == nil {
			r.Text = "Nobody can delete topics that match " + pattern + " now."
		}
		return err
	}
	return p, nil
}
