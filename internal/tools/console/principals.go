package console

import (
	"maps"
	"slices"
	"strings"
	"time"

	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

// principalRow is a user who has a password, a rule, a quota or a connection.
type principalRow struct {
	Name        string
	Mechanisms  []string // of its passwords
	Rules       int
	Limits      string
	Connections int
	Refused     int // changes in the last day
}

// principalRows joins the lists about users, by name.
func principalRows(p *accessPage, quotas []ops.Quota, connections []klammapi.Connections, changes []klammapi.Change, now time.Time) (out []*principalRow) {
	rows := map[string]*principalRow{}
	row := func(principal string) *principalRow {
		if rows[principal] == nil {
			rows[principal] = &principalRow{Name: ops.UserName(principal)}
		}
		return rows[principal]
	}
	for _, u := range p.Users {
		row("User:" + u.Name).Mechanisms = u.Mechanisms
	}
	for _, rule := range p.Rules {
		row(rule.Principal).Rules++
	}
	for _, q := range quotas {
		if user, ok := strings.CutPrefix(q.Who, "user="); ok && !strings.Contains(user, " client-id=") {
			row("User:" + user).Limits = q.Shown.String()
		}
	}
	for _, c := range connections {
		row(c.Principal).Connections += c.Count
	}
	for _, c := range changes {
		if c.Refused != "" && now.Sub(c.At) < 24*time.Hour {
			row(c.By).Refused += 1 + c.More
		}
	}
	for _, name := range slices.Sorted(maps.Keys(rows)) {
		out = append(out, rows[name])
	}
	return out
}
