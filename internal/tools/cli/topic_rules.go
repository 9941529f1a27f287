package cli

import (
	"cmp"
	"strings"

	"klamm/internal/config/topicrule"
	"klamm/internal/tools/change"
	"klamm/internal/tools/ops"
)

func ruleCommands() []Command {
	return []Command{
		{Path: "rule list", Short: "List the rules for topics, and the use of their budgets", Example: "klamm rule list",
			Run: listTopicRules},
		{Path: "rule set", Args: "PATTERN LIMIT=VALUE...", Min: 2, Max: -1, Short: "Limit the topics with a name or a prefix",
			Long: ruleLong, Example: "klamm rule set 'pay.*' partitions.max=50 retention.max=30d bytes.max=20GB",
			Changes: true, Run: setTopicRule, Complete: ruleWords("=")},
		{Path: "rule delete", Args: "PATTERN [LIMIT...]", Min: 1, Max: -1, Short: "Delete a rule, or some of its limits",
			Example: "klamm rule delete 'pay.*'", Changes: true, Run: deleteTopicRule, Complete: ruleWords("")},
	}
}

const ruleLong = `PATTERN is the name of a topic, a prefix with * at its end, or * for all topics.
The other limits of the rule stay.

  replicas.min    the lowest replication factor
  partitions.max  the most partitions of a topic
  retention.max   the longest retention.ms, such as 30d
  bytes.max       the budget of all matching topics on each broker, such as 20GB

For each limit, the longest match counts. So the value none makes an exception
from a shorter prefix. Existing topics keep their settings and their records.`

// ruleWords completes a pattern, and then the keys with a suffix.
func ruleWords(suffix string) completer {
	return func(in *input) (words []string) {
		if len(in.args) > 0 {
			for _, k := range topicrule.Keys() {
				words = append(words, string(k)+suffix)
			}
		} else if in.client != nil {
			rules, _, _ := in.client.TopicRules(in) // no completion without a cluster
			for _, r := range rules {
				words = append(words, r.Pattern)
			}
		}
		return words
	}
}

type topicRuleRow struct {
	Pattern string `col:"PATTERN,name"`
	Limits  string `col:"LIMITS"`
	Topics  int    `col:"TOPICS,drop=1"`
	Used    string `col:"BUDGET USED"`
}

func listTopicRules(in *input) (*result, error) {
	rules, silent, err := in.client.TopicRules(in)
	if err != nil || len(rules) == 0 {
		return done(said(rules, "There are no rules for your topics. To set one: klamm rule set --help"), err)
	}
	r, rows := &result{data: rules}, []topicRuleRow{}
	for _, rule := range rules {
		rows = append(rows, topicRuleRow{rule.Pattern, rule.Values().String(), rule.Topics, cmp.Or(rule.Use(), "-")})
		if rule.IsUsedUp() {
			r.tail = append(r.tail, "The budget of "+rule.Pattern+" is used up, so its producers are refused.")
		}
		if breaches := rule.Breaches(); breaches != nil {
			r.tail = append(r.tail, "Some topics break "+rule.Pattern+" ("+strings.Join(breaches, "; ")+").")
		}
	}
	if r.rows = rows; len(silent) > 0 {
		r.tail = append(r.tail, "The bytes on "+silent.Named()+" are not known.")
	}
	return r, nil
}

func setTopicRule(in *input) (*result, error) {
	limits, err := ops.ParseRuleLimits(in.args[1:])
	if err != nil {
		return nil, err
	}
	return alterTopicRule(in, topicrule.Change{Set: limits})
}

func deleteTopicRule(in *input) (*result, error) {
	var asked topicrule.Change
	for _, name := range in.args[1:] {
		asked.Unset = append(asked.Unset, topicrule.Key(name))
	}
	if asked.Unset == nil {
		asked.Unset = topicrule.Keys()
	}
	return alterTopicRule(in, asked)
}

// alterTopicRule only asks if the change stops producers.
func alterTopicRule(in *input, asked topicrule.Change) (*result, error) {
	p, err := change.AlterRule(in, in.client, in.args[0], asked)
	if err != nil {
		return nil, err
	}
	if in.dryRun && !p.IsEmpty() {
		after := cmp.Or(p.Data.(ops.TopicRule).Values().String(), "no limits")
		r := said(p.Data, "The rule %s would have %s. Nothing has changed.", in.args[0], after)
		r.tail = p.Warnings
		return r, nil
	}
	if p.Risk > change.Harmless {
		if !in.yes {
			in.noteAll(p.Warnings)
			p.Warnings = nil
		}
		if err := in.confirm(p.Question); err != nil {
			return nil, err
		}
	}
	made, err := in.carryOut(p)
	if err != nil {
		return nil, err
	}
	r := said(made.Data, "%s", made.Text)
	if r.tail = made.Warnings; made.Undo != nil {
		r.tail = append(r.tail, "Undo: "+made.Undo.Command)
	}
	return r, nil
}
