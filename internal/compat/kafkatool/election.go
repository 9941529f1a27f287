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
)

var electionTool = tool{name: "kafka-leader-election.sh", does: "elect leaders of partitions", check: checkElectionOptions, run: electLeaders, options: []option{
	{name: "admin.config", newName: "command-config", client: true, arg: "config file", help: "Properties of the client."},
	{name: "all-topic-partitions", help: "All partitions that are eligible."}, bootstrapOption,
	{name: "election-type", arg: "PREFERRED|UNCLEAN", help: "REQUIRED: the preferred replica, or one that may lack records."},
	{name: "partition", arg: "id", bits: 32, help: "The partition."}, {name: "path-to-json-file", arg: "file", help: `{"partitions": [{"topic": "t", "partition": 1}]}`},
	{name: "topic", arg: "name", help: "The topic."},
}}

func checkElectionOptions(a *arguments) error {
	err := a.exactlyOne("One and only one of the following options is required: topic, all-topic-partitions, path-to-json-file",
		"topic", "all-topic-partitions", "path-to-json-file")
	return cmp.Or(a.require("election-type"), err, a.needs("partition", "topic"))
}

func electLeaders(c *call) error {
	kind := strings.ToUpper(strings.TrimSpace(c.value("election-type")))
	how := kadm.ElectPreferredReplica
	switch kind {
	case "UNCLEAN":
		how = kadm.ElectLiveReplica
	case "PREFERRED":
	default:
		return usage("Cannot parse argument '%s' of option election-type", c.value("election-type"))
	}
	var set kadm.TopicsSet
	switch {
	case c.has("topic"):
		p := c.number("partition", -1)
		if p < 0 {
			return usage("Missing required option(s): partition")
		}
		set = kadm.TopicsSet{}
		set.Add(c.value("topic"), int32(p))
	case c.has("path-to-json-file"):
		plan, err := readPlan(c.value("path-to-json-file"))
		if err != nil || len(plan.Partitions) == 0 { // kadm takes an empty set for all partitions
			return err
		}
		set = kadm.TopicsSet{}
		for _, p := range plan.Partitions {
			set.Add(p.Topic, p.Partition)
		}
	}
	resp, err := c.adm.ElectLeaders(c, how, set)
	if errors.Is(err, kerr.ClusterAuthorizationFailed) {
		c.printf("Not authorized to perform leader election\n")
	}
	if err != nil {
		return err
	}
	var done, unneeded []string
	type failure struct{ partition, text string }
	var failed []failure
	for _, topic := range slices.Sorted(maps.Keys(resp)) {
		for _, p := range slices.Sorted(maps.Keys(resp[topic])) {
			name := fmt.Sprintf("%s-%d", topic, p)
			switch r := resp[topic][p]; {
			case r.Err == nil:
				done = append(done, name)
			case errors.Is(r.Err, kerr.ElectionNotNeeded):
				unneeded = append(unneeded, name)
			default:
				failed = append(failed, failure{name, exception(r.Err, r.ErrMessage)})
			}
		}
	}
	if len(done) > 0 {
		c.printf("Successfully completed leader election (%s) for partitions %s\n", kind, strings.Join(done, ", "))
	}
	if len(unneeded) > 0 {
		c.printf("Valid replica already elected for partitions %s\n", strings.Join(unneeded, ", "))
	}
	if len(failed) == 0 {
		return nil
	}
	for _, f := range failed {
		c.printf("Error completing leader election (%s) for partition: %s: %s\n", kind, f.partition, f.text)
	}
	text := fmt.Sprintf("%d replica(s) could not be elected", len(failed))
	c.errorf("%s\n%s: %s\n", text, serverError("AdminCommandFailedException"), text)
	for _, f := range failed {
		c.errorf("\tSuppressed: %s\n", f.text)
	}
	return exit(1)
}
