package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"klamm/internal/klammapi"
	"klamm/internal/klammapi/finding"
	"klamm/internal/tools/ops"
)

func clientCommands() []Command {
	return []Command{
		{Path: "client list", Short: "List applications, with what they write and read, and their problems",
			Long: `A row is an application: a user, or an address without one, and a client id with * for what differs between its
instances. Brokers, the console and klamm's own commands are left out.`,
			Example: "klamm client list --failing", Run: listClients,
			Flags: func(f *pflag.FlagSet) {
				f.Bool("failing", false, "only clients that have a problem")
				f.String("topic", "", "only clients that write or read this topic, or fail to")
			}},
		{Path: "client describe", Args: "NAME", Min: 1, Max: 1, Short: "Show an application, why it fails, and the next step",
			Long: "NAME is a user, a client id or a host. It shows each client that has this name.\n" +
				"After klamm client metrics on, it also shows what the client reports about itself.",
			Example: "klamm client describe billing", Complete: clientNames, Run: describeClients},
		clientMetricsCommand,
	}
}

func clientNames(in *input) (all []string) {
	if in.client == nil {
		return nil
	}
	found, _ := in.client.Clients(in) // no completion without a cluster
	for _, c := range found.Clients {
		all = append(all, c.ID, c.User())
	}
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(name string) bool { return name == "" })
}

type clientRow struct {
	User     string `col:"USER"`
	Client   string `col:"CLIENT,name"`
	Hosts    string `col:"HOSTS,drop=3"`
	Software string `col:"SOFTWARE,drop=1"`
	Writes   string `col:"WRITES,drop=4"`
	Reads    string `col:"READS,drop=4"`
	In       string `col:"IN/S,drop=2"`
	Out      string `col:"OUT/S,drop=2"`
	Problem  string `col:"PROBLEM"`
}

func rowOfClient(c klammapi.Client) clientRow {
	var causes []string
	for _, p := range c.Problems {
		causes = append(causes, string(p.Cause))
	}
	rate := func(b klammapi.Bytes) string {
		if b == 0 {
			return "-"
		}
		return b.String()
	}
	return clientRow{User: cmp.Or(c.User(), "-"), Client: cmp.Or(c.ID, "-"), Hosts: ops.FirstAndMore(c.Hosts),
		Software: ops.FirstAndMore(c.Software), Writes: ops.FirstAndMore(c.Writes), Reads: ops.FirstAndMore(c.Reads),
		In: rate(c.In), Out: rate(c.Out), Problem: ops.FirstAndMore(slices.Compact(causes))}
}

func listClients(in *input) (*result, error) {
	list := in.client.Clients
	if in.on("failing") {
		list = in.client.FailingClients
	}
	all, err := list(in)
	if err != nil {
		return nil, err
	}
	none := "The brokers have seen no client."
	if in.on("failing") {
		none = "The brokers see no client with a problem."
	}
	if len(ops.ClientGaps(all)) > 0 {
		none = "No client is known."
		if in.on("failing") {
			none = "No client with a problem is known."
		}
	}
	if topic := in.str("topic"); topic != "" {
		all.Clients, none = ops.ClientsOfTopic(all.Clients, topic), strings.TrimSuffix(none, ".")+" for topic "+topic+"."
		if len(all.Clients) == 0 { // a misspelt name must not look like a topic that nobody uses
			if _, err := in.client.PartitionCount(in, topic); err != nil {
				return nil, err
			}
		}
	}
	rows := []clientRow{}
	for _, c := range all.Clients {
		rows = append(rows, rowOfClient(c))
	}
	r := &result{data: all, rows: rows, tail: ops.ClientNotes(all)}
	switch {
	case len(rows) == 0 && all.Known > 0:
		r.head = []string{none}
	case len(rows) > 0 && len(all.Clients[0].Problems) > 0:
		r.tail = append(r.tail, "The cause and the next step: "+finding.DescribeClientCommand(all.Clients[0].ClientKey))
	}
	return r, checkReported(all)
}

// checkReported returns an error if no broker has reported its clients, because the empty list would mean nothing.
func checkReported(all klammapi.Clients) error {
	if all.Known > 0 {
		return nil
	}
	return &ops.Error{Kind: ops.Failed, Text: "no broker has reported its clients",
		Next: strings.Join(ops.ClientNotes(all), " ")}
}

func describeClients(in *input) (*result, error) {
	all, err := in.client.Clients(in)
	if err = cmp.Or(err, checkReported(all)); err != nil {
		return nil, err
	}
	if all.Clients, err = ops.ClientsNamed(all, in.args[0]); err != nil {
		return nil, err
	}
	r := &result{data: all, rows: []struct{}{}}
	for i, c := range all.Clients {
		if i > 0 {
			r.head = append(r.head, "")
		}
		r.head, r.names = append(r.head, describeClient(all, c)...), append(r.names, c.ID)
	}
	if !all.IsComplete() {
		r.tail = ops.ClientNotes(all)
	}
	return r, nil
}

func describeClient(all klammapi.Clients, c klammapi.Client) []string {
	lines := []string{c.Name()}
	add := func(label string, values ...string) {
		if len(values) > 0 {
			lines = append(lines, fmt.Sprintf("  %-9s %s", label+":", strings.Join(values, ", ")))
		}
	}
	withRate := func(topics []string, rate klammapi.Bytes) []string {
		if len(topics) == 0 || rate == 0 {
			return topics
		}
		return []string{fmt.Sprintf("%s (%s/s)", strings.Join(topics, ", "), rate)}
	}
	add("hosts", c.Hosts...)
	add("listener", c.Listeners...)
	add("software", c.Software...)
	add("groups", c.Groups...)
	add("writes", withRate(c.Writes, c.In)...)
	add("reads", withRate(c.Reads, c.Out)...)
	if c.MoreTopics {
		add("topics", "this list is incomplete")
	}
	add("seen", c.Seen())
	if len(c.Reported) > 0 {
		lines = append(lines, "  reported by the client ("+ops.ReportedScope+"):")
	}
	for _, l := range c.Reported.Lines() {
		lines = append(lines, fmt.Sprintf("    %-35s %s", l.Label+":", l.Value))
	}
	if len(c.Problems) == 0 {
		lines = append(lines, ops.DescribeNoProblem(all, c))
	}
	lines = append(lines, problemLines(slices.Concat(c.Problems, c.Recent))...)
	if suspected := ops.SuspectedBeside(all.Clients, c); len(suspected) > 0 {
		lines = append(append(lines, "", ops.SuspectedNote), problemLines(suspected)[1:]...)
	}
	return lines
}

func problemLines(problems []klammapi.Problem) (lines []string) {
	for _, p := range problems {
		lines = append(lines, "", p.What, "  seen: "+p.When())
		for _, step := range p.Next {
			lines = append(lines, "  next: "+step.String())
		}
	}
	return lines
}
