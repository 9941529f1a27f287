package kafkatool

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/lazy"
	"klamm/internal/protocol/config"
	"klamm/internal/tools/clientprops"
)

// kafkaVersion is the release of Kafka whose tools these replace. --version prints it, because scripts may check it.
const kafkaVersion = "3.9.1"

var internalTopics = []string{"__consumer_offsets", "__transaction_state"}

var (
	topicsActions = []string{"list", "create", "delete", "alter", "describe"}
	reportOptions = []string{"under-replicated-partitions", "unavailable-partitions", "under-min-isr-partitions", "at-min-isr-partitions"}
)

// topicsOptions is a parsed and checked command line.
type topicsOptions struct {
	*arguments
	action           string // one of topicsActions
	requestTimeoutMs int32
}

// number returns the argument of a numeric option.
func (o *topicsOptions) number(name string) (int32, bool) {
	if !o.has(name) {
		return 0, false
	}
	n, _ := strconv.ParseInt(o.value(name), 10, 32) // parseTopicsOptions has checked it
	return int32(n), true
}

// usageError is an error in the options for which the tool prints the help.
type usageError struct{ message string }

func (e *usageError) Error() string { return e.message }

func topicsUsage(format string, args ...any) error { return &usageError{fmt.Sprintf(format, args...)} }

// optionError is an error in the options for which the tool prints only Kafka's text.
type optionError struct{ message string }

func (e *optionError) Error() string { return e.message }

func badOption(format string, args ...any) error { return &optionError{fmt.Sprintf(format, args...)} }

// parseTopicsOptions parses the arguments like Kafka's option parser, and checks them in the same order as Kafka's
// tool.
func parseTopicsOptions(args []string) (*topicsOptions, error) {
	given, err := parse(topicsOptionTable, args)
	var wrong wrongUsage
	if errors.As(err, &wrong) {
		return nil, explained(string(wrong))
	}
	o := &topicsOptions{arguments: given, requestTimeoutMs: defaultRequestTimeoutMs}
	if len(args) == 0 {
		return nil, topicsUsage("Create, delete, describe, or change a topic.")
	}
	if o.has("help") || o.has("version") {
		return o, nil
	}
	actions := slices.DeleteFunc(slices.Clone(topicsActions), func(a string) bool { return !o.has(a) })
	if len(actions) != 1 {
		return nil, topicsUsage("Command must include exactly one action: --list, --describe, --create, --alter or --delete")
	}
	o.action = actions[0]
	if err := o.checkRequired(); err != nil {
		return nil, err
	}
	if err := o.checkExclusive(); err != nil {
		return nil, err
	}
	return o, o.checkValues()
}

// explained adds the next step to the error for an unknown option.
func explained(text string) error {
	switch {
	case strings.HasPrefix(text, "zookeeper is not"):
		text += "\nKafka's tools have not had it since 3.0: give the address of a broker with --bootstrap-server"
	case strings.HasSuffix(text, "is not a recognized option"):
		text += "\n'klamm topics --help' lists the options"
	}
	return &optionError{text}
}

func (o *topicsOptions) checkRequired() error {
	if !o.has("bootstrap-server") {
		return badOption("--bootstrap-server must be specified")
	}
	if o.action == "describe" && o.has("if-exists") && !o.has("topic") && !o.has("topic-id") {
		return topicsUsage(`Missing required argument "[topic]"`)
	}
	if o.action != "list" && o.action != "describe" && !o.has("topic") {
		return topicsUsage(`Missing required argument "[topic]"`)
	}
	if o.action != "alter" {
		return nil
	}
	if o.has("config") {
		return topicsUsage(`Option combination "[[bootstrap-server], [config]]" can't be used with option "[alter]" ` +
			`(the kafka-configs CLI supports altering topic configs with a --bootstrap-server option)`)
	}
	if !o.has("partitions") {
		return topicsUsage(`Missing required argument "[partitions]"`)
	}
	return nil
}

// checkExclusive returns an error for options that exclude each other (Kafka: TopicCommandOptions.checkInvalidArgs).
func (o *topicsOptions) checkExclusive() error {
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
	if o.action == "create" {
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
	)
	for _, r := range rules {
		if err := o.excludes(r.option, r.not...); err != nil {
			return topicsUsage("%s", err)
		}
	}
	return nil
}

// checkValues checks each argument by itself.
func (o *topicsOptions) checkValues() error {
	for _, x := range topicsOptionTable {
		if err := o.once(x.name); err != nil && !x.many {
			return badOption("%s", err)
		}
		if !x.numeric {
			continue
		}
		if _, err := o.numberOfSize(x.name, 0, 32); err != nil {
			return badOption("%s", err)
		}
	}
	return nil
}

// includeList compiles --topic: expressions for whole names, separated by commas or bars (Kafka:
// TopicFilter.IncludeList).
func (o *topicsOptions) includeList() (func(string) bool, error) {
	if !o.has("topic") {
		return func(string) bool { return true }, nil
	}
	text := strings.NewReplacer(",", "|", " ", "").Replace(strings.TrimSpace(o.value("topic")))
	text = strings.Trim(text, `"'`)
	re, err := regexp.Compile(`^(?:` + text + `)$`)
	if err != nil {
		return nil, &failure{class: "java.lang.RuntimeException", message: text + " is an invalid regex.", cause: err}
	}
	return re.MatchString, nil
}

var configParts = lazy.Regexp(`\s*=\s*`)

// configs parses --config, and checks names and values like the broker.
func (o *topicsOptions) configs() ([]kmsg.CreateTopicsRequestTopicConfig, error) {
	set := map[string]*string{}
	var out []kmsg.CreateTopicsRequestTopicConfig
	for _, text := range o.values["config"] {
		parts := configParts().Split(text, -1)
		for len(parts) > 0 && parts[len(parts)-1] == "" {
			parts = parts[:len(parts)-1]
		}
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
func (o *topicsOptions) assignment() ([][]int32, error) {
	if o.value("replica-assignment") == "" {
		return nil, nil
	}
	var out [][]int32
	for i, list := range strings.Split(o.value("replica-assignment"), ",") {
		var replicas, twice []int32
		for _, text := range strings.Split(list, ":") {
			id, err := strconv.ParseInt(strings.TrimSpace(text), 10, 32)
			if err != nil {
				return nil, &failure{class: "java.lang.NumberFormatException", message: fmt.Sprintf("For input string: %q", strings.TrimSpace(text))}
			}
			if slices.Contains(replicas, int32(id)) && !slices.Contains(twice, int32(id)) {
				twice = append(twice, int32(id))
			}
			replicas = append(replicas, int32(id))
		}
		if len(twice) > 0 {
			return nil, &failure{class: serverError("AdminCommandFailedException"), message: "Partition replica lists may not contain duplicate entries: " + join(twice, ",")}
		}
		out = append(out, replicas)
		if len(replicas) != len(out[0]) {
			return nil, &failure{class: serverError("AdminOperationException"), message: fmt.Sprintf("Partition %d has different replication factor: [%s]", i, join(replicas, ", "))}
		}
	}
	return out, nil
}

func join(ids []int32, separator string) string {
	parts := make([]string, len(ids))
	for i, id := range ids {
		parts[i] = strconv.Itoa(int(id))
	}
	return strings.Join(parts, separator)
}

// commandConfig reads the file of --command-config.
func (o *topicsOptions) commandConfig() (map[string]string, error) {
	return clientprops.Read(o.value("command-config"))
}
