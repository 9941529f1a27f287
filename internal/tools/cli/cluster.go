package cli

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/spf13/pflag"

	"klamm/internal/klammapi"
	"klamm/internal/tools/change"
	"klamm/internal/tools/ops"
)

func clusterCommands() []Command {
	return []Command{
		{Path: "cluster describe", Short: "Show the cluster: its id, brokers, topics and size", Example: "klamm cluster describe", Run: showCluster},
		{Path: "cluster version", Short: "Show the version of the cluster, and the releases of its brokers", Example: "klamm cluster version", Run: showClusterVersion},
		{Path: "partition list", Args: "[TOPIC]", Max: 1, Short: "List partitions, or only those with problems", Example: "klamm partition list --under-replicated",
			Complete: topicNames, Run: listPartitions, Flags: func(f *pflag.FlagSet) {
				f.Bool("under-replicated", false, "only partitions with a replica outside the ISR")
				alias(f, "under-replicated", "under-replicated-partitions", "behind")
				f.Bool("offline", false, "only partitions without a leader")
				alias(f, "offline", "unavailable-partitions", "leaderless")
			}},
		{Path: "partition elect", Args: "[TOPIC]", Max: 1, Short: "Elect the preferred replica of each partition as its leader",
			Long:    `With --unclean a partition whose in-sync replicas are all gone is led by a replica that may lack records. Those records are lost.`,
			Example: "klamm partition elect", Changes: true, Complete: topicNames, Run: electLeaders,
			Flags: func(f *pflag.FlagSet) {
				f.Bool("preferred", false, "elect the first replica of each partition; this is the default")
				f.Bool("unclean", false, "elect a replica outside the ISR if there is no other; loses records")
			}},
		lossesCommand(),
	}
}

func listPartitions(in *input) (*result, error) {
	topic := ""
	if len(in.args) > 0 {
		topic = in.args[0]
	}
	parts, err := in.client.Partitions(in, topic)
	if err != nil {
		return nil, err
	}
	shown := []ops.PartitionState{}
	for _, p := range parts {
		if in.on("under-replicated") && len(p.InSync) == len(p.Copies) || in.on("offline") && p.Leader >= 0 {
			continue
		}
		shown = append(shown, p)
	}
	r := &result{data: shown}
	if len(shown) == 0 {
		r.head = []string{"There are no such partitions."}
	}
	if slices.ContainsFunc(shown, func(p ops.PartitionState) bool { return p.Leader < 0 }) {
		in.noteRecoveries(topic)
	}
	return r, nil
}

// recoveriesNoted limits the partitions whose wait is explained.
const recoveriesNoted = 10

// noteRecoveries explains why partitions of a topic, or of all, wait for a more complete replica.
func (in *input) noteRecoveries(topic string) {
	in.noteBackup()
	all := slices.DeleteFunc(in.client.Recoveries(in), func(r klammapi.Recovery) bool { return topic != "" && r.Topic != topic })
	for _, r := range all[:min(len(all), recoveriesNoted)] {
		in.note("%s", r)
	}
	if more := len(all) - recoveriesNoted; more > 0 {
		in.note("%s for a more complete replica.", klammapi.PluralWith(more, "more partition", "waits", "wait"))
	}
}

func electLeaders(in *input) (*result, error) {
	topic := ""
	if len(in.args) > 0 {
		topic = in.args[0]
	}
	unclean := in.on("unclean")
	if unclean && in.on("preferred") {
		return nil, usageNext("Choose one of them.", "--preferred and --unclean are different elections")
	}
	parts, err := in.client.ToElect(in, topic, unclean)
	if err != nil {
		return nil, err
	}
	if len(parts) == 0 {
		return said(parts, "Nothing to elect."), in.waitingForPreferred(topic)
	}
	if unclean {
		in.noteRecoveries(topic)
	}
	if in.dryRun {
		return &result{data: parts, tail: []string{"Nothing has changed."}}, nil
	}
	if unclean {
		p := &change.Plan{Risk: change.Loses, Name: cmp.Or(topic, "all"),
			Effect:   "Records that the new leaders lack are lost.",
			Question: "Run an unclean leader election for " + klammapi.Plural(len(parts), "partition") + "?"}
		if err := in.agreeAbout(p, topicsOf(parts, func(p ops.PartitionState) string { return p.Topic })...); err != nil {
			return nil, err
		}
	}
	moved, err := in.client.Elect(in, parts, unclean)
	if err == nil {
		err = in.waitingForPreferred(topic)
	}
	return said(moved, "Elected a new leader for %d of %s.", moved, klammapi.Plural(len(parts), "partition")), err
}

// waitingForPreferred returns an error if a preferred election has left out partitions, because their preferred brokers
// are not in sync.
func (in *input) waitingForPreferred(topic string) error {
	if in.on("unclean") {
		return nil
	}
	parts, err := in.client.Partitions(in, topic)
	var brokers klammapi.Brokers
	for _, p := range parts {
		if len(p.Copies) > 0 && (p.Leader < 0 || !slices.Contains(p.InSync, p.Copies[0])) {
			brokers = append(brokers, p.Copies[0])
		}
	}
	if err != nil || len(brokers) == 0 {
		return err
	}
	waiting := klammapi.Plural(len(brokers), "partition")
	slices.Sort(brokers)
	return &ops.Error{Kind: ops.Partial, Text: fmt.Sprintf("%s must wait until broker %s is in sync", waiting, slices.Compact(brokers)), Next: "See them: klamm partition list --under-replicated"}
}

func showCluster(in *input) (*result, error) {
	c, err := in.client.Overview(in)
	if err != nil {
		return nil, err
	}
	r := &result{data: c, rows: []struct{}{}, head: []string{"Cluster " + c.ID}}
	add := func(label, format string, args ...any) {
		r.head = append(r.head, fmt.Sprintf("  %-11s %s", label, fmt.Sprintf(format, args...)))
	}
	add("brokers", "%s", c.Brokers)
	if c.Controller < 0 {
		add("controller", "none now")
	} else {
		add("controller", "broker %d", c.Controller)
	}
	add("topics", "%s with %s", klammapi.Plural(c.Topics, "topic"), klammapi.Plural(c.Partitions, "partition"))
	if c.Bytes >= 0 {
		add("size", "%s, all replicas counted", c.Bytes)
	}
	if c.Problems > 0 {
		add("problem", "%s with problems: klamm doctor", klammapi.Plural(c.Problems, "partition"))
	}
	return r, nil
}

func showClusterVersion(in *input) (*result, error) {
	v, err := in.client.ClusterVersion(in)
	if err != nil {
		return nil, err
	}
	r := &result{data: v, rows: v.Brokers, head: []string{fmt.Sprintf("The cluster has version %d. Its brokers need klamm %s or later.", v.Version, v.Release)}}
	if newest := v.Newest().Supports; newest > v.Version {
		r.tail = []string{fmt.Sprintf("It rises to %d when all brokers support that, unless "+
			"klamm.cluster.version.max prevents it.", newest)}
	}
	return r, nil
}
