package kafkatool

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/lazy"
	"klamm/internal/base/textfile"
)

var getOffsetsTool = tool{name: "kafka-get-offsets.sh", does: "print the offsets of partitions", clientID: "GetOffsetShell", check: checkGetOffsetsOptions, run: getOffsets, report: reportGetOffsetsError, options: []option{
	bootstrapOption, configOption, {name: "broker-list", arg: "host:port", help: "The old name of --bootstrap-server."},
	{name: "exclude-internal-topics", help: "Leave internal topics out."},
	{name: "partitions", arg: "ids", help: "Partitions, separated by commas."},
	{name: "time", arg: "timestamp", help: "Milliseconds, or latest (-1), earliest (-2), max-timestamp (-3), earliest-local (-4), latest-tiered (-5), earliest-pending-upload (-6)."},
	{name: "topic", arg: "expression", help: "Topics, as a list of expressions."},
	{name: "topic-partitions", arg: "topic:p1-p2,...", help: "Topics with partitions."},
}}

// The times that stand for the ends of a log.
const (
	latestOffset   = -1
	earliestOffset = -2
)

var offsetNames = map[string]int64{"latest": latestOffset, "earliest": earliestOffset, "max-timestamp": -3, "earliest-local": -4,
	"latest-tiered": -5, "earliest-pending-upload": -6}

func checkGetOffsetsOptions(a *arguments) error {
	if a.has("topic-partitions") && a.count("topic", "partitions") > 0 {
		return says("Error occurred: --topic-partitions cannot be used with --topic or --partitions")
	}
	return nil
}

func reportGetOffsetsError(c *call, err error) { c.errorf("Error occurred: %s\n", errorText(err)) }

func getOffsets(c *call) error {
	when, named := offsetNames[strings.TrimSpace(cmp.Or(c.value("time"), "latest"))]
	if !named {
		var err error
		if when, err = textfile.Int(c.value("time"), 64); err != nil {
			return says("Malformed time argument %s. Please use -1 or latest / -2 or earliest / -3 or max-timestamp / -4 or earliest-local / -5 or latest-tiered, or a specified long format timestamp", c.value("time"))
		}
	}
	rules, err := c.partitionRules()
	if err != nil {
		return err
	}
	details, err := c.adm.ListTopicsWithInternal(c)
	if err != nil {
		return err
	}
	var set kadm.TopicsSet
	details.EachPartition(func(p kadm.PartitionDetail) {
		matches := func(r partitionRule) bool {
			return r.from <= p.Partition && p.Partition < r.to && r.topic.MatchString(p.Topic)
		}
		if slices.ContainsFunc(rules, matches) && !(details[p.Topic].IsInternal && c.has("exclude-internal-topics")) {
			set.Add(p.Topic, p.Partition)
		}
	})
	if len(set) == 0 {
		return says("Could not match any topic-partitions with the specified filters")
	}
	byName := map[string]kadm.ListedOffset{} // Kafka's tool sorts by this name, so partition 10 comes before 2
	c.listOffsets(set, when).Each(func(o kadm.ListedOffset) { byName[fmt.Sprintf("%s-%d", o.Topic, o.Partition)] = o })
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		if o := byName[name]; o.Err != nil {
			c.errorf("Skip getting offsets for topic-partition %s due to error: %s\n", name, exception(o.Err, ""))
		} else if o.Offset >= 0 {
			c.printf("%s:%d:%d\n", o.Topic, o.Partition, o.Offset)
		}
	}
	return nil
}

// listOffsets returns an entry for each partition of the set. Its offset is -1 after an error, and if the partition has
// no record for the time. kadm would return the end of the log instead.
func (c *call) listOffsets(set kadm.TopicsSet, when int64) kadm.ListedOffsets {
	listed := kadm.ListedOffsets{}
	req := kmsg.NewPtrListOffsetsRequest()
	for _, t := range set.Sorted() {
		listed[t.Topic] = map[int32]kadm.ListedOffset{}
		topic := kmsg.ListOffsetsRequestTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			listed[t.Topic][p] = kadm.ListedOffset{Topic: t.Topic, Partition: p, Offset: -1, Err: errNoAnswer}
			partition := kmsg.NewListOffsetsRequestTopicPartition()
			partition.Partition, partition.Timestamp = p, when
			topic.Partitions = append(topic.Partitions, partition)
		}
		req.Topics = append(req.Topics, topic)
	}
	if len(req.Topics) == 0 {
		return listed
	}
	note := func(topic string, p int32, offset int64, err error) {
		if _, asked := listed[topic][p]; asked {
			listed[topic][p] = kadm.ListedOffset{Topic: topic, Partition: p, Offset: offset, Err: err}
		}
	}
	for _, shard := range c.client().RequestSharded(c, req) {
		if shard.Err != nil {
			for _, t := range shard.Req.(*kmsg.ListOffsetsRequest).Topics {
				for _, p := range t.Partitions {
					note(t.Topic, p.Partition, -1, shard.Err)
				}
			}
			continue
		}
		for _, t := range shard.Resp.(*kmsg.ListOffsetsResponse).Topics {
			for _, p := range t.Partitions {
				note(t.Topic, p.Partition, p.Offset, kerr.ErrorForCode(p.ErrorCode))
			}
		}
	}
	return listed
}

// partitionRule selects some partitions of the topics that match. to is not included.
type partitionRule struct {
	topic    *regexp.Regexp
	from, to int32
}

// partitionRules returns the choice that --topic, --partitions and --topic-partitions make.
func (c *call) partitionRules() (rules []partitionRule, _ error) {
	if c.has("topic-partitions") {
		for _, text := range split(c.value("topic-partitions"), ",") {
			rule, err := parsePartitionRule(text)
			if err != nil {
				return nil, err
			}
			rules = append(rules, rule)
		}
		return rules, nil
	}
	topic, err := c.topicFilter()
	if err != nil || c.value("partitions") == "" {
		return []partitionRule{{topic, 0, math.MaxInt32}}, err
	}
	partitions, err := numbers(c.value("partitions"))
	if err != nil {
		return nil, says("--partitions expects a comma separated list of numeric partition ids, but received: %s", c.value("partitions"))
	}
	for _, p := range partitions {
		rules = append(rules, partitionRule{topic, p, p + 1})
	}
	return rules, nil
}

var partitionRuleForm = lazy.Regexp(`^([^:]*)(?::(\d{0,9})(-(\d{0,10}))?)?$`)

// parsePartitionRule reads topic, topic:1 or topic:1-3. Each part can be left out.
func parsePartitionRule(text string) (partitionRule, error) {
	m := partitionRuleForm().FindStringSubmatch(strings.TrimSpace(text))
	if m == nil {
		return partitionRule{}, says("Invalid rule specification: %s", text)
	}
	from, _ := strconv.ParseInt(m[2], 10, 32) // 0 if it is left out
	to := int64(math.MaxInt32)
	if m[4] != "" {
		to, _ = strconv.ParseInt(m[4], 10, 32) // the highest number if it is too high
	} else if m[3] == "" && m[2] != "" {
		to = from + 1
	}
	topic, err := includeList(cmp.Or(m[1], ".*"))
	return partitionRule{topic, int32(from), int32(to)}, err
}
