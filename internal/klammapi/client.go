package klammapi

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// Identity is a client as a broker sees it.
type Identity struct {
	Principal string `json:"principal"`
	Host      string `json:"host"`
}

// Connections is the number of open connections of one kind of client.
type Connections struct {
	Principal string `json:"principal"`
	Host      string `json:"host"`
	Software  string `json:"software,omitempty"` // with its version, as the client reports it
	Count     int    `json:"count"`
}

// SortConnections puts the clients with the most connections first.
func SortConnections(all []Connections) {
	slices.SortFunc(all, func(a, b Connections) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(a.Principal, b.Principal), cmp.Compare(a.Host, b.Host), cmp.Compare(a.Software, b.Software))
	})
}

// RuleUses has the last principals for which an access rule has decided.
type RuleUses struct {
	Ago map[string]time.Duration `json:"ago"` // by principal
	// Known is how far back the information is complete. Brokers forget it when they restart.
	Known time.Duration `json:"known"`
}

// String returns the uses as a sentence.
func (u RuleUses) String() string {
	var users []string
	for _, principal := range slices.Sorted(maps.Keys(u.Ago)) {
		when := "just now"
		if ago := u.Ago[principal].Truncate(time.Minute); ago > 0 {
			when = Duration(ago) + " ago"
		}
		users = append(users, strings.TrimPrefix(principal, "User:")+" "+when)
	}
	switch {
	case len(users) > 0:
		return "It was last used by " + strings.Join(users, ", ") + "."
	case u.Known == 0:
		return "Not all brokers report whether it is in use."
	case u.Known < UsePeriod:
		return fmt.Sprintf("Nobody has used it since the last start of a broker, %s ago.", Duration(u.Known))
	}
	return "Nobody has used it for a week."
}

// UsePeriod is the longest time for which the uses of a rule are reported.
const UsePeriod = 7 * 24 * time.Hour
