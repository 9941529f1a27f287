package kafkatool

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"klamm/internal/base/lazy"
	"klamm/internal/tools/ops"
)

var groupsTool = tool{name: "kafka-consumer-groups.sh", does: "list, describe and delete consumer groups, reset their offsets", check: checkGroupOptions, run: runGroups, options: []option{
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
	{name: "shift-by", arg: "n", help: "Reset offsets by n, which may be negative."},
	{name: "state", arg: "state", optional: true, help: "With --describe: the state. With --list: with states, or only those."},
	{name: "timeout", arg: "ms", help: noEffect},
	{name: "to-current", help: "Reset offsets to the present ones."},
	{name: "to-datetime", arg: "YYYY-MM-DDTHH:mm:SS.sss", help: "Reset offsets to that time."},
	{name: "to-earliest", help: "Reset offsets to the earliest."},
	{name: "to-latest", help: "Reset offsets to the latest."},
	{name: "to-offset", arg: "offset", help: "Reset offsets to this one."},
	{name: "topic", many: true, arg: "topic[:partitions]", help: "The topic."},
	{name: "type", arg: "types", optional: true, help: "With --list: with types, or only those."},
	{name: "validate-regex", help: noEffect},
	{name: "verbose", help: "With --describe --members: what each is assigned."},
}}

func checkGroupOptions(a *arguments) error {
	err := cmp.Or(
		a.excludes("group", "all-groups"),
		a.excludes("delete", "topic"),
		a.excludes("dry-run", "execute", "delete", "delete-offsets"), // Kafka's tool deletes despite --dry-run
		a.needs("delete-offsets", "group", "topic"),
	)
	if err != nil || !a.has("delete-offsets") {
		return err
	}
	return a.once("group")
}

func runGroups(c *call) error {
	action, err := c.exactlyOne("Command must include exactly one action: --list, --describe, --delete, --reset-offsets, --delete-offsets",
		"list", "describe", "delete", "reset-offsets", "delete-offsets")
	if err != nil {
		return err
	}
	if action != "list" && !c.has("group") && !c.has("all-groups") {
		return usage("Option [%s] takes one of these options: [group], [all-groups]", action)
	}
	return map[string]func(*call) error{"list": listGroups, "describe": describeGroups, "delete": deleteGroups, "reset-offsets": resetOffsets, "delete-offsets": deleteOffsets}[action](c)
}

// groupNames returns --group, or all groups.
func (c *call) groupNames() ([]string, error) {
	if !c.has("all-groups") {
		return c.all("group"), nil
	}
	groups, err := c.adm.ListGroups(c)
	return groups.Groups(), err
}

func listGroups(c *call) error {
	groups, err := c.adm.ListGroups(c)
	if err != nil {
		return err
	}
	withState, withType := c.has("state"), c.has("type")
	if !withState && !withType {
		for _, name := range groups.Groups() {
			c.printf("%s\n", name)
		}
		return nil
	}
	var states, types []string
	if v := c.value("state"); v != "" {
		states = strings.Split(strings.ToLower(strings.ReplaceAll(v, " ", "")), ",")
	}
	if v := c.value("type"); v != "" {
		types = strings.Split(strings.ToLower(strings.ReplaceAll(v, " ", "")), ",")
	}
	width := wideGroup
	for _, g := range groups {
		width = max(width, len(g.Group))
	}
	row := func(name, kind, state string) {
		line := fmt.Sprintf("%-*s", width, name)
		if withType {
			line += fmt.Sprintf(" %-20s", kind)
		}
		if withState {
			line += " " + state
			if !withType {
				line = fmt.Sprintf("%-*s %-20s", width, name, state)
			}
		}
		c.printf("%s\n", line)
	}
	row("GROUP", "TYPE", "STATE")
	for _, g := range groups.Sorted() {
		kind := cmp.Or(g.GroupType, "Classic")
		if len(states) > 0 && !slices.Contains(states, strings.ToLower(g.State)) || len(types) > 0 && !slices.Contains(types, strings.ToLower(kind)) {
			continue
		}
		row(g.Group, kind, g.State)
	}
	return nil
}

func describeGroups(c *call) error {
	names, err := c.groupNames()
	if err != nil {
		return err
	}
	if len(names) == 0 {
		return nil
	}
	lags, err := askCoordinator(c, func() (kadm.DescribedGroupLags, error) { return c.adm.Lag(c, names...) }, errorsOfLags)
	if err != nil && len(lags) == 0 {
		return err
	}
	for _, name := range names {
		g := lags[name]
		if err := g.Error(); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
			c.printf("\nError: Executing consumer group command failed due to %s\n", exception(err, ""))
			continue
		}
		switch {
		case g.State == "Dead" || g.DescribeErr != nil:
			c.printf("\nError: Consumer group '%s' does not exist.\n", name)
			continue
		case g.State == "Empty" || len(g.Members) == 0:
			c.errorf("\nConsumer group '%s' has no active members.\n", name)
		case g.State == "PreparingRebalance" || g.State == "CompletingRebalance" || g.State == "Assigning" || g.State == "Reconciling":
			c.errorf("\nWarning: Consumer group '%s' is rebalancing.\n", name)
		}
		switch {
		case c.has("members"):
			printMembers(c, g)
		case c.has("state"):
			printState(c, g)
		default:
			printOffsets(c, g)
		}
	}
	return nil
}

func errorsOfLags(lags kadm.DescribedGroupLags) error {
	var all []error
	for _, l := range lags {
		all = append(all, l.Error())
	}
	return errors.Join(all...)
}

// Kafka pads groups to 15 letters beside offsets and members, to 25 beside states.
const (
	minWidth  = 15
	wideGroup = 25
)

func printOffsets(c *call, g kadm.DescribedGroupLag) {
	lag := g.Lag.Sorted()
	if len(lag) == 0 {
		return
	}
	topic, member, host := minWidth, minWidth, minWidth
	group := max(minWidth, len(g.Group))
	for _, p := range lag {
		topic = max(topic, len(p.Topic))
		if p.Member != nil {
			member, host = max(member, len(p.Member.MemberID)), max(host, len(p.Member.ClientHost))
		}
	}
	row := func(cells ...any) {
		c.printf("\n%-*s %-*s %-10s %-15s %-15s %-15s %-*s %-*s %s", group, cells[0], topic, cells[1], cells[2], cells[3], cells[4], cells[5], member, cells[6], host, cells[7], cells[8])
	}
	row("GROUP", "TOPIC", "PARTITION", "CURRENT-OFFSET", "LOG-END-OFFSET", "LAG", "CONSUMER-ID", "HOST", "CLIENT-ID")
	for _, p := range lag {
		id, from, client := "-", "-", "-"
		if p.Member != nil {
			id, from, client = p.Member.MemberID, p.Member.ClientHost, p.Member.ClientID
		}
		current, end, behind := "-", "-", "-"
		if p.Commit.At >= 0 {
			current = strconv.FormatInt(p.Commit.At, 10)
		}
		if p.End.Err == nil {
			end = strconv.FormatInt(p.End.Offset, 10)
		}
		if p.Commit.At >= 0 && p.End.Err == nil {
			behind = strconv.FormatInt(p.End.Offset-p.Commit.At, 10)
		}
		row(g.Group, p.Topic, strconv.Itoa(int(p.Partition)), current, end, behind, id, from, client)
	}
	c.printf("\n")
}

func printMembers(c *call, g kadm.DescribedGroupLag) {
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
		n, assigned := 0, "-"
		if a, ok := m.Assigned.AsConsumer(); ok && len(a.Topics) > 0 {
			var parts []string
			for _, t := range a.Topics {
				n += len(t.Partitions)
				ids := make([]string, len(t.Partitions))
				for i, p := range slices.Sorted(slices.Values(t.Partitions)) {
					ids[i] = strconv.Itoa(int(p))
				}
				parts = append(parts, fmt.Sprintf(byRelease("%s(%s)", "%s:%s"), t.Topic, strings.Join(ids, ",")))
			}
			assigned = strings.Join(parts, byRelease(", ", ";"))
		}
		row(g.Group, m.MemberID, deref(m.InstanceID), m.ClientHost, m.ClientID, strconv.Itoa(n), byRelease(assigned, fmt.Sprintf(epochs, "-", assigned, "-", "-")))
	}
	c.printf("\n")
}

func printState(c *call, g kadm.DescribedGroupLag) {
	coordinator := fmt.Sprintf("%s:%d  (%d)", g.Coordinator.Host, g.Coordinator.Port, g.Coordinator.NodeID)
	width := max(wideGroup, len(coordinator))
	group := max(wideGroup, len(g.Group))
	row := func(a, b, x, d, e string) { c.printf("\n%-*s %-*s %-20s %-15s %s", group, a, width, b, x, d, e) }
	row("GROUP", "COORDINATOR (ID)", "ASSIGNMENT-STRATEGY", "STATE", "#MEMBERS")
	row(g.Group, coordinator, cmp.Or(g.Protocol, byRelease("", "-")), g.State, strconv.Itoa(len(g.Members)))
	c.printf("\n")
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

// topicPartitions reads --topic name, or name:0,1.
func (c *call) topicPartitions() (kadm.TopicsSet, error) {
	set := kadm.TopicsSet{}
	for _, arg := range c.all("topic") {
		topic, list, some := strings.Cut(arg, ":")
		if some {
			for _, text := range strings.Split(list, ",") {
				p, err := strconv.ParseInt(strings.TrimSpace(text), 10, 32)
				if err != nil {
					return nil, says("Invalid partition '%s' specified in topic arg '%s'", text, arg)
				}
				set.Add(topic, int32(p))
			}
			continue
		}
		details, err := c.adm.ListTopicsWithInternal(c, topic)
		if err != nil {
			return nil, err
		}
		if d := details[topic]; d.Err != nil {
			return nil, &refusal{exception(d.Err, "")}
		}
		for p := range details[topic].Partitions {
			set.Add(topic, p)
		}
	}
	return set, nil
}

func deleteOffsets(c *call) error {
	group := c.value("group")
	set, err := c.topicPartitions()
	if err != nil {
		return err
	}
	resp, err := c.adm.DeleteOffsets(c, group, set)
	if err != nil {
		c.printf("\nError: Deletion of offsets failed due to %s\n", exception(err, ""))
		return nil
	}
	if resp.Error() == nil && likeKafka4() {
		c.printf("Request succeeded for deleting offsets from group %s.\n", group)
	} else if resp.Error() == nil {
		c.printf("Request succeed for deleting offsets with topic %s group %s\n", strings.Join(set.Topics(), ","), group)
	} else {
		c.printf("\nError: Encountered some partition level error, see the follow-up details:\n")
	}
	c.printf("\n%-*s %-15s %-15s", 30, "TOPIC", "PARTITION", "STATUS")
	for _, t := range set.Sorted() {
		for _, p := range slices.Sorted(slices.Values(t.Partitions)) {
			status := "Successful"
			if err := resp[t.Topic][p]; err != nil {
				status = "Error: " + exception(err, "")
			}
			c.printf("%s%-*s %-15d %-15s", c.rowStart(), 30, t.Topic, p, status)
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

// resetRow is a new offset.
type resetRow struct {
	group, topic string
	partition    int32
	offset       int64
}

func resetOffsets(c *call) error {
	var scenario string
	var err error
	if scenario, err = c.exactlyOne("Option \"[reset-offsets]\" takes exactly one of these options: [to-offset], [shift-by], [to-datetime], [by-duration], [to-earliest], [to-latest], [from-file], [to-current]",
		"to-offset", "shift-by", "to-datetime", "by-duration", "to-earliest", "to-latest", "from-file", "to-current"); err != nil {
		return err
	}
	if !c.has("execute") && !c.has("dry-run") {
		c.errorf("WARN: No action will be performed as the --execute option is missing.In a future major release, the default behavior of this command will be to prompt the user before executing the reset rather than doing a dry run. You should add the --dry-run option explicitly if you are scripting this command and want to keep the current default behavior without prompting.\n")
	}
	groups, err := c.groupNames()
	if err != nil {
		return err
	}
	var rows []resetRow
	for _, group := range groups {
		described, err := askCoordinator(c, func() (kadm.DescribedGroups, error) { return c.adm.DescribeGroups(c, group) }, kadm.DescribedGroups.Error)
		if err != nil && len(described) == 0 {
			return err
		}
		if d := described[group]; len(d.Members) > 0 || d.State != "Empty" && d.State != "Dead" && d.State != "" {
			c.printf("\nError: Assignments can only be reset if the group '%s' is inactive, but the current state is %s.\n", group, d.State)
			continue
		}
		planned, err := planReset(c, group, scenario)
		if err != nil {
			return err
		}
		rows = append(rows, planned...)
	}
	// All groups are planned first. Otherwise a repetition after a refusal would shift the first ones twice.
	if c.has("execute") {
		if err := c.commit(rows); err != nil {
			return err
		}
	}
	if c.has("export") {
		for _, r := range rows {
			if len(groups) > 1 {
				c.printf("%s,", r.group)
			}
			c.printf("%s,%d,%d\n", r.topic, r.partition, r.offset)
		}
		c.printf("\n")
		return nil
	}
	c.printf("\n%-30s %-30s %-10s %-15s", "GROUP", "TOPIC", "PARTITION", "NEW-OFFSET")
	for _, r := range rows {
		c.printf("%s%-30s %-30s %-10d %-15d", c.rowStart(), r.group, r.topic, r.partition, r.offset)
	}
	c.printf("\n")
	return nil
}

// commit sets the offsets of one group after the other.
func (c *call) commit(rows []resetRow) error {
	byGroup := map[string]kadm.Offsets{}
	for _, r := range rows {
		offsets := byGroup[r.group]
		offsets.AddOffset(r.topic, r.partition, r.offset, -1)
		byGroup[r.group] = offsets
	}
	groups := slices.Sorted(maps.Keys(byGroup))
	for i, group := range groups {
		if err := c.adm.CommitAllOffsets(c, group, byGroup[group]); err != nil {
			return says("Cannot reset the offsets of group '%s': %s. Groups that were reset before it: %v", group, strings.TrimSuffix(errorText(err), "."), groups[:i])
		}
	}
	return nil
}

func planReset(c *call, group, scenario string) ([]resetRow, error) {
	committed, err := c.adm.FetchOffsets(c, group)
	if err != nil {
		return nil, err
	}
	set, target, err := c.resetScope(group, scenario, committed)
	topics := set.Topics()
	if err != nil || len(topics) == 0 {
		return nil, err
	}
	starts, err := c.adm.ListStartOffsets(c, topics...)
	if err != nil {
		return nil, err
	}
	ends, err := c.adm.ListEndOffsets(c, topics...)
	if err != nil {
		return nil, err
	}
	var rows []resetRow
	for _, t := range set.Sorted() {
		for _, p := range slices.Sorted(slices.Values(t.Partitions)) {
			start, _ := starts.Lookup(t.Topic, p)
			end, ok := ends.Lookup(t.Topic, p)
			if !ok {
				return nil, says("Error: Executing consumer group command failed due to partition %s-%d does not exist", t.Topic, p)
			}
			now := int64(-1)
			o, ok := committed.Lookup(t.Topic, p)
			if ok {
				now = o.At
			}
			if err := cmp.Or(start.Err, end.Err, o.Err); err != nil { // a commit of -1 would discard the group's offset
				return nil, says("Error: Executing consumer group command failed due to %s", exception(err, ""))
			}
			if scenario == "shift-by" && now < 0 {
				return nil, usage("Cannot shift offset for partition %s-%d since there is no current committed offset", t.Topic, p)
			}
			offset, checked := target(t.Topic, p, start.Offset, end.Offset, now)
			if checked {
				switch {
				case offset > end.Offset:
					c.logged("WARN", "kafka.admin.ConsumerGroupCommand$", "New offset (%d) is higher than latest offset for topic partition %s-%d. Value will be set to %d", offset, t.Topic, p, end.Offset)
					offset = end.Offset
				case offset < start.Offset:
					c.logged("WARN", "kafka.admin.ConsumerGroupCommand$", "New offset (%d) is lower than earliest offset for topic partition %s-%d. Value will be set to %d", offset, t.Topic, p, start.Offset)
					offset = start.Offset
				}
			}
			rows = append(rows, resetRow{group, t.Topic, p, offset})
		}
	}
	return rows, nil
}

// resetTarget computes the new offset of a partition. A checked offset must be brought into the range of the log.
type resetTarget func(topic string, p int32, start, end, now int64) (offset int64, checked bool)

// resetScope returns the partitions whose offsets are reset, and their target.
func (c *call) resetScope(group, scenario string, committed kadm.OffsetResponses) (set kadm.TopicsSet, _ resetTarget, err error) {
	switch {
	case scenario == "from-file":
		offsets, err := offsetsFromFile(c, group)
		return offsets.TopicsSet(), func(topic string, p int32, _, _, _ int64) (int64, bool) { return offsets[topic][p].At, true }, err
	case c.has("all-topics"):
		set = committed.Offsets().TopicsSet()
	case c.has("topic"):
		set, err = c.topicPartitions()
	default:
		err = usage("One of the reset scopes should be defined: --all-topics, --topic.")
	}
	if err != nil || len(set) == 0 {
		return nil, nil, err
	}
	target, err := c.target(scenario, set.Topics())
	return set, target, err
}

func (c *call) target(scenario string, topics []string) (resetTarget, error) {
	switch scenario {
	case "to-earliest":
		return func(_ string, _ int32, start, _, _ int64) (int64, bool) { return start, false }, nil
	case "to-latest":
		return func(_ string, _ int32, _, end, _ int64) (int64, bool) { return end, false }, nil
	case "to-current":
		return func(_ string, _ int32, _, end, now int64) (int64, bool) {
			if now < 0 {
				return end, false
			}
			return now, false
		}, nil
	case "to-offset", "shift-by":
		n, err := c.number(scenario, 0)
		return func(_ string, _ int32, _, _, now int64) (int64, bool) {
			if scenario == "shift-by" {
				return now + min(n, math.MaxInt64-now), true
			}
			return n, true
		}, err
	}
	when, err := c.resetTime(scenario)
	if err != nil {
		return nil, err
	}
	after, err := ops.ListOffsetsAt(c, c.adm, when, topics...)
	return func(topic string, p int32, _, end, _ int64) (int64, bool) {
		if o, ok := after.Lookup(topic, p); ok && o.Err == nil && o.Offset >= 0 {
			return o.Offset, false
		}
		return end, false
	}, cmp.Or(err, after.Error())
}

var isoDuration = lazy.Regexp(`^P(?:(\d+)D)?(?:T(?:(\d+)H)?(?:(\d+)M)?(?:(\d+)S)?)?$`)

func (c *call) resetTime(scenario string) (time.Time, error) {
	text := c.value(scenario)
	if scenario == "by-duration" {
		m := isoDuration().FindStringSubmatch(text)
		if m == nil || strings.Join(m[1:], "") == "" {
			return time.Time{}, says("Text cannot be parsed to a Duration: %s", text)
		}
		var d time.Duration
		for i, unit := range []time.Duration{24 * time.Hour, time.Hour, time.Minute, time.Second} {
			n, _ := strconv.Atoi(cmp.Or(m[i+1], "0")) // the expression admits digits only
			d += time.Duration(n) * unit
		}
		return c.now().Add(-d), nil
	}
	for _, layout := range []string{"2006-01-02T15:04:05.000Z07:00", "2006-01-02T15:04:05.000"} {
		if t, err := time.ParseInLocation(layout, text, time.UTC); err == nil {
			return t, nil
		}
	}
	return time.Time{}, says("Unparseable date: \"%s\"", text)
}

// offsetsFromFile reads lines of topic,partition,offset, with the group in front if there are several.
func offsetsFromFile(c *call, group string) (kadm.Offsets, error) {
	text, err := readFile(c.value("from-file"))
	if err != nil {
		return nil, err
	}
	var offsets kadm.Offsets
	for in := bufio.NewScanner(bytes.NewReader(text)); in.Scan(); {
		line := strings.TrimSpace(in.Text())
		if line == "" {
			continue
		}
		f := strings.Split(strings.ReplaceAll(line, `"`, ""), ",")
		of := group
		if len(f) == 4 {
			of, f = f[0], f[1:]
		}
		if len(f) != 3 {
			return nil, says("Invalid format of line: %s", line)
		}
		p, err1 := strconv.ParseInt(strings.TrimSpace(f[1]), 10, 32)
		offset, err2 := strconv.ParseInt(strings.TrimSpace(f[2]), 10, 64)
		if err := errors.Join(err1, err2); err != nil {
			return nil, err
		}
		if offset < 0 {
			return nil, usage("Invalid negative offset in line: %s", line)
		}
		if of == group {
			offsets.Delete(f[0], int32(p)) // the last line counts, and AddOffset would keep the highest offset
			offsets.AddOffset(f[0], int32(p), offset, -1)
		}
	}
	return offsets, nil
}
