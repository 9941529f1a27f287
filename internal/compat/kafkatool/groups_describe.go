package kafkatool

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"klamm/internal/tools/groups"
)

// describeGroups goes on after a group that it cannot describe, and then fails.
func describeGroups(c *call) (failure error) {
	names, err := c.groupNames()
	if err != nil {
		return err
	}
	described, err := c.describedGroups(names)
	if err != nil {
		return err
	}
	for _, name := range names {
		if err := describeGroup(c, name, described[name]); err != nil {
			reportGroupsError(c, err)
			failure = exit(1)
		}
	}
	return failure
}

func describeGroup(c *call, name string, g groups.Group) error {
	switch {
	case g.Err != nil:
		return g.Err
	case g.State == groups.Dead:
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
		printOffsets(c, name, rows, c.has("verbose") && hasEpochs(g))
		return err
	}
	return nil
}

// hasEpochs reports whether to print a group as Kafka 4 does. No script of Kafka 3's time reads groups of the new
// protocol.
func hasEpochs(g groups.Group) bool { return likeKafka4() || g.Type == groups.Consumer }

// epochOf returns the cell for an epoch, which only groups of the new protocol have.
func epochOf(g groups.Group, epoch int32) string {
	if g.Type != groups.Consumer {
		return "-"
	}
	return fmt.Sprint(epoch)
}

// offsetRow is a partition that is assigned to a member of a group, or has a committed offset.
type offsetRow struct {
	topic              string
	partition          int32
	committed, end     int64 // -1 if there is none
	leaderEpoch        int32 // of the commit; -1 if there is none
	member, host, name string
	share              int // the number of the member's partitions
}

// offsetRows returns the partitions of the busiest members first, and those without a member last.
func (c *call) offsetRows(g groups.Group) (rows []offsetRow, _ error) {
	committed, err := c.committedOffsets(g.Name)
	if err != nil {
		return nil, err
	}
	set := kadm.TopicsSet{}
	for _, m := range g.Members {
		assigned := groups.SetOf(m.Assigned)
		share := 0
		assigned.Each(func(string, int32) { share++ })
		assigned.Each(func(topic string, p int32) {
			set.Add(topic, p)
			rows = append(rows, offsetRow{topic: topic, partition: p, member: m.ID, host: m.Host, name: m.ClientID, share: share})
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
		rows[i].committed, rows[i].leaderEpoch, rows[i].end = -1, -1, ends[r.topic][r.partition].Offset
		if o, found := committed.Lookup(r.topic, r.partition); found {
			rows[i].committed, rows[i].leaderEpoch = o.At, o.LeaderEpoch
		}
	}
	slices.SortFunc(rows, func(a, b offsetRow) int {
		return cmp.Or(b.share-a.share, cmp.Compare(a.member, b.member), cmp.Compare(a.topic, b.topic), cmp.Compare(a.partition, b.partition))
	})
	return rows, nil
}

// Kafka pads groups to 15 letters beside offsets and members, to 25 beside states.
const (
	minWidth  = 15
	wideGroup = 25
)

func printOffsets(c *call, name string, rows []offsetRow, withEpoch bool) {
	if len(rows) == 0 {
		return
	}
	group, topic, member, host := max(minWidth, len(name)), minWidth, minWidth, minWidth
	for _, r := range rows {
		topic, member, host = max(topic, len(r.topic)), max(member, len(r.member)), max(host, len(r.host))
	}
	row := func(groupName, topicName string, partition, epoch any, rest ...any) {
		c.printf("\n%-*s %-*s %-10v ", group, groupName, topic, topicName, partition)
		if withEpoch {
			c.printf("%-15v ", epoch)
		}
		c.printf(fmt.Sprintf("%%-15v %%-15v %%-15v %%-%dv %%-%dv %%v", member, host), rest...)
	}
	row("GROUP", "TOPIC", "PARTITION", "LEADER-EPOCH", "CURRENT-OFFSET", "LOG-END-OFFSET", "LAG", "CONSUMER-ID", "HOST", "CLIENT-ID")
	cell := func(n int64, known bool) any {
		if !known {
			return "-"
		}
		return n
	}
	for _, r := range rows {
		row(name, r.topic, r.partition, cell(int64(r.leaderEpoch), r.leaderEpoch >= 0), cell(r.committed, r.committed >= 0), cell(r.end, r.end >= 0),
			cell(r.end-r.committed, min(r.committed, r.end) >= 0), r.member, r.host, r.name)
	}
	c.printf("\n")
}

// assignmentText returns partitions as Kafka 4 or as Kafka 3.9 prints them, and their number.
func assignmentText(all []groups.Partitions, kafka4 bool) (text string, n int) {
	format, between := "%s(%s)", ", "
	if kafka4 {
		format, between = "%s:%s", ";"
	}
	var parts []string
	for _, t := range groups.SetOf(all).Sorted() {
		parts, n = append(parts, fmt.Sprintf(format, t.Topic, join(t.Partitions, ","))), n+len(t.Partitions)
	}
	return cmp.Or(strings.Join(parts, between), "-"), n
}

func printMembers(c *call, g groups.Group) {
	group, member, host, client, current, target := max(minWidth, len(g.Name)), minWidth, minWidth, minWidth, 20, 20
	var instances, hasClassic, hasNew bool
	for _, m := range g.Members {
		member, host, client = max(member, len(m.ID)), max(host, len(m.Host)), max(client, len(m.ClientID))
		assigned, _ := assignmentText(m.Assigned, true)
		wanted, _ := assignmentText(m.Target, true)
		current, target = max(current, len(assigned)), max(target, len(wanted))
		instances, hasClassic, hasNew = instances || m.InstanceID != nil, hasClassic || m.IsClassic, hasNew || !m.IsClassic
	}
	row := func(name, id, instance, from, clientID, partitions string) {
		c.printf("\n%-*s %-*s ", group, name, member, id)
		if instances {
			c.printf("%-17s ", instance)
		}
		c.printf("%-*s %-*s %-15s ", host, from, client, clientID, partitions)
	}
	details := func(epoch, assigned, targetEpoch, wanted string, upgraded any) {
		switch {
		case !c.has("verbose"):
		case !hasEpochs(g):
			c.printf("%s", assigned)
		case hasClassic && hasNew:
			c.printf("%-15s %-*s %-15s %-*s %v", epoch, current, assigned, targetEpoch, target, wanted, upgraded)
		default:
			c.printf("%-15s %-*s %-15s %s", epoch, current, assigned, targetEpoch, wanted)
		}
	}
	row("GROUP", "CONSUMER-ID", "GROUP-INSTANCE-ID", "HOST", "CLIENT-ID", "#PARTITIONS")
	heading := "ASSIGNMENT"
	if hasEpochs(g) {
		heading = "CURRENT-ASSIGNMENT"
	}
	details("CURRENT-EPOCH", heading, "TARGET-EPOCH", "TARGET-ASSIGNMENT", "UPGRADED")
	for _, m := range g.Members {
		assigned, n := assignmentText(m.Assigned, hasEpochs(g))
		wanted, _ := assignmentText(m.Target, true)
		row(g.Name, m.ID, deref(m.InstanceID), m.Host, m.ClientID, strconv.Itoa(n))
		details(epochOf(g, m.Epoch), assigned, epochOf(g, g.TargetEpoch), wanted, !m.IsClassic)
	}
	c.printf("\n")
}

func printState(c *call, g groups.Group) {
	coordinator := fmt.Sprintf("%s:%d  (%d)", g.Coordinator.Host, g.Coordinator.Port, g.Coordinator.NodeID)
	width := max(wideGroup, len(coordinator))
	group := max(wideGroup, len(g.Name))
	row := func(name, broker, assignor, state, epoch, targetEpoch, members string) {
		c.printf("\n%-*s %-*s %-20s %-15s ", group, name, width, broker, assignor, state)
		if c.has("verbose") && hasEpochs(g) {
			c.printf("%-15s %-25s ", epoch, targetEpoch)
		}
		c.printf("%s", members)
	}
	row("GROUP", "COORDINATOR (ID)", "ASSIGNMENT-STRATEGY", "STATE", "GROUP-EPOCH", "TARGET-ASSIGNMENT-EPOCH", "#MEMBERS")
	row(g.Name, coordinator, cmp.Or(g.Assignor, byRelease("", "-")), g.State, epochOf(g, g.Epoch), epochOf(g, g.TargetEpoch), strconv.Itoa(len(g.Members)))
	c.printf("\n")
}
