package kafkatool

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// shareGroup is a described share group.
type shareGroup struct {
	kmsg.ShareGroupDescribeResponseGroup
	coordinator kgo.BrokerMetadata
}

func (c *call) describedShareGroup(name string) (shareGroup, error) {
	return askCoordinator(c, func() (shareGroup, error) {
		for _, shard := range c.client().RequestSharded(c, &kmsg.ShareGroupDescribeRequest{GroupIDs: []string{name}}) {
			if shard.Err != nil {
				return shareGroup{}, shard.Err
			}
			if groups := shard.Resp.(*kmsg.ShareGroupDescribeResponse).Groups; len(groups) > 0 {
				return shareGroup{groups[0], shard.Meta}, brokerError(groups[0].ErrorCode, groups[0].ErrorMessage)
			}
		}
		return shareGroup{}, errNoAnswer
	}, func(shareGroup) error { return nil })
}

// shareOffsets returns the sorted partitions that a group has state for.
func (c *call) shareOffsets(name string) (out []kadm.ShareOffset, _ error) {
	groups, err := askCoordinator(c, func() (kadm.DescribedShareGroupsOffsets, error) { return c.adm.DescribeShareGroupOffsets(c, name) },
		func(groups kadm.DescribedShareGroupsOffsets) error { return groups[name].Err })
	for _, partitions := range groups[name].Offsets {
		for _, o := range partitions {
			out = append(out, o)
		}
	}
	slices.SortFunc(out, func(a, b kadm.ShareOffset) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return out, cmp.Or(err, groups[name].Err)
}

func describeShareGroups(c *call) error {
	names, err := c.shareGroupNames()
	if err != nil {
		return err
	}
	for _, name := range names {
		g, err := c.describedShareGroup(name)
		if err != nil {
			return err
		}
		if len(g.Members) == 0 && c.count("members", "state") > 0 {
			c.errorf("\nShare group '%s' has no active members.\n", name)
		}
		switch {
		case c.has("members"):
			c.printShareMembers(&g)
		case c.has("state"):
			coordinator := fmt.Sprintf("%s:%d  (%d)", g.coordinator.Host, g.coordinator.Port, g.coordinator.NodeID)
			c.printShareTable([]int{minWidth, 25, minWidth, 12, 17}, 3, 5, [][]any{{"GROUP", "COORDINATOR (ID)", "STATE", "GROUP-EPOCH", "ASSIGNMENT-EPOCH", "#MEMBERS"},
				{name, coordinator, g.GroupState, g.GroupEpoch, g.AssignmentEpoch, len(g.Members)}})
		default:
			if err := c.printShareOffsets(name); err != nil {
				return err
			}
		}
	}
	return nil
}

// printShareTable prints rows after an empty line. The columns from verbose to before end need --verbose.
func (c *call) printShareTable(least []int, verbose, end int, rows [][]any) {
	c.printf("\n")
	c.printVerboseColumns(least, verbose, end, rows)
}

// printVerboseColumns is printShareTable without the empty line.
func (c *call) printVerboseColumns(least []int, verbose, end int, rows [][]any) {
	if !c.has("verbose") {
		least = slices.Delete(least, verbose, end)
		for i := range rows {
			rows[i] = slices.Delete(rows[i], verbose, end)
		}
	}
	c.printColumns(least, rows)
}

func (c *call) printShareOffsets(name string) error {
	offsets, err := c.shareOffsets(name)
	if err != nil {
		return err
	}
	if len(offsets) == 0 {
		c.printf("\nShare group '%s' has no offset information.\n", name)
		return nil
	}
	rows := [][]any{{"GROUP", "TOPIC", "PARTITION", "LEADER-EPOCH", "START-OFFSET", "LAG"}}
	for _, o := range offsets {
		known := func(n int64) any {
			if o.Err != nil || o.StartOffset < 0 || n < 0 {
				return "-"
			}
			return n
		}
		if o.Err != nil {
			c.errorf("Cannot read the offset of partition %s-%d: %s\n", o.Topic, o.Partition, errorText(o.Err))
		}
		rows = append(rows, []any{name, o.Topic, o.Partition, known(int64(o.LeaderEpoch)), known(o.StartOffset), known(o.Lag)})
	}
	c.printShareTable([]int{minWidth, minWidth, 10, 13, 13}, 3, 4, rows)
	return nil
}

func (c *call) printShareMembers(g *shareGroup) {
	if len(g.Members) == 0 {
		return
	}
	slices.SortFunc(g.Members, func(a, b kmsg.ShareGroupDescribeResponseGroupMember) int { return cmp.Compare(a.MemberID, b.MemberID) })
	rows := [][]any{{"GROUP", "CONSUMER-ID", "HOST", "CLIENT-ID", "#PARTITIONS", "MEMBER-EPOCH", "ASSIGNMENT"}}
	for _, m := range g.Members {
		var topics []string
		partitions := 0
		for _, t := range m.Assignment.TopicPartitions {
			var numbers []string
			for _, p := range slices.Sorted(slices.Values(t.Partitions)) {
				numbers = append(numbers, fmt.Sprint(p))
			}
			topics, partitions = append(topics, t.Topic+":"+strings.Join(numbers, ",")), partitions+len(numbers)
		}
		slices.Sort(topics)
		rows = append(rows, []any{g.GroupID, m.MemberID, m.ClientHost, m.ClientID, partitions, m.MemberEpoch, strings.Join(topics, ";")})
	}
	c.printShareTable([]int{minWidth, minWidth, minWidth, minWidth, 12, 13}, 5, 6, rows)
}
