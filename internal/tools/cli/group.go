package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"klamm/internal/klammapi"
	"klamm/internal/tools/change"
	"klamm/internal/tools/ops"
)

func groupCommands() []Command {
	return []Command{
		{Path: "group list", Args: "[PATTERN]", Max: 1, Short: "List groups of all types, with the longest lag first", Example: "klamm group list 'billing*'",
			Complete: groupNames, Run: func(in *input) (*result, error) {
				pattern := ""
				if len(in.args) > 0 {
					pattern = in.args[0]
				}
				groups, err := in.client.Groups(in, pattern)
				r := &result{data: groups}
				if len(groups) == 0 {
					r.head = []string{"There are no such groups. A group appears when its first member joins or commits."}
				}
				return done(r, err)
			}},
		{Path: "group describe", Args: "GROUP", Min: 1, Max: 1, Short: "Show the offsets and the lag of a group in each partition, and its members", Example: "klamm group describe billing",
			Complete: groupNames, Run: showGroup},
		resetCommand(),
		{Path: "group delete-offsets", Args: "GROUP TOPIC...", Min: 2, Max: -1, Short: "Delete a group's offsets of some topics",
			Long: "If the group reads them again, its auto.offset.reset decides where it begins. No member may be reading them.", Example: "klamm group delete-offsets billing orders", Changes: true, Complete: groupThenTopics,
			Run: func(in *input) (*result, error) { return deleteGroup(in, in.args[1:]) }},
		{Path: "group delete", Args: "GROUP", Min: 1, Max: 1, Short: "Delete a group with its offsets", Example: "klamm group delete billing", Changes: true, Complete: groupNames,
			Run: func(in *input) (*result, error) { return deleteGroup(in, nil) }},
	}
}

func showGroup(in *input) (*result, error) {
	g, err := in.client.DescribeGroup(in, in.args[0])
	if err != nil {
		return nil, err
	}
	if g.Connect {
		return said(g, "%s, %s, %s, workers of Kafka Connect. Their connectors and their lag: klamm connect list", g.Name,
			g.State, klammapi.Plural(g.Members, "member")), nil
	}
	lag := behindText(g.Behind, g.Beyond, g.Age)
	head := fmt.Sprintf("%s, %s, %s, %s", g.Name, g.State, klammapi.Plural(g.Members, "member"), lag)
	if kind := g.Kind(); kind != "" {
		head += " (" + kind + ")"
	}
	r := &result{data: g, head: []string{head}, rows: g.Offsets}
	r.head = append(r.head, in.groupReasons(g)...)
	if g.HasTasks() {
		r.head = append(r.head, taskLines(g.Consumers)...)
	}
	if g.SettingsError != "" {
		r.head = append(r.head, "  settings  unknown: "+g.SettingsError)
	}
	for _, s := range g.Settings {
		if s.Own() || in.output == "wide" || slices.Contains(deliverySettings, s.Key) {
			r.head = append(r.head, "  setting   "+s.Key+"="+s.Value)
		}
	}
	if g.Deliveries != nil {
		rows := make([]shareRow, len(g.Offsets))
		for i, o := range g.Offsets {
			rows[i] = shareRow{o, o.Deliveries.InFlight, o.Deliveries.Redelivered, o.Deliveries.Archived}
		}
		r.rows = rows
	}
	return r, nil
}

// taskLines returns a line for each member of a streams group.
func taskLines(members []ops.Member) (lines []string) {
	for _, m := range members {
		var roles []string
		if m.Active != "" {
			roles = append(roles, "active "+m.Active)
		}
		if m.Standby != "" {
			roles = append(roles, "standby "+m.Standby)
		}
		tasks := cmp.Or(strings.Join(roles, "; "), "no tasks")
		lines = append(lines, fmt.Sprintf("  member    %s (%s): %s", m.Name, m.Host, tasks))
	}
	return lines
}

// groupReasons returns the lines that say why a group is behind. A pipe gets at most one, as programs expect, and the
// others go to the standard error.
func (in *input) groupReasons(g *ops.GroupReport) (lines []string) {
	if why := g.Why(); why != "" {
		lines = append(lines, "  why       "+why)
	}
	explained := ""
	for _, h := range g.Holdups {
		why := "  why       " + h.String() + "."
		if h.Means() != explained {
			why, explained = why+" "+h.Means(), h.Means()
		}
		lines = append(lines, why, "            Show it: "+h.ShowCommand())
		switch {
		case h.NotLive != "":
			lines = append(lines, "            The group cannot be reset while it runs, because "+h.NotLive+".",
				"            Stop its consumers, and skip it: "+h.Skip)
		case h.Skip != "":
			lines = append(lines, "            Skip it: "+h.Skip)
		}
	}
	if g.MoreHoldups > 0 {
		lines = append(lines, fmt.Sprintf("            And %s, which -o json shows.",
			klammapi.Plural(g.MoreHoldups, "more partition")))
	}
	if in.Terminal || len(lines) == 0 {
		return lines
	}
	if in.output != "json" && in.output != "yaml" && in.output != "name" {
		for _, line := range lines[1:] {
			in.note("%s", strings.TrimSpace(line))
		}
	}
	return lines[:1]
}

// deliverySettings explain the columns of a shareRow, so they are shown even if they have their defaults.
var deliverySettings = []string{"share.delivery.count.limit", "share.record.lock.duration.ms"}

// shareRow is a partition of a share group. Its own columns come last, because scripts count the others.
type shareRow struct {
	ops.GroupOffset
	InFlight    klammapi.Count `col:"IN-FLIGHT"`
	Redelivered klammapi.Count `col:"REDELIVERED"`
	Archived    klammapi.Count `col:"ARCHIVED"`
}

func groupThenTopics(in *input) []string {
	if len(in.args) == 0 {
		return groupNames(in)
	}
	return topicNames(in)
}

func deleteGroup(in *input, topics []string) (*result, error) {
	name := in.args[0]
	p, err := change.DeleteGroup(in, in.client, name, topics)
	if err != nil {
		return nil, err
	}
	for _, topic := range topics {
		if _, err := in.client.TopicID(in, topic); err != nil {
			return nil, err
		}
	}
	if in.dryRun {
		return said(name, "Would delete %s. Nothing has changed.", p.Data), nil
	}
	made, err := in.agreeAndCarryOut(p)
	if err != nil {
		return nil, err
	}
	return in.withUndo(said(name, "%s", made.Text), made.Entry), nil
}
