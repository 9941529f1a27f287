package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/tools/connect"
	"klamm/internal/tools/ops"
)

func connectCommands() []Command {
	flags := func(f *pflag.FlagSet) {
		f.String("status-topic", "", "read only this status topic (default: connect-status, and those found by their keys)")
	}
	return []Command{
		{Path: "connect list", Short: "List the connectors of Kafka Connect, with their tasks, lag and workers",
			Long: "It reads the workers' status topics, which needs the permission read. It calls no worker, and reads no config\n" +
				"topic. LAG is that of a sink's consumer group.",
			Example: "klamm connect list", Flags: flags, Run: listConnectors},
		{Path: "connect describe", Args: "NAME", Min: 1, Max: 1, Short: "Show a connector and its tasks, and why they have failed",
			Example: "klamm connect describe orders-sink", Flags: flags, Complete: connectorNames, Run: describeConnector},
	}
}

// readConnect fails if nothing could be read, and returns a partial error if only some status topics could.
func (in *input) readConnect(topic string) (klammapi.Connect, error) {
	groups, groupsErr := in.client.Groups(in, "")
	all, err := connect.Reader{Client: in.client}.Read(in, groups, topic)
	if groupsErr != nil {
		all.Unknown = append(all.Unknown, "The workers and the consumer lag are not known: "+groupsErr.Error())
	}
	if err != nil && len(all.Clusters) > 0 {
		err = &ops.Error{Kind: ops.Partial, Text: "not every status topic could be read", Cause: err}
	}
	return all, err
}

func connectorNames(in *input) (names []string) {
	if in.client == nil {
		return nil
	}
	all, _ := in.readConnect("") // no completion without a cluster
	for _, cluster := range all.Clusters {
		for _, c := range cluster.Connectors {
			names = append(names, c.Name)
		}
	}
	return names
}

type connectorRow struct {
	Name  string         `col:"CONNECTOR,name"`
	State string         `col:"STATE"`
	Tasks string         `col:"TASKS"`
	Lag   klammapi.Count `col:"LAG"`
	Age   klammapi.Age   `col:"TIME-LAG,drop=2"`
	Uses  string         `col:"TOPICS,drop=1"`
	Topic string         `col:"STATUS-TOPIC,drop=3"`
	Group string         `col:"GROUP,wide"`
}

func listConnectors(in *input) (*result, error) {
	all, err := in.readConnect(in.str("status-topic"))
	rows := []connectorRow{}
	r := &result{data: all}
	var failures []string
	for _, cluster := range all.Clusters {
		for _, c := range cluster.Connectors {
			rows = append(rows, connectorRow{Name: c.Name, State: c.Shown(), Tasks: c.TaskStates(), Lag: c.Behind, Age: c.Age,
				Uses: ops.FirstAndMore(c.Topics), Topic: cluster.StatusTopic, Group: cmp.Or(c.Group, "-")})
			if failure := c.Failure(); failure != nil {
				failures = append(failures, strings.TrimSpace(c.WhatFailed()+" "+failure.Cause),
					"  The stack trace, and how to restart it: "+in.describeConnectorCommand(c.Name))
			}
		}
		r.tail = append(r.tail, cluster.Summary())
	}
	if len(all.Clusters)+len(all.Unknown) == 0 {
		r.head = []string{connect.NoneFound + " If it has another name: klamm connect list --status-topic TOPIC"}
	}
	r.rows, r.tail = rows, slices.Concat(r.tail, failures, all.Unknown)
	return done(r, err)
}

func (in *input) describeConnectorCommand(name string) string {
	if topic := in.str("status-topic"); topic != "" {
		return shell.Command("klamm connect describe", name, shell.Option("--status-topic", topic))
	}
	return shell.Command("klamm connect describe", name)
}

type taskRow struct {
	Task     int       `col:"TASK"`
	State    string    `col:"STATE"`
	Worker   string    `col:"WORKER"`
	Reported time.Time `col:"REPORTED,drop=1"`
}

func describeConnector(in *input) (*result, error) {
	all, err := in.readConnect(in.str("status-topic"))
	if err != nil && !ops.Partial.Is(err) {
		return nil, err
	}
	if all, err = connect.Named(all, in.args[0]); err != nil {
		return nil, err
	}
	var texts []string
	for _, cluster := range all.Clusters {
		texts = append(texts, strings.Join(in.connectorLines(cluster, cluster.Connectors[0]), "\n")+"\n")
	}
	r := Text(all, strings.Join(texts, "\n"), in.args[0])
	r.tail = all.Unknown
	return r, nil
}

// connectorLines describes a connector. The lines of a trace have a bar in front, so they cannot imitate others.
func (in *input) connectorLines(cluster klammapi.ConnectCluster, c klammapi.Connector) []string {
	lines := []string{fmt.Sprintf("%s, %s on %s", c.Name, c.Shown(), c.Worker)}
	add := func(label, text string) {
		if text != "" {
			lines = append(lines, fold(shell.Clean(fmt.Sprintf("  %-9s %s", label, text)), in.Width)...)
		}
	}
	add("cluster", cluster.Summary())
	add("topics", strings.Join(c.Topics, ", "))
	if c.Group != "" {
		add("group", c.Group+", "+behindText(c.Behind, 0, c.Age))
	}
	add("tasks", c.TaskStates())
	var rows []taskRow
	for _, t := range c.Tasks {
		rows = append(rows, taskRow{t.ID, t.Shown(), t.Worker, t.Reported})
	}
	if rows != nil {
		lines = append(lines, in.lines(rows)...)
	}
	for _, f := range c.Traces() {
		lines = append(lines, "", f.Of+":")
		for line := range strings.Lines(f.Trace) {
			lines = append(lines, "  | "+strings.ReplaceAll(strings.TrimRight(line, "\r\n"), "\t", "    "))
		}
	}
	if failure := c.Failure(); failure != nil {
		lines = append(lines, "", c.WhatFailed())
		add("cause", failure.Cause)
		lines = append(lines, "  restart   "+cmp.Or(c.Restart, cluster.RestartAdvice()))
	}
	for i, line := range lines {
		lines[i] = shell.Clean(line)
	}
	return lines
}
