package console

import (
	"cmp"
	"fmt"
	"html/template"
	"net/url"
	"slices"
	"strings"
	"time"

	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

type groupsPage struct {
	Groups  []groupRow
	Filter  string
	Sort    string // "name", or "" for the furthest behind first
	More    int
	Lead    string
	Missing string // why some groups are not listed, or ""
	Open    string // the name of the group that the page shows in place of the list, or ""
	Group   *groupDetail
}

type groupRow struct {
	klammapi.Group
	Trend klammapi.GroupTrend
}

type groupDetail struct {
	*ops.GroupReport
	Now          time.Time
	Since        time.Time      // of the first value of the charts
	Most         klammapi.Count // the largest number of records behind in one partition
	Spread       string         // how the unread records are spread over the partitions
	Moves        []offsetMove   // the latest first
	IsRestricted bool           // ACLs may hide topics from the user
	MovesUnknown string         // why the audit log could not be read, or ""
}

// RecordAddress returns the page that begins with the record that waits.
func (groupDetail) RecordAddress(v klammapi.Verdict) string {
	return fmt.Sprintf("%s?partition=%d&offset=%d", topicAddress(v.Topic), v.Partition, v.Offset)
}

// SkipAddress returns the preview of the reset that skips the record at which the group stands.
func (g groupDetail) SkipAddress(v klammapi.Verdict) string {
	after := klammapi.Offsets{}
	after.Add(v.Topic, v.Partition, v.Offset+1)
	return groupAddress(g.Name) + "/seek?to=" + url.QueryEscape(after.String())
}

// offsetMove is a past change of a group's offsets.
type offsetMove struct {
	klammapi.Change
	Before string // the former offsets, for the preview of a move
}

const (
	movesShown = 5
	movesKept  = 7 * 24 * time.Hour
)

// offsetMoves returns the recent moves of a group's offsets that can be undone.
func offsetMoves(all []klammapi.Change, group string, now time.Time) (out []offsetMove) {
	for _, c := range all {
		if before := klammapi.OffsetsOf(c.Undo, group); before != "" && now.Sub(c.At) < movesKept && len(out) < movesShown {
			out = append(out, offsetMove{c, before})
		}
	}
	return out
}

func groups(r *request) builder {
	asked := groupsPage{Filter: r.query("filter"), Sort: r.query("sort")}
	list := begin(r, "groups", func() (groupsPage, error) { return asked.withList(r) })
	return func() (any, error) { return list.or(asked), list.failure() }
}

func group(r *request) builder {
	name := r.path("group")
	report := begin(r, "group", func() (*ops.GroupReport, error) { return r.client.DescribeGroup(r, name) })
	changes := r.beginChanges(r.part, klammapi.ChangeQuery{Last: 5 * rowsShown, Text: "group"}) // the page is useful without them
	return func() (any, error) {
		p, now := groupsPage{Open: name}, r.o.Now()
		if open, err := report.get(); err == nil {
			p.Group = &groupDetail{GroupReport: open, Now: now,
				Since: now.Add(-time.Duration(len(open.Trend.Read)) * klammapi.TrendEvery),
				Most:  open.Furthest().Behind, Spread: spread(open), Moves: offsetMoves(changes.value(), name, now),
				MovesUnknown: reason(changes.failure()), IsRestricted: r.session.user != ""}
		}
		return p, report.failure()
	}
}

// withList returns the page with the groups that match its filter.
func (p groupsPage) withList(r *request) (groupsPage, error) {
	all, err := r.client.Groups(r, "")
	if err != nil {
		return p, err
	}
	for _, g := range all {
		if strings.Contains(strings.ToLower(g.Name+" "+strings.Join(g.Topics, " ")), strings.ToLower(p.Filter)) {
			p.Groups = append(p.Groups, groupRow{Group: g})
		}
	}
	if p.Sort == "name" {
		slices.SortFunc(p.Groups, func(a, b groupRow) int { return strings.Compare(a.Name, b.Name) })
	} else {
		slices.SortStableFunc(p.Groups, func(a, b groupRow) int { return cmp.Compare(b.Age, a.Age) })
	}
	p.Lead, p.Missing = groupsSentence(all), r.withoutCoordinator("groups", "__consumer_offsets")
	if len(all) == 0 && (p.Missing != "" || r.session.user != "") {
		p.Lead = "You see no group."
	}
	if len(p.Groups) > rowsShown {
		p.More, p.Groups = len(p.Groups)-rowsShown, p.Groups[:rowsShown]
	}
	r.addTrends(p.Groups)
	return p, nil
}

func (r *request) addTrends(rows []groupRow) {
	shown := make([]klammapi.Group, len(rows))
	for i, row := range rows {
		shown[i] = row.Group
	}
	trends := r.client.Trends(r.part, shown, false)
	for i, row := range rows {
		rows[i].Trend = trends[row.Name]
	}
}

// groupsSentence counts the groups, and those with a problem.
func groupsSentence(all []klammapi.Group) string {
	unready, stuck, falling, idle := 0, 0, 0, 0
	for _, g := range all {
		switch {
		case g.NotReady.Stays():
			unready++
		case len(g.Stuck) > 0:
			stuck++
		case g.Falling != nil:
			falling++
		case g.Behind > 0 && !g.IsRunning():
			idle++
		}
	}
	text := klammapi.Plural(len(all), "group") + "."
	if unready > 0 {
		text += " " + counted(unready, "is", "are") + " not ready."
	}
	if stuck > 0 {
		text += " " + counted(stuck, "is", "are") + " stuck."
	}
	if falling > 0 {
		text += " " + counted(falling, "has", "have") + " a growing lag."
	}
	if idle > 0 {
		text += " " + counted(idle, "has", "have") + " lag, but no members."
	}
	return text
}

// spread returns how the unread records of a group are spread over its partitions; "" if there are few.
func spread(g *ops.GroupReport) string {
	most := g.Furthest()
	switch n := klammapi.Count(len(g.Offsets)); {
	case n < 3 || g.Behind < 10*n:
		return ""
	case most.Behind*2 > g.Behind:
		return fmt.Sprintf("partition %d of %s has most of the lag", most.Partition, most.Topic)
	case most.Behind*n < 2*g.Behind:
		return "spread evenly: no hot partition"
	}
	return "some partitions have more than others"
}

// late returns how far a group is behind, in time if that is known, otherwise in records.
func late(age klammapi.Age, behind klammapi.Count) template.HTML {
	records := klammapi.Plural(int(behind), "record")
	switch {
	case behind < 0:
		return "not known"
	case behind == 0:
		return "no lag"
	case age > 0:
		return template.HTML(`<span title="` + records + `">` + age.String() + `</span>`)
	}
	return template.HTML(records)
}

// consumerLag is late for a group whose offsets can be beyond the end of their partitions.
func consumerLag(age klammapi.Age, behind, beyond klammapi.Count) template.HTML {
	if behind == 0 && beyond > 0 {
		return "beyond the end"
	}
	return late(age, behind)
}
