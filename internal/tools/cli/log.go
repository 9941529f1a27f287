package cli

import (
	"fmt"

	"klamm/internal/klammapi"

	"github.com/spf13/pflag"
)

func logCommands() []Command {
	return []Command{
		{Path: "log dirs", Args: "[BROKER]", Max: 1, Short: "List the directories in which brokers keep partitions, with their size and free space", Example: "klamm log dirs 2",
			Run: func(in *input) (*result, error) {
				broker := int32(-1)
				if len(in.args) > 0 {
					var err error
					if broker, err = brokerID(in.args[0]); err != nil {
						return nil, err
					}
				}
				dirs, err := in.client.LogDirs(in, broker)
				r := &result{data: dirs}
				if err == nil && len(dirs) == 0 {
					r.head = []string{"No broker reported its directories. You need the permission to describe the cluster."}
				}
				return done(r, err)
			}},
		{Path: "log move", Args: "TOPIC", Min: 1, Max: 1, Short: "Move a topic's partitions on one broker to another of its directories",
			Long: "The broker copies the partitions while they are in use. klamm log dirs shows the running copies.", Example: "klamm log move orders --broker 2 --to /disk2/kafka",
			Changes: true, Complete: topicNames, Run: moveLog,
			Flags: func(f *pflag.FlagSet) {
				f.Int32("broker", -1, "the broker (required)")
				f.String("to", "", "the directory, as in klamm log dirs (required)")
				f.Int32SliceP("partition", "p", nil, "only these partitions")
			}},
	}
}

func moveLog(in *input) (*result, error) {
	broker, err := in.flags.GetInt32("broker")
	if err != nil {
		return nil, err
	}
	partitions, err := in.flags.GetInt32Slice("partition")
	if err != nil {
		return nil, err
	}
	topic, dir := in.args[0], in.str("to")
	if broker < 0 || dir == "" {
		return nil, usageNext("For example: klamm log move orders --broker 2 --to /disk2/kafka", "--broker and --to are needed")
	}
	n, err := in.client.MoveToLogDir(in, topic, partitions, broker, dir, in.dryRun)
	switch {
	case err != nil:
		return nil, err
	case n == 0:
		return said(n, "Broker %d has no such partition of %s in another directory. Nothing has changed.", broker, topic), nil
	case in.dryRun:
		return said(n, "Would move %s of %s. Nothing has changed.", klammapi.Plural(n, "partition"), topic), nil
	}
	return said(n, "Moving %s of %s to %s. Progress: klamm log dirs %d", klammapi.Plural(n, "partition"), topic, dir, broker), nil
}

// brokerID reads the id of a broker.
func brokerID(text string) (int32, error) {
	var id int32
	if _, err := fmt.Sscanf(text, "%d", &id); err != nil || id < 0 || fmt.Sprint(id) != text {
		return 0, usageNext("klamm broker list shows the ids.", "%q is not the id of a broker", text)
	}
	return id, nil
}
