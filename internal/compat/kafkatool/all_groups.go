package kafkatool

import (
	"cmp"
	"strings"
)

var allGroupsTool = tool{name: "kafka-groups.sh", does: "list groups of all types (Kafka 4)", run: listAllGroups, options: []option{
	bootstrapOption, configOption,
	{name: "consumer", help: "Only consumer groups."},
	{name: "group-type", arg: "type", help: "Only groups of this type: classic, consumer, share or streams."},
	{name: "list", help: "List the groups."},
	{name: "protocol", arg: "protocol", help: "Only groups with this protocol type."},
	{name: "share", help: "Only share groups."},
	{name: "streams", help: "Only streams groups."},
}}

func listAllGroups(c *call) error {
	if !c.has("list") {
		return usage("Command must include exactly one action: --list.")
	}
	groups, err := c.adm.ListGroups(c)
	if err != nil {
		return err
	}
	wanted := c.value("group-type")
	for _, kind := range []string{"share", "streams"} {
		if c.has(kind) {
			wanted = kind
		}
	}
	const least = 20
	width, rows := least, [][3]string{{"GROUP", "TYPE", "PROTOCOL"}}
	for _, g := range groups.Sorted() {
		kind := cmp.Or(g.GroupType, "classic")
		switch {
		case wanted != "" && !strings.EqualFold(kind, wanted):
		case c.has("protocol") && g.ProtocolType != c.value("protocol"):
		case c.has("consumer") && g.ProtocolType != "consumer" && g.ProtocolType != "":
		default:
			width, rows = max(width, len(g.Group)), append(rows, [3]string{g.Group, strings.ToUpper(kind[:1]) + kind[1:], g.ProtocolType})
		}
	}
	for _, row := range rows {
		c.printf("%-*s %-*s %s\n", width, row[0], least, row[1], row[2])
	}
	return nil
}
