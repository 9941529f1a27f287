package rules

import (
	"maps"
	"slices"
)

// Addresses has the configured address of each broker's member.
type Addresses map[string]string

// Instead returns the configured address of the member that etcd lists at an address, or "". isListed reports whether
// there is such a member.
func (a Addresses) Instead(l List, listed string) (addr string, isListed bool) {
	m, isListed := l.find(func(m Member) bool { return m.Addr() == listed })
	return a[m.Name], isListed
}

// Choose returns the address to use in place of one in etcd's list. failed is the one that has failed last. It avoids
// the address of another member, because etcd takes its refusal of a message for the sender's removal.
func (a Addresses) Choose(l List, listed, failed string) string {
	configured, _ := a.Instead(l, listed)
	if configured == "" || configured == listed {
		return listed
	}
	if elsewhere, isTaken := a.Instead(l, configured); isTaken && elsewhere == "" {
		return listed
	}
	if failed == listed || slices.Contains(slices.Collect(maps.Values(a)), listed) {
		return configured
	}
	return listed
}
