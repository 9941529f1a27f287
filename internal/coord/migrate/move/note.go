package move

import (
	"slices"
	"strings"
)

// Note is what a broker keeps about moves in its log dirs, so that it finds the store without a change of its
// configuration, also when the former store is off. A broker that has seen no move has none.
type Note struct {
	Version int `json:"version"`
	Serial  int `json:"serial"` // grows with each write; the highest one in the log dirs counts
	// Here is the store that counted when the broker last looked.
	Here       Place `json:"here"`
	Generation int   `json:"generation"` // of its record
	// Fingerprint identifies the etcd if Here has the members that the broker has last seen there.
	Fingerprint string `json:"fingerprint,omitempty"`
	// Outdated has the addresses in the configuration for which Here is used instead.
	Outdated []string `json:"outdated,omitempty"`
	// Joined is a move whose end the broker has not seen. Its target may count by now.
	Joined *Move `json:"joined,omitempty"`
}

// Under returns the note that applies to a broker whose configuration names a place. A person who has written another
// address there since then knows better: the cluster may have been restored from a backup, or copied while it was
// stopped.
func (n Note) Under(configured Place) Note {
	if n.Here == nil || configured.Address() != n.Here.Address() && !slices.Contains(n.Outdated, configured.Address()) {
		n.Here, n.Joined, n.Fingerprint = configured, nil, ""
	}
	return n
}

// At returns the note of a broker that has found the state in a store.
func (n Note) At(here, configured Place) Note {
	outdated := append(slices.Clone(n.Outdated), configured.Address())
	if n.Here != nil && n.Here.Address() != here.Address() {
		n.Fingerprint = ""
		outdated = append(outdated, n.Here.Address())
	}
	slices.Sort(outdated)
	n.Here, n.Joined = here, nil
	n.Outdated = slices.DeleteFunc(slices.Compact(outdated), func(a string) bool {
		// Members can return to earlier addresses, so each edit of etcd.cluster counts.
		isEdited := here.InBrokers() && strings.HasPrefix(a, MembersKey+"=") && a != configured.Address()
		return a == here.Address() || isEdited
	})
	return n
}
