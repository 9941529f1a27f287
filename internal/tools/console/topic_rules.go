package console

import (
	"net/url"
	"strings"

	"klamm/internal/config/topicrule"
	"klamm/internal/klammapi"
	"klamm/internal/tools/change"
	"klamm/internal/tools/ops"
)

const topicRulesPath = "/rules"

type topicRulesPage struct {
	Count  int
	Filter string
	Rules  []topicRuleRow // the first ones that pass the filter
	More   int
	Silent klammapi.Brokers
}

type topicRuleRow struct{ ops.TopicRule }

// Part returns the used share of the budget.
func (r topicRuleRow) Part() float64 {
	return klammapi.Limit{Used: int64(r.Used), Max: r.Values()[topicrule.BytesMax]}.Share()
}

// EditAddress returns the form with the limits of the rule.
func (r topicRuleRow) EditAddress() string {
	q := url.Values{"pattern": {r.Pattern}}
	for k, value := range r.Values() {
		q.Set(string(k), k.Text(value))
	}
	return topicRulesPath + "/set?" + q.Encode()
}

// DeleteAddress returns the preview of the rule's deletion.
func (r topicRuleRow) DeleteAddress() string { return deleteRuleAddress(r.Pattern) }

func deleteRuleAddress(pattern string) string {
	return topicRulesPath + "/delete?pattern=" + url.QueryEscape(pattern)
}

func topicRules(r *request) (any, error) {
	rules, silent, err := r.client.TopicRules(r)
	p := topicRulesPage{Count: len(rules), Filter: r.query("filter"), Silent: silent}
	for _, rule := range rules {
		switch {
		case !strings.Contains(rule.Pattern, strings.TrimSpace(p.Filter)):
		case len(p.Rules) < rowsShown:
			p.Rules = append(p.Rules, topicRuleRow{rule})
		default:
			p.More++
		}
	}
	return p, err
}

var ruleFields = map[topicrule.Key]field{
	topicrule.ReplicasMin:   {Label: "Lowest replication factor", Placeholder: "3"},
	topicrule.PartitionsMax: {Label: "Most partitions of a topic", Placeholder: "50"},
	topicrule.RetentionMax:  {Label: "Longest retention", Placeholder: "30d"},
	topicrule.BytesMax: {Label: "Budget of all its topics on each broker", Placeholder: "20GB",
		Hint: "Empty: the limit of a shorter prefix applies. Write none for no limit."},
}

func setRuleForm(_ *request, f *form) planner {
	f.Title, f.Back, f.IsOpen = "Set a rule", topicRulesPath, true
	pattern := f.add(field{Name: "pattern", Label: "Topic or prefix", Placeholder: "pay.*", IsRequired: true,
		Hint: "With * at the end, it is a prefix. For each limit, the longest match counts."})
	fields := map[topicrule.Key]*field{}
	for _, k := range topicrule.Keys() {
		x := ruleFields[k]
		x.Name = string(k)
		fields[k] = f.add(x)
	}
	return func(r *request) (_ *change.Plan, err error) {
		asked := topicrule.Change{Set: topicrule.Limits{}}
		for _, k := range topicrule.Keys() {
			if text := fields[k].text(); text == "" {
				asked.Unset = append(asked.Unset, k)
			} else if asked.Set[k], err = ops.ParseRuleLimit(k, text); err != nil {
				return nil, err
			}
		}
		if len(asked.Set) == 0 {
			return nil, badInput("Fill in at least one.", "the rule has no limit")
		}
		return change.AlterRule(r, r.client, pattern.text(), asked)
	}
}

func deleteRuleForm(_ *request, f *form) planner {
	pattern := f.hidden("pattern")
	f.Title, f.Back = "Delete the rule "+pattern, topicRulesPath
	return func(r *request) (*change.Plan, error) {
		return change.AlterRule(r, r.client, pattern, topicrule.Change{Unset: topicrule.Keys()})
	}
}
