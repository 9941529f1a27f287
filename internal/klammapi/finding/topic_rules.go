package finding

import (
	"fmt"
	"slices"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
)

// ruleFindings names the topics that break a rule. All brokers know the same ones.
func (s State) ruleFindings() (out []Finding) {
	at := slices.IndexFunc(s.Brokers, func(b klammapi.Broker) bool { return b.BrokenRules() != nil })
	if at < 0 {
		return nil
	}
	for _, r := range s.Brokers[at].BrokenRules() {
		topic := r.Topics.First[0]
		next := "For an exception: " + shell.Command("klamm rule set", topic, r.Key+"=none")
		switch r.Key {
		case "replicas.min":
			next = "Add replicas: " + shell.Command("klamm reassign plan", topic, shell.Option("--replication-factor", r.Value))
		case "retention.max":
			next = "To see which records that limit would delete: " +
				shell.Command("klamm topic alter", topic, "retention.ms="+r.Value, shell.Option("--dry-run"))
		}
		out = append(out, Finding{Code: "rule-broken", Severity: Warning, Subject: "rule " + r.Pattern + ", " + r.Key,
			What: fmt.Sprintf("%s %s=%s of the rule %s: %s.", klammapi.PluralWith(r.Topics.Count, "topic", "breaks", "break"),
				r.Key, r.Value, r.Pattern, r.Topics),
			Means: "They keep working, because a rule does not change existing topics.",
			Next:  next})
	}
	return out
}
