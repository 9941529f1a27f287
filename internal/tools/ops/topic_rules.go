package ops

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"klamm/internal/base/wait"
	"klamm/internal/config/topicrule"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/wire"
)

// TopicRule is a rule for topics. Its Used is that of the broker on which its topics have the most bytes.
type TopicRule struct {
	klammapi.TopicRule
	Broker int32 `json:"broker"`
}

// Values returns the limits of the rule.
func (r TopicRule) Values() topicrule.Limits { return topicrule.FromNames(r.Limits) }

// IsUsedUp reports whether Broker refuses the producers of the rule's topics.
func (r TopicRule) IsUsedUp() bool {
	most := r.Values()[topicrule.BytesMax]
	return most > 0 && int64(r.Used) >= most
}

// Use describes the use of the budget, or returns "" without one.
func (r TopicRule) Use() string {
	switch {
	case r.Values()[topicrule.BytesMax] <= 0:
		return ""
	case r.Used == 0:
		return r.Used.String()
	}
	return r.Used.String() + " on broker " + strconv.Itoa(int(r.Broker))
}

// Breaches describes the existing topics that break the rule, with a text for each limit.
func (r TopicRule) Breaches() (texts []string) {
	for _, k := range topicrule.Keys() {
		if topics, ok := r.Broken[string(k)]; ok {
			texts = append(texts, string(k)+": "+topics.String())
		}
	}
	return texts
}

func (r *TopicRule) add(broker int32, view klammapi.TopicRule) {
	if r.Pattern == "" || view.Used > r.Used {
		r.TopicRule, r.Broker = view, broker
	}
}

// askForRules asks all brokers, and returns the answers with their brokers in order. It fails if a broker refuses, or
// if none answers.
func askForRules[T any](ctx context.Context, c *Client, req wire.OwnRequest) (answers map[int32]T, brokers []int32,
	silent klammapi.Brokers, _ error) {
	now, err := c.Conn.Cluster(ctx)
	if err != nil {
		return nil, nil, nil, err
	}
	ctx, cancel := c.Conn.Soon(ctx)
	defer cancel()
	answers, errs := answersOf[T](ctx, c, now.Brokers, req)
	for _, id := range slices.Sorted(maps.Keys(errs)) {
		if Denied.Is(errs[id]) {
			return nil, nil, nil, NotPermitted("change a rule", &klammapi.Rule{Operation: "alter", Kind: "cluster"}, errs[id])
		}
		if errors.Is(errs[id], errFinal) || len(answers) == 0 {
			return nil, nil, nil, errs[id]
		}
		silent = append(silent, id)
	}
	return answers, slices.Sorted(maps.Keys(answers)), silent, nil
}

// TopicRules returns the rules that the user may see, by pattern. The budgets on the silent brokers are not known.
func (c *Client) TopicRules(ctx context.Context) (_ []TopicRule, silent klammapi.Brokers, _ error) {
	answers, brokers, silent, err := askForRules[[]klammapi.TopicRule](ctx, c, wire.OwnRequest{Path: klammapi.TopicRulesPath})
	byPattern := map[string]TopicRule{}
	for _, id := range brokers {
		for _, view := range answers[id] {
			r := byPattern[view.Pattern]
			r.add(id, view)
			byPattern[view.Pattern] = r
		}
	}
	rules := slices.AppendSeq([]TopicRule{}, maps.Values(byPattern))
	slices.SortFunc(rules, func(a, b TopicRule) int { return strings.Compare(a.Pattern, b.Pattern) })
	return rules, silent, err
}

// RulePreview is what a change would make of a rule.
type RulePreview struct {
	Before topicrule.Limits
	After  TopicRule
	// Stops has the rules whose budgets the change would leave used up on some broker.
	Stops            []string
	DefaultRetention int64 // in milliseconds; -1 for no limit
	Brokers, Silent  klammapi.Brokers
}

func ruleRequest(pattern, verb string, change topicrule.Change) wire.OwnRequest {
	body, _ := json.Marshal(change) // numbers and texts can always be encoded
	return wire.OwnRequest{Path: klammapi.TopicRulesPath + "/" + pattern + "/" + verb, Body: body}
}

// PreviewRule checks the change of a rule with all brokers.
func (c *Client) PreviewRule(ctx context.Context, pattern string, change topicrule.Change) (p RulePreview, err error) {
	if err := change.Check(pattern); err != nil {
		return p, badInput("", "%v", err)
	}
	var answers map[int32]klammapi.TopicRulePreview
	answers, p.Brokers, p.Silent, err = askForRules[klammapi.TopicRulePreview](ctx, c, ruleRequest(pattern, "preview", change))
	for _, id := range p.Brokers {
		a := answers[id]
		p.Before, p.DefaultRetention, p.Stops = topicrule.FromNames(a.Before), a.DefaultRetentionMs, append(p.Stops, a.Stops...)
		p.After.add(id, a.After)
	}
	p.Stops = slices.Compact(slices.Sorted(slices.Values(p.Stops)))
	return p, err
}

// ruleSpreadMax limits the wait for brokers to apply a rule. They normally need milliseconds.
const ruleSpreadMax = 5 * time.Second

// AlterRule changes a rule through the first of some brokers. It waits until they all have the limits after, so that
// the next request of a script meets the rule, and returns those that it has not seen with them.
func (c *Client) AlterRule(ctx context.Context, brokers klammapi.Brokers, pattern string, change topicrule.Change,
	after topicrule.Limits) (late klammapi.Brokers, _ error) {
	if err := c.Conn.Send(ctx, brokers[0], new(ruleRequest(pattern, "alter", change)), new(struct{})); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, ruleSpreadMax)
	defer cancel()
	late, inForce := slices.Clone(brokers), wire.OwnRequest{Path: klammapi.TopicRulesPath + "/" + pattern + "/limits"}
	for pause := time.Millisecond; ; pause = min(2*pause, 200*time.Millisecond) {
		answers, _ := answersOf[topicrule.Limits](ctx, c, late, inForce)
		late = slices.DeleteFunc(late, func(id int32) bool {
			limits, ok := answers[id]
			return ok && maps.Equal(limits, after)
		})
		if len(late) == 0 || !wait.Sleep(ctx, pause) {
			return late, nil
		}
	}
}

// ParseRuleLimit reads the value of a limit as people type it.
func ParseRuleLimit(k topicrule.Key, text string) (value int64, err error) {
	text = strings.TrimSpace(text)
	value, notNumber := strconv.ParseInt(text, 10, 64)
	switch {
	case text == "none", k == topicrule.RetentionMax && text == "forever":
		return topicrule.None, nil
	case value == topicrule.None: // as in Kafka's settings
	case k == topicrule.RetentionMax && notNumber == nil && value > 0:
		return 0, badInput("Write "+text+"d for days, or "+text+"ms for milliseconds.", "%s=%s has no unit", k, text)
	case k == topicrule.RetentionMax && notNumber != nil:
		var d time.Duration
		d, err = ParseDuration(text)
		value = d.Milliseconds()
	case k == topicrule.BytesMax:
		value, err = ParseBytes(text)
	case notNumber != nil:
		err = badInput("", "%q is not a number", text)
	}
	if err != nil {
		e, _ := errors.AsType[*Error](err) // the parsers return no other
		return 0, badInput(cmp.Or(e.Next, "Write a whole number, or none."), "%s: %s", k, e.Text)
	}
	if err := k.Check(value); err != nil {
		return 0, badInput("", "%v", err)
	}
	return value, nil
}

// ParseRuleLimits reads texts such as retention.max=30d.
func ParseRuleLimits(texts []string) (topicrule.Limits, error) {
	limits := topicrule.Limits{}
	for _, text := range texts {
		name, value, _ := strings.Cut(text, "=")
		k, err := topicrule.ParseKey(strings.TrimSpace(name))
		switch {
		case err != nil && !strings.Contains(text, "="):
			return nil, badInput("If the shell has expanded a *, put the pattern in quotes: 'pay.*'", "%v", err)
		case err != nil:
			return nil, badInput("", "%v", err)
		case strings.TrimSpace(value) == "":
			return nil, badInput("To remove it from a rule: klamm rule delete PATTERN "+string(k), "%s has no value", k)
		case limits[k] != 0:
			return nil, badInput("", "%s is given twice", k)
		}
		if limits[k], err = ParseRuleLimit(k, value); err != nil {
			return nil, err
		}
	}
	return limits, nil
}
