package finding

import (
	"fmt"
	"maps"
	"slices"

	"klamm/internal/klammapi"
)

func (s State) partitionFindings() []Finding {
	if s.Partitions == nil {
		return nil
	}
	var out []Finding
	others := " Clients use the replicas on other brokers."
	if n := s.Partitions.Leaderless; n > 0 {
		others = ""
		out = append(out, s.leaderlessFinding(n))
	}
	for _, id := range slices.Sorted(maps.Keys(s.Partitions.Brokers)) {
		missing, subject := s.Partitions.Brokers[id].Behind, fmt.Sprintf("broker %d", id)
		away := slices.ContainsFunc(s.Brokers, func(b klammapi.Broker) bool { return b.ID == id && b.Away() })
		if away { // it stays in the ISR of a partition without a leader
			missing = s.Partitions.Brokers[id].Copies
		}
		switch {
		case missing == 0:
		case away:
			out = append(out, s.aboutAbsent(id, Finding{Code: "broker-down", Severity: Warning, Subject: subject, What: fmt.Sprintf("Broker %d is down.", id),
				Means: "It has replicas of " + klammapi.Plural(missing, "partition") + "." + others, Ends: "Start the broker. Its replicas then catch up by themselves.", Next: fmt.Sprintf("klamm broker describe %d", id)}))
		default:
			out = append(out, Finding{Code: "replicas-behind", Severity: Warning, Subject: subject, What: fmt.Sprintf("Broker %d is not in the ISR of %s.", id, klammapi.Plural(missing, "partition")),
				Means: "These partitions are under-replicated.",
				Ends:  "Replicas normally catch up by themselves. If they do not, check the broker's log, its disk and its network.",
				Next:  "klamm partition list --under-replicated"})
		}
	}
	if n := s.Partitions.LastCopy; n > 0 {
		out = append(out, Finding{Code: "one-copy-left", Severity: Warning, Subject: "cluster",
			What:  klammapi.PluralWith(n, "partition", "has", "have") + " only one replica left in the ISR.",
			Means: "If the broker of that replica fails, the partition is offline.",
			Ends:  "This clears when the other replicas have caught up.", Next: "klamm partition list --under-replicated"})
	}
	return out
}

func (s State) leaderlessFinding(partitions int) Finding {
	f := Finding{Code: "no-leader", Severity: Error, Subject: "cluster", What: klammapi.Plural(partitions, "partition") + " cannot be read or written.",
		Means: "No online replica is known to have all records.", Next: "klamm partition list --offline",
		Ends: "A leader is elected when the other brokers with replicas return. If they are lost, accept the loss with " +
			"klamm partition elect --unclean."}
	if len(s.Recoveries) > 0 {
		f.Means, f.Ends = s.Recoveries[0].String(),
			"A leader is elected when these brokers return. For an unclean election, run klamm partition elect --unclean."
	}
	if s.Bucket().HasPoint() {
		f.Means = "No online replica is known to have all records. klamm partition list --offline shows why."
		f.Ends = "A leader is elected when a complete replica returns. If all are lost, restore the records from the " +
			"backup. An unclean election alone would continue without them."
		f.Next = "klamm backup fill --dry-run"
	}
	return f
}
