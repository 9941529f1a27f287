package finding

import (
	"fmt"
	"maps"
	"slices"

	"klamm/internal/klammapi"
)

// rackFindings reports the partitions that depend on one rack. Only those that a balance cures are a warning.
func (s State) rackFindings() (out []Finding) {
	const effect = "They would be offline, or refuse producers with acks=all."
	if risky := s.AtRisk.Racks.Misplaced; len(risky) > 0 {
		out = append(out, Finding{Code: "rack-at-risk", Severity: Warning, Subject: "placement",
			What: dependOnOneRack(risky), Means: effect + " Too many of their replicas share a rack.",
			Ends: "Spread the replicas over the racks.", Next: "klamm cluster balance --wait"})
	}
	// A broker that is away may be in a further rack.
	if risky := s.AtRisk.Racks.Unavoidable; len(risky) > 0 && !slices.ContainsFunc(s.Brokers, klammapi.Broker.Away) {
		out = append(out, Finding{Code: "rack-at-risk", Severity: Info, Subject: "racks", What: dependOnOneRack(risky),
			Means: "They would refuse producers with acks=all, with any placement on these brokers.",
			Next:  "Add a broker in another rack, and run: klamm cluster balance --wait"})
	}
	return append(out, s.missingRackFindings()...)
}

func dependOnOneRack(byTopic map[string]int) string {
	partitions := 0
	for _, n := range byTopic {
		partitions += n
	}
	return fmt.Sprintf("%s of %s would not stay fully available if one rack failed.", klammapi.Plural(partitions, "partition"),
		klammapi.Some(slices.Sorted(maps.Keys(byTopic))))
}

// missingRackFindings is no warning, because each cluster has it while a rolling restart sets the racks.
func (s State) missingRackFindings() []Finding {
	var without []string
	for _, b := range s.Brokers {
		if b.Rack == "" && !b.Away() {
			without = append(without, fmt.Sprint(b.ID))
		}
	}
	if len(without) == 0 || !slices.ContainsFunc(s.Brokers, func(b klammapi.Broker) bool { return b.Rack != "" }) {
		return nil
	}
	return []Finding{{Code: "rack-missing", Severity: Info, Subject: "cluster",
		What:  "Some brokers have a rack, but these have none: " + klammapi.Some(without) + ".",
		Means: "They count as one rack when replicas are placed.",
		Next:  "Set their broker.rack, restart them, and run: klamm cluster balance --wait"}}
}
