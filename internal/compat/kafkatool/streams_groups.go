package kafkatool

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/tools/groups"
)

// streamsGroupsTool prints the texts of Kafka 4.4.
var streamsGroupsTool = tool{name: "kafka-streams-groups.sh", does: "list and describe streams groups (Kafka 4)",
	check: checkStreamsGroupOptions, report: reportStreamsGroupsError, run: runStreamsGroups, options: append([]option{
		{name: "all-groups", help: "All streams groups."},
		bootstrapOption, configOption,
		{name: "describe", help: "Describe groups."},
		{name: "group", many: true, arg: "group id", help: "The group."},
		{name: "list", help: "List all streams groups."},
		{name: "members", help: "With --describe: the members and their tasks."},
		{name: "offsets", help: "With --describe: the lag of the active tasks (default)."},
		{name: "state", arg: "state", optional: true, help: "With --describe: the state. With --list: with states, or only those."},
		{name: "timeout", arg: "ms", bits: 64, property: "default.api.timeout.ms", help: "How long to wait for a broker or a coordinator (60000)."},
		{name: "verbose", help: "With --describe: also the epochs, the offsets and the target assignment."},
	}, refusedStreamsOptions()...)}

func refusedStreamsOptions() []option {
	const (
		kafkas = "Use the script of Kafka's distribution, or "
		reset  = kafkas + "klamm group reset-offsets."
		topics = kafkas + "klamm topic delete."
	)
	all := []option{
		{name: "delete", instead: kafkas + "klamm group delete."},
		{name: "delete-offsets", instead: kafkas + "klamm group delete-offsets."},
		{name: "delete-all-internal-topics", instead: topics},
		{name: "delete-internal-topic", arg: "topic", many: true, instead: topics},
		{name: "input-topic", arg: "topic", many: true, instead: reset},
		{name: "topology", instead: "klamm stores no descriptions of topologies. Use Topology.describe() in the application."},
	}
	for _, name := range []string{"reset-offsets", "all-input-topics", "dry-run", "execute", "export", "to-current", "to-earliest", "to-latest"} {
		all = append(all, option{name: name, instead: reset})
	}
	for _, name := range []string{"by-duration", "from-file", "shift-by", "to-datetime", "to-offset"} {
		all = append(all, option{name: name, arg: "value", instead: reset})
	}
	return all
}

func checkStreamsGroupOptions(a *arguments) error {
	err := cmp.Or(
		a.exactlyOne("Command must include exactly one action: --list, --describe.", "list", "describe"),
		a.excludes("group", "all-groups", "list"),
		a.needs("members", "describe"), a.needs("offsets", "describe"),
	)
	switch {
	case err != nil, a.has("list"):
		return err
	case a.count("group", "all-groups") == 0:
		return usage("Option [describe] takes one of these options: [all-groups], [group]")
	case a.count("members", "offsets", "state") > 1:
		return usage("Option [describe] takes at most one of these options: [members], [offsets], [state]")
	case len(a.all("state")) > 0:
		return usage("Option [describe] does not take a value for [state]")
	}
	return nil
}

func reportStreamsGroupsError(c *call, err error) {
	text := errorText(err)
	if tooOld(err) {
		text = "The cluster does not offer streams groups. If it runs klamm, see 'klamm cluster version'."
	}
	c.errorf("Error: Executing streams group command failed due to %s\n", text)
}

var streamsStates = []string{"Assigning", "Reconciling", "NotReady", "Empty", "Dead", "Stable"}

func runStreamsGroups(c *call) error {
	hasState, err := c.choices("state", streamsStates, "Invalid state list '%s'. Valid states are: %s")
	if err != nil {
		return err
	}
	names := slices.Compact(slices.Sorted(slices.Values(c.all("group"))))
	var listed kadm.ListedGroups
	if len(names) == 0 {
		if listed, err = c.adm.ListGroupsByType(c, []string{string(groups.Streams)}); err != nil {
			return err
		}
		names = listed.Groups()
	}
	if c.has("list") && c.has("state") {
		rows := [][]any{{"GROUP", "STATE"}}
		for _, g := range listed.Sorted() {
			if hasState(g.State) {
				rows = append(rows, []any{g.Group, g.State})
			}
		}
		c.printColumns([]int{minWidth}, rows)
		return nil
	}
	for _, name := range names {
		if c.has("list") {
			c.printf("%s\n", name)
		} else if err := c.describeStreamsGroup(name); err != nil {
			return err
		}
	}
	return nil
}

// streamsGroup is a described streams group.
type streamsGroup struct {
	kmsg.StreamsGroupDescribeResponseGroup
	coordinator kadm.BrokerDetail
}

func (c *call) describedStreamsGroup(name string) (streamsGroup, error) {
	return askCoordinator(c, func() (g streamsGroup, _ error) {
		found := c.adm.FindGroupCoordinators(c, name)[name]
		if found.Err != nil {
			return g, found.Err
		}
		req := &kmsg.StreamsGroupDescribeRequest{Groups: []string{name}}
		resp, err := req.RequestWith(c, c.client().Broker(int(found.NodeID)))
		if err != nil {
			return g, err
		}
		if len(resp.Groups) == 0 {
			return g, errNoAnswer
		}
		g = streamsGroup{resp.Groups[0], kadm.BrokerDetail{NodeID: found.NodeID, Host: found.Host, Port: found.Port}}
		return g, brokerError(g.ErrorCode, g.ErrorMessage)
	}, func(streamsGroup) error { return nil })
}

func (c *call) describeStreamsGroup(name string) error {
	g, err := c.describedStreamsGroup(name)
	switch {
	case err != nil:
		return err
	case c.has("state"):
		c.printStreamsState(&g)
	case len(g.Members) == 0: // Kafka's tool prints nothing
	case c.has("members"):
		c.printStreamsMembers(&g)
	default:
		return c.printStreamsOffsets(name)
	}
	return nil
}

func (c *call) printStreamsState(g *streamsGroup) {
	if g.State == "Empty" {
		c.printf("\nError: Streams group '%s' has no active members.\n", g.Group)
	}
	coordinator := fmt.Sprintf("%s:%d (%d)", g.coordinator.Host, g.coordinator.Port, g.coordinator.NodeID)
	c.printVerboseColumns([]int{minWidth, 25, minWidth, 25, 15, 25}, 4, 6, [][]any{
		{"GROUP", "COORDINATOR (ID)", "ASSIGNOR", "STATE", "GROUP-EPOCH", "TARGET-ASSIGNMENT-EPOCH", "#MEMBERS"},
		{g.Group, coordinator, deref(g.AssignorName), g.State, g.Epoch, g.AssignmentEpoch, len(g.Members)}})
}

func (c *call) printStreamsMembers(g *streamsGroup) {
	widths, rows := []int{minWidth, minWidth, minWidth, minWidth}, [][]any{{"GROUP", "MEMBER", "PROCESS", "CLIENT-ID", "ASSIGNMENTS"}}
	if c.has("verbose") {
		widths = []int{minWidth, 25, 14, minWidth, 15, 15, minWidth, minWidth}
		rows = [][]any{{"GROUP", "TARGET-ASSIGNMENT-EPOCH", "TOPOLOGY-EPOCH", "MEMBER", "MEMBER-PROTOCOL", "MEMBER-EPOCH",
			"PROCESS", "CLIENT-ID", "ASSIGNMENTS"}}
	}
	var topologyEpoch int32
	if g.Topology != nil {
		topologyEpoch = g.Topology.Epoch
	}
	for _, m := range g.Members {
		tasks, protocol := tasksText("", m.Assignment), "streams"
		if m.IsClassic {
			protocol = "classic"
		}
		if c.has("verbose") {
			rows = append(rows, []any{g.Group, g.AssignmentEpoch, topologyEpoch, m.MemberID, protocol, m.MemberEpoch,
				m.ProcessID, m.ClientID, tasks + tasksText("TARGET-", m.TargetAssignment)})
		} else {
			rows = append(rows, []any{g.Group, m.MemberID, m.ProcessID, m.ClientID, tasks})
		}
	}
	c.printColumns(widths, rows)
}

// tasksText returns an assignment such as "ACTIVE: 0:[0,1]; 1:[0]; STANDBY: 1:[1]; ".
func tasksText(prefix string, a kmsg.StreamsAssignment) string {
	var b strings.Builder
	for i, tasks := range [][]kmsg.TaskIDs{a.ActiveTasks, a.StandbyTasks, a.WarmupTasks} {
		if len(tasks) > 0 {
			b.WriteString(prefix + []string{"ACTIVE", "STANDBY", "WARMUP"}[i] + ": ")
		}
		for _, t := range tasks {
			fmt.Fprintf(&b, "%s:[%s]; ", t.SubtopologyID, join(t.Partitions, ","))
		}
	}
	return b.String()
}

// printStreamsOffsets prints the inputs of the active tasks. Without a commit, the lag is the whole partition.
func (c *call) printStreamsOffsets(name string) error {
	described, err := groups.Describe(c, c.client(), name)
	if err := cmp.Or(err, described[name].Err); err != nil {
		return err
	}
	committed, err := c.committedOffsets(name)
	if err != nil {
		return err
	}
	set := kadm.TopicsSet{}
	for _, m := range described[name].Members {
		set.Merge(groups.SetOf(m.Assigned))
	}
	starts, ends := c.listOffsets(set, earliestOffset), c.listOffsets(set, latestOffset)
	rows := [][]any{{"GROUP", "TOPIC", "PARTITION", "CURRENT-OFFSET", "LEADER-EPOCH", "LOG-END-OFFSET", "OFFSET-LAG"}}
	for _, t := range set.Sorted() {
		for _, p := range t.Partitions {
			start, end := starts[t.Topic][p], ends[t.Topic][p]
			if err := cmp.Or(start.Err, end.Err); err != nil {
				return fmt.Errorf("partition %s-%d: %w", t.Topic, p, err)
			}
			var offset, leaderEpoch any = "-", "-"
			next := start.Offset
			if o, found := committed.Lookup(t.Topic, p); found {
				offset, next = o.At, o.At
				if o.LeaderEpoch >= 0 {
					leaderEpoch = o.LeaderEpoch
				}
			}
			rows = append(rows, []any{name, t.Topic, p, offset, leaderEpoch, end.Offset, end.Offset - next})
		}
	}
	if c.has("verbose") {
		for _, row := range rows {
			row[len(row)-1] = fmt.Sprintf("%-15v", row[len(row)-1])
		}
	}
	c.printVerboseColumns([]int{minWidth, minWidth, 10, 15, 15, 15}, 3, 6, rows)
	return nil
}
