package kafkatool

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"klamm/internal/base/textfile"
	"klamm/internal/tools/groups"
)

var groupsTool = tool{name: "kafka-consumer-groups.sh", does: "list, describe and delete consumer groups, reset their offsets", check: checkGroupOptions, report: reportGroupsError, run: runGroups, options: []option{
	{name: "all-groups", help: "All groups."},
	{name: "all-topics", help: "With --reset-offsets: all topics that the group has offsets for."},
	bootstrapOption,
	{name: "by-duration", arg: "PnDTnHnMnS", help: "Reset offsets to that long ago."},
	configOption,
	{name: "delete", help: "Delete groups."},
	{name: "delete-offsets", help: "Delete offsets of a group."},
	{name: "describe", help: "Describe groups."},
	{name: "dry-run", help: "Only show results, without changing offsets."},
	{name: "execute", help: "Execute the reset."},
	{name: "export", help: "Print the offsets as CSV."},
	{name: "from-file", arg: "file", help: "Reset offsets to the values of a CSV file."},
	{name: "group", many: true, arg: "group", help: "The group."},
	{name: "list", help: "List all groups."},
	{name: "members", help: "With --describe: the members."},
	{name: "offsets", help: "With --describe: the offsets (default)."},
	{name: "reset-offsets", help: "Reset offsets of a group without members."},
	{name: "shift-by", arg: "n", bits: 64, help: "Reset offsets by n, which may be negative."},
	{name: "state", arg: "state", optional: true, help: "With --describe: the state. With --list: with states, or only those."},
	{name: "timeout", arg: "ms", bits: 64, property: "default.api.timeout.ms", help: "How long to wait for a broker or a coordinator (60000)."},
	{name: "to-current", help: "Reset offsets to the present ones."},
	{name: "to-datetime", arg: "YYYY-MM-DDTHH:mm:SS.sss", help: "Reset offsets to that time, in UTC unless it ends in a zone such as +01:00."},
	{name: "to-earliest", help: "Reset offsets to the earliest."},
	{name: "to-latest", help: "Reset offsets to the latest."},
	{name: "to-offset", arg: "offset", bits: 64, help: "Reset offsets to this one."},
	{name: "topic", many: true, arg: "topic[:partitions]", help: "The topic."},
	{name: "type", arg: "types", optional: true, help: "With --list: with types, or only those."},
	{name: "validate-regex", help: noEffect},
	{name: "verbose", help: "With --describe: the assignments of members, and epochs."},
	zooKeeperOption,
}}

var (
	groupActions   = []string{"list", "describe", "delete", "reset-offsets", "delete-offsets"}
	resetScenarios = []string{"to-offset", "shift-by", "to-datetime", "by-duration", "to-earliest", "to-latest", "from-file", "to-current"}
)

func checkGroupOptions(a *arguments) error {
	err := cmp.Or(
		a.exactlyOne("Command must include exactly one action: --list, --describe, --delete, --reset-offsets, --delete-offsets", groupActions...),
		a.excludes("group", "all-groups", "list"),
		a.excludes("topic", "list", "describe"),
		a.excludes("delete", "topic"),
		a.excludes("dry-run", "execute", "delete", "delete-offsets"), // Kafka's tool deletes despite --dry-run
		a.needs("delete-offsets", "group", "topic"),
		a.needs("members", "describe"),
		a.needs("offsets", "describe"),
		a.needs("type", "list"),
		a.excludes("state", "delete", "delete-offsets", "reset-offsets"),
	)
	switch {
	case err != nil, a.has("list"):
		return err
	case a.count("group", "all-groups") == 0:
		return usage("Option [%s] takes one of these options: [group], [all-groups]", a.oneOf(groupActions...))
	case a.count("members", "offsets", "state") > 1:
		return usage("Option [describe] takes at most one of these options: [members], [offsets], [state]")
	case len(a.all("state")) > 0:
		return usage("Option [describe] does not take a value for [state]")
	case a.has("delete-offsets"):
		return a.once("group")
	case !a.has("reset-offsets"):
		return nil
	case a.count("all-topics", "topic", "from-file") == 0:
		return usage("One of the reset scopes should be defined: --all-topics, --topic.")
	}
	return a.exactlyOne(`Option "[reset-offsets]" takes exactly one of these options: [`+strings.Join(resetScenarios, "], [")+"]", resetScenarios...)
}

func runGroups(c *call) error {
	return map[string]func(*call) error{"list": listGroups, "describe": describeGroups, "delete": deleteGroups,
		"reset-offsets": resetOffsets, "delete-offsets": deleteOffsets}[c.oneOf(groupActions...)](c)
}

func reportGroupsError(c *call, err error) {
	c.errorf("Error: Executing consumer group command failed due to %s\n", errorText(err))
}

// isConsumerGroup reports whether a protocol type is that of consumers, and not that of Kafka Connect or a schema
// registry. A group that only stores offsets has none.
func isConsumerGroup(protocolType string) bool {
	return protocolType == "consumer" || protocolType == ""
}

func (c *call) consumerGroups() (kadm.ListedGroups, error) {
	listed, err := c.adm.ListGroups(c)
	maps.DeleteFunc(listed, func(_ string, g kadm.ListedGroup) bool { return !isConsumerGroup(g.ProtocolType) })
	return listed, err
}

// groupNames returns --group, or all consumer groups, in order.
func (c *call) groupNames() ([]string, error) {
	if !c.has("all-groups") {
		return slices.Compact(slices.Sorted(slices.Values(c.all("group")))), nil
	}
	listed, err := c.consumerGroups()
	return listed.Groups(), err
}

var (
	groupStates = []string{"PreparingRebalance", "CompletingRebalance", "Stable", "Dead", "Empty", "Assigning", "Reconciling"}
	groupTypes  = []string{"Consumer", "Classic"}
)

// choices returns a test for the names in the argument of an option, in any case. Without an argument, all names pass.
func (a *arguments) choices(name string, valid []string, refusal string) (func(string) bool, error) {
	if a.value(name) == "" {
		return func(string) bool { return true }, nil
	}
	in := func(list []string, x string) bool {
		return slices.ContainsFunc(list, func(y string) bool { return strings.EqualFold(strings.TrimSpace(x), strings.TrimSpace(y)) })
	}
	wanted := split(a.value(name), ",")
	if slices.ContainsFunc(wanted, func(x string) bool { return !in(valid, x) }) {
		return nil, usage(refusal, a.value(name), strings.Join(valid, ", "))
	}
	return func(x string) bool { return in(wanted, x) }, nil
}

func listGroups(c *call) error {
	hasState, errState := c.choices("state", groupStates, "Invalid state list '%s'. Valid states are: %s")
	hasType, errType := c.choices("type", groupTypes, "Invalid types list '%s'. Valid types are: %s")
	if err := cmp.Or(errType, errState); err != nil {
		return err
	}
	listed, err := c.consumerGroups()
	if err != nil {
		return err
	}
	if c.count("state", "type") == 0 {
		for _, name := range listed.Groups() {
			c.printf("%s\n", name)
		}
		return nil
	}
	width, rows := minWidth, [][3]string{{"GROUP", "TYPE", "STATE"}}
	for _, g := range listed.Sorted() {
		kind := cmp.Or(g.GroupType, "classic")
		if hasState(g.State) && hasType(kind) {
			width, rows = max(width, len(g.Group)), append(rows, [3]string{g.Group, strings.ToUpper(kind[:1]) + kind[1:], g.State})
		}
	}
	for _, row := range rows {
		c.printf("%-*s", width+wideGroup-minWidth, row[0])
		for i, column := range []string{"type", "state"} {
			if c.has(column) {
				c.printf(" %-20s", row[i+1])
			}
		}
		c.printf("\n")
	}
	return nil
}

// describedGroups returns consumer groups of both protocols. One that does not exist has the state Dead. As with
// Kafka's tool, the offsets of a streams group can be reset.
func (c *call) describedGroups(names []string) (map[string]groups.Group, error) {
	errorIn := func(all map[string]groups.Group) (err error) {
		for _, g := range all {
			err = errors.Join(err, g.Err)
		}
		return err
	}
	described, err := askCoordinator(c, func() (map[string]groups.Group, error) { return groups.Describe(c, c.client(), names...) }, errorIn)
	if err != nil && len(described) == 0 {
		return nil, err
	}
	for _, name := range names {
		g, answered := described[name]
		switch {
		case !answered:
			g.Err = cmp.Or(err, errNoAnswer)
		case g.Type == groups.Streams && c.has("reset-offsets"):
		case g.Err == nil && !isConsumerGroup(g.ProtocolType):
			g.Err = illegalArgument("GroupId %s is not a consumer group (%s).", name, g.ProtocolType)
		}
		described[name] = g
	}
	return described, nil
}

func deleteGroups(c *call) error {
	names, err := c.groupNames()
	if err != nil {
		return err
	}
	var gone, failed []string
	for _, name := range names {
		resp, err := askCoordinator(c, func() (kadm.DeleteGroupResponse, error) { return c.adm.DeleteGroup(c, name) },
			func(r kadm.DeleteGroupResponse) error { return r.Err })
		if err != nil && resp.Err == nil {
			resp.Err = err
		}
		if resp.Err != nil {
			failed = append(failed, fmt.Sprintf("* Group '%s' could not be deleted due to: %s%s", name, byRelease("java.util.concurrent.ExecutionException: ", ""), exception(resp.Err, "")))
			continue
		}
		gone = append(gone, fmt.Sprintf("'%s'", name))
	}
	if len(failed) == 0 {
		c.printf("Deletion of requested consumer groups (%s) was successful.\n", strings.Join(gone, ", "))
		return nil
	}
	c.printf("\nError: Deletion of some consumer groups failed:\n%s\n", strings.Join(failed, "\n"))
	if len(gone) > 0 {
		c.printf("\nThese consumer groups were deleted successfully: %s\n", strings.Join(gone, ", "))
	}
	return nil
}

// committedOffsets returns the offsets that a group has.
func (c *call) committedOffsets(group string) (offsets kadm.Offsets, _ error) {
	fetched, err := askCoordinator(c, func() (kadm.OffsetResponses, error) { return c.adm.FetchOffsets(c, group) }, kadm.OffsetResponses.Error)
	if errors.Is(err, kerr.GroupIDNotFound) {
		return nil, nil
	}
	fetched.Each(func(o kadm.OffsetResponse) {
		if o.At >= 0 {
			offsets.Add(o.Offset)
		}
	})
	return offsets, cmp.Or(err, fetched.Error())
}

// topicPartitions reads --topic name, or name:0,1. It returns the errors of topics that cannot be looked up by name.
func (c *call) topicPartitions() (set kadm.TopicsSet, unknown map[string]error, _ error) {
	set, unknown = kadm.TopicsSet{}, map[string]error{}
	for _, arg := range c.all("topic") {
		if topic, list, some := strings.Cut(arg, ":"); some {
			for _, text := range split(list, ",") {
				p, err := textfile.Int(text, 32)
				if err != nil || p < 0 {
					return nil, nil, usage("Invalid partition '%s' specified in topic arg '%s''", text, arg)
				}
				set.Add(topic, int32(p))
			}
			continue
		}
		details, err := c.adm.ListTopicsWithInternal(c, arg)
		if err != nil {
			return nil, nil, err
		}
		if d := details[arg]; len(d.Partitions) > 0 {
			set.Add(arg, d.Partitions.Numbers()...)
		} else {
			unknown[arg] = cmp.Or[error](d.Err, kerr.UnknownTopicOrPartition)
		}
	}
	return set, unknown, nil
}

func deleteOffsets(c *call) error {
	group := c.value("group")
	set, unknown, err := c.topicPartitions()
	if err != nil {
		return err
	}
	var resp kadm.DeleteOffsetsResponses
	if len(set) > 0 {
		resp, err = askCoordinator(c, func() (kadm.DeleteOffsetsResponses, error) { return c.adm.DeleteOffsets(c, group, set) }, kadm.DeleteOffsetsResponses.Error)
	}
	code, hasCode := errors.AsType[*kerr.Error](err)
	ofGroup := map[*kerr.Error]string{
		kerr.InvalidGroupID:           "'%s' is not valid.",
		kerr.GroupIDNotFound:          "'%s' does not exist.",
		kerr.GroupAuthorizationFailed: "Access to '%s' is not authorized.",
		kerr.NonEmptyGroup:            "Deleting offsets of a consumer group '%s' is forbidden if the group is not empty.",
	}[code]
	switch {
	case hasCode && ofGroup != "":
		c.printf("\nError: "+ofGroup+"\n", group)
	case err != nil:
		return err
	case resp.Error() != nil:
		c.printf("\nError: Encounter some partition level error, see the follow-up details:\n")
	case likeKafka4():
		c.printf("Request succeeded for deleting offsets from group %s.\n", group)
	default:
		c.printf("Request succeed for deleting offsets with topic %s group %s\n", strings.Join(c.all("topic"), ", "), group)
	}
	row := func(start, topic string, partition any, status string) {
		c.printf("%s%-30s %-15v %-15s", start, topic, partition, status)
	}
	row("\n", "TOPIC", "PARTITION", "STATUS")
	for _, topic := range slices.Compact(slices.Sorted(slices.Values(slices.AppendSeq(set.Topics(), maps.Keys(unknown))))) {
		if err := unknown[topic]; err != nil {
			row(c.rowStart(), topic, "Not Provided", "Error: :"+exception(err, ""))
		}
		for _, p := range slices.Sorted(maps.Keys(set[topic])) {
			status := "Successful"
			if err := cmp.Or(err, resp[topic][p]); err != nil {
				status = "Error: :" + exception(err, "")
			}
			row(c.rowStart(), topic, p, status)
		}
	}
	c.printf("\n")
	return nil
}

// rowStart returns the text before each row of changed offsets. Kafka 3.9.1 prints all rows on one line.
func (c *call) rowStart() string {
	if keepsMistakes(c.stdout) {
		return ""
	}
	return "\n"
}
