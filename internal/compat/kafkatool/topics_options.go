package kafkatool

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/lazy"
	"klamm/internal/config"
)

// topicsOptionTable has all options, in the order of the help.
var topicsOptionTable = []option{
	{name: "list", help: "Print the names of all topics, or of those that --topic matches."},
	{name: "create", help: "Create the topic --topic."},
	{name: "describe", help: "Show topics with their partitions, replicas and settings."},
	{name: "alter", help: "Add partitions, up to the number in --partitions."},
	{name: "delete", help: "Delete the topics that --topic matches."},

	bootstrapOption, configOption, zooKeeperOption,
	{name: "web", arg: "host:port", help: "With --list and --describe: the HTTP listener of a broker. Topics that are being deleted are named too."},

	{name: "topic", arg: "name", help: "The topic. Except with --create, a list of regular expressions for whole names, separated by commas (write a dot as '\\.')."},
	{name: "topic-id", arg: "id", help: "With --describe: the topic by its id."},
	{name: "exclude-internal", help: "With --list and --describe: leave internal topics out."},
	{name: "if-exists", help: "With --alter, --delete and --describe: succeed if no topic matches."},
	{name: "if-not-exists", help: "With --create: succeed if the topic exists."},
	{name: "force", help: "With --delete: do not ask for confirmation if --topic matches several topics. Without a terminal there is no question."},

	{name: "partitions", arg: "n", bits: 32, help: "Number of partitions; the default is the broker's. If you add some later, keys move to other partitions."},
	{name: "replication-factor", arg: "n", bits: 32, help: "With --create: number of replicas of each partition; the default is the broker's."},
	{name: "replica-assignment", arg: "a:b,c:d,...", help: "Brokers of each partition, the preferred leader first; by default the cluster chooses."},
	{name: "config", arg: "name=value", many: true, help: "With --create: a setting of the topic; repeatable."},
	{name: "delete-config", arg: "name", many: true, help: "Refused, as by Kafka's tool. Use kafka-configs.sh --alter --delete-config."},

	{name: "under-replicated-partitions", help: "Only partitions with replicas out of sync."},
	{name: "unavailable-partitions", help: "Only partitions without a live leader."},
	{name: "under-min-isr-partitions", help: "Only partitions with fewer replicas in sync than min.insync.replicas."},
	{name: "at-min-isr-partitions", help: "Only partitions with exactly min.insync.replicas in sync."},
	{name: "topics-with-overrides", help: "Only topics with settings of their own, without their partitions."},
	{name: "partition-size-limit-per-response", arg: "n", bits: 32, help: noEffect},
}

// topicsNotes ends the help.
func topicsNotes() string {
	var names []string
	for _, d := range config.TopicKeys() {
		names = append(names, d.Name)
	}
	return "Settings for --config: " + strings.Join(names, ", ")
}

var (
	topicsActions = []string{"list", "create", "delete", "alter", "describe"}
	reportOptions = []string{"under-replicated-partitions", "unavailable-partitions", "under-min-isr-partitions", "at-min-isr-partitions"}
)

// checkTopicsOptions checks the options in the same order as Kafka's tool.
func checkTopicsOptions(a *arguments) error {
	const oneAction = "Command must include exactly one action: --list, --describe, --create, --alter or --delete"
	if len(a.raw) == 0 {
		return usage("Create, delete, describe, or change a topic.")
	}
	if err := a.exactlyOne(oneAction, topicsActions...); err != nil {
		return err
	}
	switch {
	case !a.has("bootstrap-server"):
		return says("--bootstrap-server must be specified\nAdd --bootstrap-server localhost:9092, or use 'klamm topic', which knows your contexts.")
	case a.count("create", "alter", "delete") > 0 && !a.has("topic"), a.has("describe") && a.has("if-exists") && a.count("topic", "topic-id") == 0:
		return a.require("topic")
	case a.has("alter") && a.has("config"):
		return usage(`Option combination "[[bootstrap-server], [config]]" can't be used with option "[alter]" ` +
			`(the kafka-configs CLI supports altering topic configs with a --bootstrap-server option)`)
	case a.has("alter") && !a.has("partitions"):
		return a.require("partitions")
	}
	return checkExclusiveTopicsOptions(a)
}

// checkExclusiveTopicsOptions follows TopicCommandOptions.checkInvalidArgs.
func checkExclusiveTopicsOptions(o *arguments) error {
	allBut := func(keep ...string) []string {
		return slices.DeleteFunc(slices.Clone(topicsActions), func(a string) bool { return slices.Contains(keep, a) })
	}
	type rule struct {
		option string
		not    []string
	}
	rules := []rule{
		{"config", []string{"describe", "list", "delete"}},
		{"delete-config", []string{"bootstrap-server"}},
		{"partitions", []string{"describe", "list", "delete"}},
		{"replication-factor", []string{"describe", "list", "delete", "alter"}},
		{"replica-assignment", []string{"describe", "list", "delete"}},
	}
	if o.has("create") {
		rules = append(rules, rule{"replica-assignment", []string{"partitions", "replication-factor"}})
	}
	for _, report := range reportOptions {
		rules = append(rules, rule{report, append(allBut("describe"), "topics-with-overrides")})
	}
	rules = append(rules,
		rule{"topics-with-overrides", append(allBut("describe"), reportOptions...)},
		rule{"if-exists", []string{"list", "create"}},
		rule{"if-not-exists", allBut("create")},
		rule{"exclude-internal", allBut("list", "describe")},
		rule{"web", allBut("list", "describe")},
	)
	for _, r := range rules {
		if err := o.excludes(r.option, r.not...); err != nil {
			return err
		}
	}
	return nil
}

// topicFilter returns the expression of --topic. Without the option, all topics match.
func (a *arguments) topicFilter() (*regexp.Regexp, error) {
	if !a.has("topic") {
		return includeList(".*")
	}
	return includeList(a.value("topic"))
}

var configParts = lazy.Regexp(`\s*=\s*`)

// configs parses --config, and checks names and values like the broker.
func (t *topicsTool) configs() ([]kmsg.CreateTopicsRequestTopicConfig, error) {
	set := map[string]*string{}
	var out []kmsg.CreateTopicsRequestTopicConfig
	for _, text := range t.all("config") {
		parts := withoutEmptyEnd(configParts().Split(text, -1))
		if len(parts) != 2 {
			return nil, illegalArgument(`requirement failed: Invalid topic config: all configs to be added must be in the format "key=val".`)
		}
		name, value := strings.TrimSpace(parts[0]), strings.TrimSpace(parts[1])
		if set[name] == nil {
			out = append(out, kmsg.CreateTopicsRequestTopicConfig{Name: name})
		}
		set[name] = &value
	}
	for i := range out {
		out[i].Value = set[out[i].Name]
	}
	if _, err := config.NewDynamic(config.Default()).ValidateTopic(set); err != nil {
		class := kafkaError("InvalidConfigurationException")
		if strings.HasPrefix(err.Message, "Invalid value ") {
			class = "org.apache.kafka.common.config.ConfigException"
		}
		return nil, &failure{class: class, message: err.Message}
	}
	return out, nil
}

// assignment parses --replica-assignment: the replicas of each partition in order, such as 0:1,1:2.
func (t *topicsTool) assignment() ([][]int32, error) {
	if t.value("replica-assignment") == "" {
		return nil, nil
	}
	var out [][]int32
	for i, list := range split(t.value("replica-assignment"), ",") {
		replicas, err := parseIDs(split(list, ":"))
		if err != nil {
			return nil, err
		}
		if twice := duplicates(replicas); len(twice) > 0 {
			return nil, refusedPlan("Partition replica lists may not contain duplicate entries: %s", join(twice, ","))
		}
		out = append(out, replicas)
		if len(replicas) != len(out[0]) {
			return nil, &failure{class: serverError("AdminOperationException"), message: fmt.Sprintf("Partition %d has different replication factor: [%s]", i, join(replicas, ", "))}
		}
	}
	return out, nil
}
