package finding

import (
	"fmt"
	"slices"

	"klamm/internal/klammapi"
)

// redundancyFindings names the topics that need every one of their brokers. That is no news with a single broker, and
// two tolerate no failure anyway unless their store runs elsewhere.
func (s State) redundancyFindings() (out []Finding) {
	add := func(topics []string, subject, cause, effect, next string) {
		if len(topics) == 0 || len(s.Brokers) < 2 {
			return
		}
		f := Finding{Code: "topics-at-risk", Severity: Warning, Subject: subject, Means: effect, Next: next}
		f.What = fmt.Sprintf("%s would not stay fully available if one broker failed, because of %s: %s.",
			klammapi.Plural(len(topics), "topic"), cause, klammapi.Some(slices.Sorted(slices.Values(topics))))
		if len(s.Brokers) < 3 {
			f.Severity = Info
		}
		out = append(out, f)
	}
	plan := fmt.Sprintf("klamm reassign plan TOPIC --replication-factor %d", min(3, len(s.Brokers)))
	add(s.AtRisk.OneReplica, "replication factor", "a single replica",
		"A partition is offline while its broker is down, and is lost with its disk.",
		fmt.Sprintf("klamm cluster balance --replication-factor %d --wait", min(3, len(s.Brokers))))
	add(s.AtRisk.NoSpare, "min.insync.replicas", "a min.insync.replicas that needs all replicas",
		"Producers with acks=all are refused while one of the replicas is down, as in a restart.", "Lower min.insync.replicas, or add replicas: "+plan)
	return out
}
