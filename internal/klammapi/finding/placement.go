package finding

import (
	"fmt"
	"maps"
	"slices"

	"klamm/internal/klammapi"
)

// placementFindings reports replicas that should leave their brokers, and do not.
func (s State) placementFindings() (out []Finding) {
	for _, id := range slices.Sorted(maps.Keys(s.OnRetired)) {
		out = append(out, s.aboutAbsent(id, Finding{Code: "decommission-incomplete", Severity: Warning, Subject: fmt.Sprint("broker ", id),
			What: fmt.Sprintf("Broker %d is being decommissioned, but still has %s.", id, klammapi.Plural(s.OnRetired[id],
				"replica")),
			Means: "No reassignment moves them away. Records can be lost if its disks are discarded.",
			Ends:  "Finish the decommission, or cancel it.",
			Next:  fmt.Sprintf("klamm broker decommission %d --wait", id)}))
	}
	for _, id := range slices.Sorted(maps.Keys(s.Awaited)) {
		out = append(out, s.aboutAbsent(id, Finding{Code: "reassignment-stuck", Severity: Warning, Subject: fmt.Sprint("broker ", id),
			What:  fmt.Sprintf("The reassignment of %s waits for broker %d.", klammapi.Plural(s.Awaited[id], "partition"), id),
			Means: "The old replicas stay until all target replicas are in the ISR.",
			Ends:  "Start the broker, or cancel the reassignment.", Next: "klamm reassign status"}))
	}
	return out
}

// AddReassignment counts the brokers in the target of a reassignment that are away. Brokers must be set.
func (s *State) AddReassignment(target []int32) {
	if s.Awaited == nil {
		s.Awaited = map[int32]int{}
	}
	for _, id := range target {
		if !slices.ContainsFunc(s.Brokers, func(b klammapi.Broker) bool { return b.ID == id && !b.Away() }) {
			s.Awaited[id]++
		}
	}
}

// AddRetired counts the replicas of a retired broker, besides those that Partitions leaves out. It does nothing after
// AddReassignment, because they may be on their way.
func (s *State) AddRetired(id int32, hidden int) {
	n := hidden
	if counts := s.Partitions.Brokers[id]; counts != nil {
		n += counts.Copies
	}
	if n == 0 || s.Awaited != nil {
		return
	}
	if s.OnRetired == nil {
		s.OnRetired = map[int32]int{}
	}
	s.OnRetired[id] = n
}
