package kafkatool

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
)

// describeGroups goes on after a group that it cannot describe, and then fails.
func describeGroups(c *call) (failure error) {
	names, err := c.groupNames()
	if err != nil {
		return err
	}
	groups, err := c.describedGroups(names)
	if err != nil {
		return err
	}
	for _, name := range names {
		if err := describeGroup(c, name, groups[name]); err != nil {
			reportGroupsError(c, err)
			failure = exit(1)
		}
	}
	return failure
}

func describeGroup(c *call, name string, g kadm.DescribedGroup) error {
	switch {
	case g.Err != nil:
		return g.Err
	case g.State == "Dead":
		c.printf("\nError: Consumer group '%s' does not exist.\n", name)
		if c.has("members") && keepsMistakes(c.stdout) {
			printMembers(c, g)
		}
		return nil
	case g.State == "Empty":
		c.errorf("\nConsumer group '%s' has no active members.\n", name)
	case g.State != "Stable":
		c.errorf("\nWarning: Consumer group '%s' is rebalancing.\n", name)
	}
	switch {
	case c.has("members"):
		printMembers(c, g)
	case c.has("state"):
		printState(c, g)
	default:
		rows, err := c.offsetRows(g)
		printOffsets(c, name, rows)
		return err
	}
	return nil
}

// offsetRow is a partition that is assigned to a member of a group, or has a committed offset.
type offsetRow struct {
	topic              string
	partition          int32
	committed, end     int64 // -1 if there is none
	member, host, name string
	share              int // the number of the member's partitions
}

// offsetRows returns the partitions of the busiest members first, and those without a member last.
func (c *call) offsetRows(g kadm.DescribedGroup) (rows []offsetRow, _ error) {
	committed, err := c.committedOffsets(g.Group)
	if err != nil {
		return nil, err
	}
	set := kadm.TopicsSet{}
	for _, m := range g.Members {
		assigned := assignment(m)
		share := 0
		assigned.Each(func(string, int32) { share++ })
		assigned.Each(func(topic string, p int32) {
			set.Add(topic, p)
			rows = append(rows, offsetRow{topic: topic, partition: p, member: m.MemberID, host: m.ClientHost, name: m.ClientID, share: share})
		})
	}
	committed.Each(func(o kadm.Offset) {
		if !set.Lookup(o.Topic, o.Partition) {
			set.Add(o.Topic, o.Partition)
			rows = append(rows, offsetRow{topic: o.Topic, partition: o.Partition, member: "-", host: "-", name: "-"})
		}
	})
	ends := c.listOffsets(set, latestOffset)
	for i, r := range rows {
		rows[i].committed, rows[i].end = -1, ends[r.topic][r.partition].Offset
		if o, found := committed.Lookup(r.topic, r.partition); found {
			rows[i].committed = o.At
		}
	}
	slices.SortFunc(rows, func(a, b offsetRow) int {
		return cmp.Or(b.share-a.share, cmp.Compare(a.member, b.member), cmp.Compare(a.topic, b.topic), cmp.Compare(a.partition, b.partition))
	})
	return rows, nil
}

func assignment(m kadm.DescribedGroupMember) (set kadm.TopicsSet) {
	if a, ok := m.Assigned.AsConsumer(); ok {
		for _, t := range a.Topics {
			set.Add(t.Topic, t.Partitions...)
		}
	}
	return set
}

// Kafka pads groups to 15 letters beside offsets and members, to 25 beside states.
const (
	minWidth  = 15
	wideGroup = 25
)

func printOffsets(c *call, name string, rows []offsetRow) {
	if len(rows) == 0 {
		return
	}
	group, topic, member, host := max(minWidth, len(name)), minWidth, minWidth, minWidth
	for _, r := range rows {
		topic, member, host = max(topic, len(r.topic)), max(member, len(r.member)), max(host, len(r.host))
	}
	format := fmt.Sprintf("\n%%-%dv %%-%dv %%-10v %%-15v %%-15v %%-15v %%-%dv %%-%dv %%v", group, topic, member, host)
	c.printf(format, "GROUP", "TOPIC", "PARTITION", "CURRENT-OFFSET", "LOG-END-OFFSET", "LAG", "CONSUMER-ID", "HOST", "CLIENT-ID")
	cell := func(n int64, known bool) any {
		if !known {
			return "-"
		}
		return n
	}
	for _, r := range rows {
		c.printf(format, name, r.topic, r.partition, cell(r.committed, r.committed >= 0), cell(r.end, r.end >= 0),
			cell(r.end-r.committed, min(r.committed, r.end) >= 0), r.member, r.host, r.name)
	}
	c.printf("\n")
}

func printMembers(c *call, g kadm.DescribedGroup) {
	group, member, host, client := max(minWidth, len(g.Group)), minWidth, minWidth, minWidth
	instances := slices.ContainsFunc(g.Members, func(m kadm.DescribedGroupMember) bool { return m.InstanceID != nil })
	for _, m := range g.Members {
		member, host, client = max(member, len(m.MemberID)), max(host, len(m.ClientHost)), max(client, len(m.ClientID))
	}
	row := func(name, id, instance, from, clientID, partitions, assigned string) {
		c.printf("\n%-*s %-*s ", group, name, member, id)
		if instances {
			c.printf("%-17s ", instance)
		}
		c.printf("%-*s %-*s %-15s ", host, from, client, clientID, partitions)
		if c.has("verbose") {
			c.printf("%s", assigned)
		}
	}
	const epochs = "%-15s %-20s %-15s %s" // only groups of the new protocol have epochs and targets
	row("GROUP", "CONSUMER-ID", "GROUP-INSTANCE-ID", "HOST", "CLIENT-ID", "#PARTITIONS",
		byRelease("ASSIGNMENT", fmt.Sprintf(epochs, "CURRENT-EPOCH", "CURRENT-ASSIGNMENT", "TARGET-EPOCH", "TARGET-ASSIGNMENT")))
	for _, m := range g.Members {
		var n int
		var parts []string
		for _, t := range assignment(m).Sorted() {
			n += len(t.Partitions)
			parts = append(parts, fmt.Sprintf(byRelease("%s(%s)", "%s:%s"), t.Topic, join(t.Partitions, ",")))
		}
		assigned := cmp.Or(strings.Join(parts, byRelease(", ", ";")), "-")
		row(g.Group, m.MemberID, deref(m.InstanceID), m.ClientHost, m.ClientID, strconv.Itoa(n), byRelease(assigned, fmt.Sprintf(epochs, "-", assigned, "-", "-")))
	}
	c.printf("\n")
}

func printState(c *call, g kadm.DescribedGroup) {
	coordinator := fmt.Sprintf("%s:%d  (%d)", g.Coordinator.Host, g.Coordinator.Port, g.Coordinator.NodeID)
	width := max(wideGroup, len(coordinator))
	group := max(wideGroup, len(g.Group))
	row := func(a, b, x, d, e string) { c.printf("\n%-*s %-*s %-20s %-15s %s", group, a, width, b, x, d, e) }
	row("GROUP", "COORDINATOR (ID)", "ASSIGNMENT-STRATEGY", "STATE", "#MEMBERS")
	row(g.Group, coordinator, cmp.Or(g.Protocol, byRelease("", "-")), g.State, strconv.Itoa(len(g.Members)))
	c.printf("\n")
}
