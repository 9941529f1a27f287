package cli

import (
	"math"
	"slices"

	"github.com/spf13/pflag"

	"klamm/internal/tools/change"
	"klamm/internal/tools/ops"
)

func alterCommand() Command {
	return Command{Path: "topic alter", Args: "TOPIC [KEY=VALUE...]", Min: 1, Max: -1,
		Short:   "Change the settings of a topic, or its number of partitions",
		Example: "klamm topic alter orders --config retention.ms=14d\nklamm topic alter orders --partitions 24",
		Changes: true, Complete: topicThenKeys, Run: alterTopic,
		Flags: func(f *pflag.FlagSet) {
			f.StringArray("config", nil, "a setting as `KEY=VALUE`; repeatable")
			alias(f, "config", "set")
			f.StringSlice("delete-config", nil, "remove the settings with these `KEYS`")
			alias(f, "delete-config", "delete")
			f.IntP("partitions", "p", 0, "the new number of partitions")
			purgeFlag(f)
		}}
}

func addPartitionsCommand() Command {
	return Command{Path: "topic add-partitions", Args: "TOPIC", Min: 1, Max: 1, Short: "Add partitions to a topic",
		Long:    "The key of a record decides its partition. With more partitions, many keys map to different ones.",
		Example: "klamm topic add-partitions orders --num 12", Changes: true, Complete: topicNames, Run: addPartitions,
		Flags: func(f *pflag.FlagSet) { f.IntP("num", "n", 0, "the number of partitions to add (required)") }}
}

func alterTopic(in *input) (*result, error) {
	set, err := keyValues(slices.Concat(in.args[1:], in.list("config")))
	if err != nil {
		return nil, err
	}
	unset, partitions := must(in.flags.GetStringSlice("delete-config")), in.num("partitions")
	switch hasSettings := len(set)+len(unset) > 0; {
	case partitions > 0 && (hasSettings || in.on("purge")):
		return nil, usageNext("Run the command once for each.", "partitions and settings cannot change together")
	case partitions > 0:
		return growTopic(in, partitions)
	case !hasSettings:
		return nil, usageNext("For example: klamm topic alter orders --config retention.ms=14d", "no change is given")
	}
	return changeSettings(in, ops.Configurable{Topic: in.args[0]}, set, unset)
}

func addPartitions(in *input) (*result, error) {
	more := in.num("num")
	if more == 0 {
		return nil, usageNext("For example: klamm topic add-partitions orders --num 12", "--num is missing")
	}
	t, err := in.client.Topic(in, in.args[0])
	if err != nil {
		return nil, err
	}
	return growTopic(in, min(len(t.Partitions)+more, math.MaxInt32))
}

func growTopic(in *input, total int) (*result, error) {
	topic := in.args[0]
	p, err := change.GrowTopic(in, in.client, topic, total)
	if err != nil {
		return nil, err
	}
	if in.dryRun {
		return said(total, "Would grow %s from %d to %d partitions. Nothing has changed.", topic, p.Data, total), nil
	}
	made, err := in.agreeAndCarryOut(worded(p, "Many keys will map to different partitions afterwards. Continue?"))
	if err != nil {
		return nil, err
	}
	return said(total, "%s", made.Text), nil
}
