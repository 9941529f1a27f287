package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"klamm/internal/base/shell"
	"klamm/internal/base/spelling"
	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

func brokerCommands() []Command {
	return []Command{
		{Path: "broker list", Short: "List brokers with the partitions that they lead and the free space on their disks", Example: "klamm broker list", Run: func(in *input) (*result, error) {
			brokers, err := in.client.BrokerList(in)
			if err == nil {
				stages := in.client.Departures(in, brokers)
				for i, b := range brokers {
					brokers[i].Leaving = stages[b.ID]
				}
			}
			rows := slices.Clone(brokers)
			for i, b := range rows {
				if b.Away() && in.Terminal {
					rows[i].Address = down
				}
			}
			return done(&result{data: brokers, rows: rows}, err)
		}},
		{Path: "broker describe", Args: "BROKER", Min: 1, Max: 1, Short: "Show one broker: its release, its directories, and the partitions that are not in sync", Example: "klamm broker describe 2", Complete: brokerIDs, Run: showBroker},
		{Path: "broker log-level", Args: "BROKER [LOGGER [LEVEL]]", Min: 1, Max: 3, Short: "Show or change the log levels of a broker, until it stops", Example: "klamm broker log-level 2 kafka.controller DEBUG",
			Long: "LEVEL is TRACE, DEBUG, INFO, WARN or ERROR; default restores the level at startup.", Changes: true,
			Complete: brokerIDs, Run: logLevel},
		{Path: "broker forget", Args: "BROKER", Min: 1, Max: 1, Short: "Remove a broker that will not return",
			Long: `First it shows the effects. Then another broker takes over its etcd member, and its replicas move to the others. The broker's disk
does not change. Records that no other broker has are lost; the command lists their partitions, also in the trash.`,
			Example: "klamm broker forget 5 --wait", Changes: true, Complete: brokerIDs, Run: forgetBroker,
			Flags: func(f *pflag.FlagSet) {
				f.Bool("wait", false, "show the progress until the reassignments have ended, then finish the removal")
				successorOption(f)
			}},
	}
}

// down stands for the address of a broker that is down. JSON and pipes keep klammapi.AwayAddress.
const down = "down"

func brokerIDs(in *input) []string {
	if in.client == nil || len(in.args) > 0 {
		return nil
	}
	brokers, _ := in.client.BrokerList(in) // no completion without a cluster
	return names(brokers)
}

func showBroker(in *input) (*result, error) {
	id, err := brokerID(in.args[0])
	if err != nil {
		return nil, err
	}
	b, err := in.client.BrokerReport(in, id)
	if err != nil {
		return nil, err
	}
	r := &result{data: b, rows: b.LogDirs}
	if b.Away() {
		head := fmt.Sprintf("Broker %d is down. It has replicas of %s.", id, klammapi.Plural(b.Copies, "partition"))
		if b.LastAddress != "" {
			head += " Its last address was " + b.LastAddress + "."
		}
		if b.Leaving == klammapi.BeingRemoved {
			r.head = []string{head, fmt.Sprintf("It is being removed. To follow that, and to finish it: klamm broker forget %d --wait", id)}
			return r, nil
		}
		r.head = append([]string{head}, stepsForDownBroker(id, in.client.Remedies(in, b))...)
		return r, nil
	}
	head := fmt.Sprintf("Broker %d at %s", id, b.Address)
	if b.Runs != "" {
		head += ", " + b.Runs
	}
	if b.Controller {
		head += ", controller"
	}
	r.head = []string{head, fmt.Sprintf("  leads %s, has replicas of %s", klammapi.Plural(b.Leads, "partition"), klammapi.Plural(b.Copies, "partition"))}
	if b.Behind > 0 {
		r.head = append(r.head, fmt.Sprintf("  not in the ISR of %s: klamm partition list --under-replicated", klammapi.Plural(b.Behind, "partition")))
	}
	switch b.Leaving {
	case klammapi.BeingDecommissioned:
		r.head = append(r.head, fmt.Sprintf("  is being decommissioned and gets no new replicas; to continue: klamm broker decommission %d --wait", id))
	case klammapi.Decommissioned:
		r.head = append(r.head, fmt.Sprintf("  is decommissioned, so you can stop it for good; to keep it: klamm broker decommission %d --cancel", id))
	}
	return r, nil
}

// stepsForDownBroker offers only the commands that the cluster accepts in its present state.
func stepsForDownBroker(id int32, r ops.Remedies) []string {
	lines := []string{"Start it, and its replicas catch up by themselves. With the package, run on its host: systemctl start klamm"}
	if r.LacksQuorum {
		return append(lines, "It can only be replaced or removed when the metadata store has a quorum again. "+
			"For the next steps: klamm doctor")
	}
	if r.OnlyInSync > 0 {
		lines = append(lines, fmt.Sprintf("It is the only in-sync replica of %s, so keep its disks if you can: see "+
			"docs/guide/runbook.md#a-partition-has-no-leader.", klammapi.Plural(r.OnlyInSync, "partition")))
	}
	switch {
	case r.InitHost != "":
		lines = append(lines, "If its machine or its disk is lost, replace it. DIR is the cluster's folder, and NEW may be the same name:",
			"  "+shell.Command("klamm cluster init DIR", shell.Option("--replace", r.InitHost+"=NEW")))
	case r.HasMember:
		lines = append(lines, fmt.Sprintf("If its machine or its disk is lost, start a broker with broker.id=%d, empty "+
			"directories, its own address in etcd.cluster, and etcd.member.replace=true: see docs/reference/etcd.md#replace-a-lost-machine.", id))
	default:
		lines = append(lines, fmt.Sprintf("If its machine or its disk is lost, start a broker with broker.id=%d and empty "+
			"log dirs, as in docs/guide/runbook.md#replace-a-lost-machine.", id))
	}
	if r.CanDecommission {
		effect := "To decommission it, and move its replicas to the other brokers"
		if r.HasMember {
			effect = "To decommission it, and move its replicas and its etcd member to other brokers"
		}
		lines = append(lines, fmt.Sprintf("%s: klamm broker decommission %d --wait", effect, id))
	}
	if r.CanForget {
		lines = append(lines, fmt.Sprintf("If it will not return, remove it. Records that only it has are lost: "+
			"klamm broker forget %d --wait", id))
	}
	return lines
}

func logLevel(in *input) (*result, error) {
	id, err := brokerID(in.args[0])
	if err != nil {
		return nil, err
	}
	all, err := in.client.Loggers(in, id)
	if err != nil {
		return nil, err
	}
	if len(in.args) == 1 {
		return &result{data: all}, nil
	}
	logger := in.args[1]
	at := slices.IndexFunc(all, func(l ops.Logger) bool { return l.Name == logger })
	if at < 0 {
		e := &ops.Error{Kind: ops.NotFound, Text: fmt.Sprintf("broker %d has no logger %q", id, logger), Next: fmt.Sprintf("klamm broker log-level %d lists them.", id)}
		if near := spelling.Nearest(logger, names(all)); near != "" {
			e.Next = "Did you mean " + near + "?"
		}
		return nil, e
	}
	if len(in.args) == 2 {
		return &result{data: all[at : at+1]}, nil
	}
	level := strings.ToUpper(in.args[2])
	if level == "DEFAULT" {
		level = ""
	} else if !slices.Contains([]string{"TRACE", "DEBUG", "INFO", "WARN", "ERROR", "FATAL"}, level) {
		return nil, usageNext("Write TRACE, DEBUG, INFO, WARN, ERROR or default.", "%q is not a level", in.args[2])
	}
	if err := in.client.SetLogLevel(in, id, logger, level, in.dryRun); err != nil {
		return nil, err
	}
	if in.dryRun {
		return said(all[at], "Would change %s on broker %d. Nothing has changed.", logger, id), nil
	}
	if all, err = in.client.Loggers(in, id); err != nil {
		return nil, err
	}
	now := all[slices.IndexFunc(all, func(l ops.Logger) bool { return l.Name == logger })]
	return said(now, "%s on broker %d is %s until the broker stops. Undo: %s", logger, id, now.Level,
		shell.Command("klamm broker log-level", id, logger, "default")), nil
}
