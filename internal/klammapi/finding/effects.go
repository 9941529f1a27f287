package finding

import (
	"slices"

	"klamm/internal/klammapi"
)

// SplitEffects separates the findings that follow from the only broker that is down, so that a page can show one
// problem. If several are down, none of them is the cause alone, and there are no effects.
func (s State) SplitEffects(all []Finding) (problems, effects []Finding) {
	has := func(code string) bool {
		return slices.ContainsFunc(all, func(f Finding) bool { return f.Code == code })
	}
	down := slices.DeleteFunc(slices.Clone(s.Brokers), func(b klammapi.Broker) bool { return !b.Away() })
	if len(down) != 1 || !has("broker-down") {
		return all, nil
	}
	only := []int32{down[0].ID}
	othersFail := has("replicas-behind") || slices.ContainsFunc(s.Brokers, func(b klammapi.Broker) bool {
		return b.Silent || b.Dirs != "" || b.DiskState() != ""
	})
	follows := func(f Finding) bool {
		switch f.Code {
		case "store-at-risk", "store-member-down":
			return slices.Equal(s.Voters().Missing, only)
		case "one-copy-left", "no-leader":
			return !othersFail
		case "deletion-waits":
			return slices.ContainsFunc(s.Deletions, func(d klammapi.Deletion) bool {
				return f.Subject == "topic "+d.Topic && slices.Equal(d.Absent(), only)
			})
		}
		return false
	}
	for _, f := range all {
		if follows(f) {
			effects = append(effects, f)
		} else {
			problems = append(problems, f)
		}
	}
	return problems, effects
}
