package kafkatool

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The tools for share groups print the texts of Kafka 4.4.
var shareGroupsTool = tool{name: "kafka-share-groups.sh", does: "list, describe and delete share groups, reset their offsets (Kafka 4)",
	check: checkShareGroupOptions, report: reportShareGroupsError, run: runShareGroups, options: []option{
		{name: "all-groups", help: "All share groups."},
		{name: "all-topics", help: "With --reset-offsets: all topics that the group has offsets for."},
		bootstrapOption, configOption,
		{name: "delete", help: "Delete groups without members."},
		{name: "delete-offsets", help: "Delete the offsets of a group without members, for whole topics."},
		{name: "describe", help: "Describe groups."},
		{name: "dry-run", help: "Only show results, without changing offsets."},
		{name: "execute", help: "Execute the reset."},
		{name: "export", help: "Print the offsets as CSV."},
		{name: "from-file", arg: "file", help: "Reset offsets to the values of a CSV file."},
		{name: "group", many: true, arg: "share group", help: "The group."},
		{name: "list", help: "List all share groups."},
		{name: "members", help: "With --describe: the members."},
		{name: "offsets", help: "With --describe: the start offsets and the lag (default)."},
		{name: "reset-offsets", help: "Reset the offsets of a group without members."},
		{name: "state", arg: "state", optional: true, help: "With --describe: the state. With --list: with states, or only those."},
		{name: "timeout", arg: "ms", bits: 64, property: "default.api.timeout.ms", help: "How long to wait for a broker or a coordinator (60000)."},
		{name: "to-current", help: "Reset offsets to the present ones."},
		{name: "to-datetime", arg: "YYYY-MM-DDTHH:mm:SS.sss", help: "Reset offsets to that time, in UTC unless it ends in a zone such as +01:00."},
		{name: "to-earliest", help: "Reset offsets to the earliest."},
		{name: "to-latest", help: "Reset offsets to the latest."},
		{name: "to-offset", arg: "offset", bits: 64, help: "Reset offsets to this one."},
		{name: "topic", many: true, arg: "topic[:partitions]", help: "The topic. Only --reset-offsets takes partitions."},
		{name: "verbose", help: "With --describe: also the epochs."},
	}}

var shareScenarios = []string{"from-file", "to-current", "to-datetime", "to-earliest", "to-latest", "to-offset"}

func checkShareGroupOptions(a *arguments) error {
	err := cmp.Or(
		a.exactlyOne("Command must include exactly one action: --list, --describe, --delete, --reset-offsets, --delete-offsets.", groupActions...),
		a.excludes("group", "all-groups", "list"),
		a.excludes("topic", "list", "describe", "delete", "all-topics", "from-file"),
		a.excludes("all-topics", "delete", "from-file"),
		a.excludes("dry-run", "execute", "delete", "delete-offsets"), // Kafka's tool deletes despite --dry-run
		a.needs("delete-offsets", "group", "topic"),
		a.needs("reset-offsets", "group"),
		a.needs("members", "describe"), a.needs("offsets", "describe"), a.needs("verbose", "describe"),
		a.excludes("state", "delete", "delete-offsets", "reset-offsets"),
	)
	switch {
	case err != nil, a.has("list"):
		return err
	case a.count("group", "all-groups") == 0:
		return usage("Option [%s] takes one of these options: [all-groups], [group]", a.oneOf(groupActions...))
	case a.count("members", "offsets", "state") > 1:
		return usage("Option [describe] takes at most one of these options: [members], [offsets], [state]")
	case len(a.all("state")) > 0:
		return usage("Option [describe] does not take a value for [state]")
	case a.has("delete-offsets"):
		return a.once("group")
	case !a.has("reset-offsets"):
		return nil
	case a.count("execute", "dry-run") == 0:
		return usage("Option [reset-offsets] takes the option: [execute] or [dry-run]")
	case a.count("all-topics", "topic", "from-file") == 0:
		return usage("Option [reset-offsets] takes one of these options: [all-topics], [from-file], [topic]")
	}
	return cmp.Or(a.once("group"), a.exactlyOne("Option [reset-offsets] takes one of these options: ["+strings.Join(shareScenarios, "], [")+"]", shareScenarios...))
}

func runShareGroups(c *call) error {
	return map[string]func(*call) error{"list": listShareGroups, "describe": describeShareGroups, "delete": deleteShareGroups,
		"reset-offsets": resetShareOffsets, "delete-offsets": deleteShareOffsets}[c.oneOf(groupActions...)](c)
}

const noShareGroups = "The cluster does not offer share groups. If it runs klamm, 'klamm doctor' says why."

func reportShareGroupsError(c *call, err error) {
	text := errorText(err)
	if tooOld(err) {
		text = noShareGroups
	}
	c.errorf("Error: Executing share group command failed due to %s\n", text)
}

// brokerError returns the error of an answer, or nil. Its text is the broker's message, or else Kafka's general one.
func brokerError(code int16, message *string) error {
	err := kerr.TypedErrorForCode(code)
	if err == nil {
		return nil
	}
	return &answerError{err, cmp.Or(deref(message), messageOf(err, err))}
}

type answerError struct {
	code    *kerr.Error
	message string
}

func (e *answerError) Error() string { return e.message }

func (e *answerError) Unwrap() error { return e.code }

func (c *call) shareGroups() (kadm.ListedGroups, error) {
	return c.adm.ListGroupsByType(c, []string{"share"})
}

// shareGroupNames returns --group, or all share groups, in order.
func (c *call) shareGroupNames() ([]string, error) {
	if !c.has("all-groups") {
		return slices.Compact(slices.Sorted(slices.Values(c.all("group")))), nil
	}
	groups, err := c.shareGroups()
	return groups.Groups(), err
}

func listShareGroups(c *call) error {
	hasState, err := c.choices("state", []string{"Stable", "Dead", "Empty"}, "Invalid state list '%s'. Valid states are: %s")
	if err != nil {
		return err
	}
	groups, err := c.shareGroups()
	if err != nil {
		return err
	}
	if !c.has("state") {
		for _, name := range groups.Groups() {
			c.printf("%s\n", name)
		}
		return nil
	}
	rows := [][]any{{"GROUP", "STATE"}}
	for _, g := range groups.Sorted() {
		if hasState(g.State) {
			rows = append(rows, []any{g.Group, g.State})
		}
	}
	c.printColumns([]int{minWidth}, rows)
	return nil
}

// printColumns prints rows. All columns but the last have a least width.
func (c *call) printColumns(least []int, rows [][]any) {
	widths := slices.Clone(least)
	for _, row := range rows {
		for i := range widths {
			widths[i] = max(widths[i], len([]rune(fmt.Sprint(row[i]))))
		}
	}
	for _, row := range rows {
		for i, width := range widths {
			c.printf("%-*v ", width, row[i])
		}
		c.printf("%v\n", row[len(widths)])
	}
}

func deleteShareGroups(c *call) error {
	groups, errGroups := c.shareGroups()
	names, errNames := c.shareGroupNames()
	if err := cmp.Or(errGroups, errNames); err != nil {
		return err
	}
	var gone, failed []string
	for _, name := range names {
		reason := ""
		switch g, listed := groups[name]; {
		case !listed: // the request would also delete a group of another type
			reason = exception(kerr.GroupIDNotFound, "Group '"+name+"' is not a share group.")
		case g.State != "Empty":
			reason = exception(kerr.NonEmptyGroup, "Share group '"+name+"' is not EMPTY.")
		default:
			resp, err := askCoordinator(c, func() (kadm.DeleteGroupResponse, error) { return c.adm.DeleteGroup(c, name) },
				func(r kadm.DeleteGroupResponse) error { return r.Err })
			if err = cmp.Or(resp.Err, err); err != nil {
				reason = exception(err, "")
			}
		}
		if reason == "" {
			gone = append(gone, "'"+name+"'")
		} else {
			failed = append(failed, "* Group '"+name+"' could not be deleted due to: "+reason)
		}
	}
	if len(failed) == 0 {
		c.printf("Deletion of requested share groups (%s) was successful.\n", strings.Join(gone, ", "))
		return nil
	}
	c.printf("\nError: Deletion of some share groups failed:\n%s\n", strings.Join(failed, "\n"))
	if len(gone) > 0 {
		c.printf("\nThese share groups were deleted successfully: %s\n", strings.Join(gone, ", "))
	}
	return nil
}

func deleteShareOffsets(c *call) error {
	req := &kmsg.DeleteShareGroupOffsetsRequest{GroupID: c.value("group")}
	names := slices.Compact(slices.Sorted(slices.Values(c.all("topic"))))
	for _, name := range names {
		req.Topics = append(req.Topics, kmsg.DeleteShareGroupOffsetsRequestTopic{Topic: name})
	}
	errs := map[string]error{}
	ofGroup, err := askCoordinator(c, func() (error, error) {
		resp, err := req.RequestWith(c, c.client())
		if err != nil {
			return nil, err
		}
		for _, t := range resp.Topics {
			errs[t.Topic] = brokerError(t.ErrorCode, t.ErrorMessage)
		}
		return brokerError(resp.ErrorCode, resp.ErrorMessage), nil
	}, func(err error) error { return err })
	if err != nil {
		return err
	}
	if ofGroup != nil {
		c.printf("\nError: %v\n", ofGroup)
	}
	rows := [][]any{{"TOPIC", "STATUS"}}
	for _, name := range names {
		status := "Successful"
		if err := cmp.Or(ofGroup, errs[name]); err != nil {
			status = "Error: " + err.Error()
		}
		rows = append(rows, []any{name, status})
	}
	c.printf("\n")
	c.printColumns([]int{minWidth}, rows)
	return nil
}

func resetShareOffsets(c *call) error {
	name := c.value("group")
	r := &reset{call: c, scenario: c.oneOf(shareScenarios...)}
	if err := r.readTarget([]string{name}); err != nil {
		return err
	}
	switch g, err := c.describedShareGroup(name); {
	case errors.Is(err, kerr.GroupIDNotFound): // the reset creates it
	case err != nil:
		return err
	case len(g.Members) > 0:
		c.errorf("Share group '%s' is not empty.\n", name)
		return exit(1)
	}
	offsets, err := c.shareOffsets(name)
	if err != nil {
		return err
	}
	var present kadm.Offsets
	for _, o := range offsets {
		if o.Err != nil && r.scenario == "to-current" {
			return fmt.Errorf("partition %s-%d: %w", o.Topic, o.Partition, o.Err)
		}
		present.AddOffset(o.Topic, o.Partition, o.StartOffset, -1)
	}
	planned, err := r.planFrom(name, present)
	if err == nil && c.has("execute") && len(planned) > 0 {
		err = c.alterShareOffsets(name, planned)
	}
	switch {
	case err != nil:
		return err
	case c.has("export"):
		c.printf("%s\n", formatOffsetFile(planned, false))
		return nil
	}
	rows := [][]any{{"GROUP", "TOPIC", "PARTITION", "NEW-OFFSET"}}
	for _, o := range planned {
		rows = append(rows, []any{name, o.topic, o.partition, o.offset})
	}
	if c.printf("\n"); len(planned) > 0 {
		c.printColumns([]int{minWidth, minWidth, 10}, rows)
	}
	return nil
}

// alterShareOffsets sets start offsets, which are sorted by topic.
func (c *call) alterShareOffsets(name string, offsets []groupOffset) error {
	req := &kmsg.AlterShareGroupOffsetsRequest{GroupID: name}
	for i, o := range offsets {
		if i == 0 || offsets[i-1].topic != o.topic {
			req.Topics = append(req.Topics, kmsg.AlterShareGroupOffsetsRequestTopic{Topic: o.topic})
		}
		t := &req.Topics[len(req.Topics)-1]
		t.Partitions = append(t.Partitions, kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: o.partition, StartOffset: o.offset})
	}
	_, err := askCoordinator(c, func() (any, error) {
		resp, err := req.RequestWith(c, c.client())
		if err != nil {
			return nil, err
		}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				if err := brokerError(p.ErrorCode, p.ErrorMessage); err != nil {
					return nil, fmt.Errorf("partition %s-%d: %w", t.Topic, p.Partition, err)
				}
			}
		}
		return nil, brokerError(resp.ErrorCode, resp.ErrorMessage)
	}, func(any) error { return nil })
	return err
}
