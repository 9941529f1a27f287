package kafkatool

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func (c *call) client() *kgo.Client {
	if c.conn == nil {
		panic("a tool without a cluster asks one")
	}
	return c.conn
}

var getOffsetsTool = tool{name: "kafka-get-offsets.sh", does: "print the offsets of partitions", run: getOffsets, options: []option{
	bootstrapOption, configOption, {name: "broker-list", arg: "host:port", help: "The old name of --bootstrap-server."},
	{name: "exclude-internal-topics", help: "Leave internal topics out."},
	{name: "partitions", arg: "ids", help: "Partitions, separated by commas."},
	{name: "time", arg: "timestamp", help: "Milliseconds, or latest (-1), earliest (-2), max-timestamp (-3), earliest-local (-4), latest-tiered (-5)."},
	{name: "topic", arg: "expression", help: "Topics, as a list of expressions."},
	{name: "topic-partitions", arg: "topic:p1-p2,...", help: "Topics with partitions."},
}}

var offsetNames = map[string]string{"latest": "-1", "earliest": "-2", "max-timestamp": "-3", "earliest-local": "-4", "latest-tiered": "-5"}

func getOffsets(c *call) error {
	match, err := c.partitionFilter()
	if err != nil {
		return err
	}
	details, err := c.adm.ListTopicsWithInternal(c)
	if err != nil {
		return err
	}
	var topics []string
	for name, d := range details {
		if d.IsInternal && c.has("exclude-internal-topics") || !slices.ContainsFunc(d.Partitions.Numbers(), func(p int32) bool { return match(name, p) }) {
			delete(details, name)
			continue
		}
		topics = append(topics, name)
	}
	if len(topics) == 0 {
		return says("Could not match any topic-partitions with the specified filters")
	}
	when := c.value("time")
	if n, ok := offsetNames[when]; ok {
		when = n
	}
	list := map[string]func() (kadm.ListedOffsets, error){
		"": func() (kadm.ListedOffsets, error) { return c.adm.ListEndOffsets(c, topics...) }, "-1": func() (kadm.ListedOffsets, error) { return c.adm.ListEndOffsets(c, topics...) },
		"-2": func() (kadm.ListedOffsets, error) { return c.adm.ListStartOffsets(c, topics...) }, "-3": func() (kadm.ListedOffsets, error) { return c.adm.ListMaxTimestampOffsets(c, topics...) },
		"-4": func() (kadm.ListedOffsets, error) { return c.adm.ListLocalLogStartOffsets(c, topics...) }, "-5": func() (kadm.ListedOffsets, error) { return c.adm.ListLatestRemoteOffsets(c, topics...) },
	}[when]
	if list == nil {
		ms, err := strconv.ParseInt(when, 10, 64)
		if err != nil {
			return says("Malformed time argument %s. Please use -1 or latest / -2 or earliest / -3 or max-timestamp / -4 or earliest-local / -5 or latest-tiered, or a specified long format timestamp", when)
		}
		list = func() (kadm.ListedOffsets, error) { return c.adm.ListOffsetsAfterMilli(c, ms, topics...) }
	}
	offsets, err := list()
	if err != nil && len(offsets) == 0 {
		return err
	}
	for _, d := range details.Sorted() {
		for _, p := range d.Partitions.Sorted() {
			if !match(d.Topic, p.Partition) {
				continue
			}
			o, ok := offsets.Lookup(d.Topic, p.Partition)
			switch {
			case !ok || o.Err != nil:
				c.errorf("Skip getting offsets for topic-partition %s-%d due to error: %s\n", d.Topic, p.Partition, exception(cmp.Or(o.Err, err, errNoAnswer), ""))
			case o.Offset < 0:
				c.printf("%s:%d:\n", d.Topic, p.Partition)
			default:
				c.printf("%s:%d:%d\n", d.Topic, p.Partition, o.Offset)
			}
		}
	}
	return nil
}

// partitionFilter returns the choice that --topic, --partitions and --topic-partitions make.
func (c *call) partitionFilter() (func(string, int32) bool, error) {
	if list := c.value("topic-partitions"); list != "" {
		type rule struct {
			topic    *regexp.Regexp
			from, to int64 // to is not included
		}
		var rules []rule
		for _, text := range strings.Split(list, ",") {
			name, span, some := strings.Cut(text, ":")
			if name == "" {
				name = ".*"
			}
			re, err := regexp.Compile("^(?:" + name + ")$")
			if err != nil {
				return nil, err
			}
			r := rule{re, 0, 1 << 31}
			if some && span != "" {
				from, to, isSpan := strings.Cut(span, "-")
				if from != "" {
					if r.from, err = strconv.ParseInt(from, 10, 32); err != nil {
						return nil, err
					}
				}
				if !isSpan {
					r.to = r.from + 1
				} else if to != "" {
					if r.to, err = strconv.ParseInt(to, 10, 32); err != nil {
						return nil, err
					}
				}
			}
			rules = append(rules, r)
		}
		return func(topic string, p int32) bool {
			return slices.ContainsFunc(rules, func(r rule) bool { return r.topic.MatchString(topic) && int64(p) >= r.from && int64(p) < r.to })
		}, nil
	}
	re := regexp.MustCompile("")
	if text := c.value("topic"); text != "" {
		var err error
		if re, err = regexp.Compile("^(?:" + strings.ReplaceAll(text, ",", "|") + ")$"); err != nil {
			return nil, err
		}
	}
	var only []int32
	for _, text := range strings.Split(c.value("partitions"), ",") {
		if text == "" {
			continue
		}
		p, err := strconv.ParseInt(strings.TrimSpace(text), 10, 32)
		if err != nil {
			return nil, fmt.Errorf("--partitions expects a comma separated list of numeric partition ids, but received: %s", c.value("partitions"))
		}
		only = append(only, int32(p))
	}
	return func(topic string, p int32) bool {
		return re.MatchString(topic) && (len(only) == 0 || slices.Contains(only, p))
	}, nil
}

var deleteRecordsTool = tool{name: "kafka-delete-records.sh", does: "delete records of partitions up to an offset", check: checkDeleteRecordsOptions, run: deleteRecords, options: []option{
	bootstrapOption, configOption, {name: "offset-json-file", arg: "file", help: `REQUIRED: {"partitions": [{"topic": "t", "partition": 0, "offset": 7}], "version": 1}`},
}}

func checkDeleteRecordsOptions(a *arguments) error {
	return a.require("offset-json-file")
}

func deleteRecords(c *call) error {
	in, err := readPlan(c.value("offset-json-file"), "offset")
	if err != nil {
		return err
	}
	var offsets kadm.Offsets
	for _, p := range in.Partitions {
		offsets.AddOffset(p.Topic, p.Partition, p.Offset, -1)
	}
	c.printf("Executing records delete operation\n")
	resp, err := c.adm.DeleteRecords(c, offsets)
	if err != nil && len(resp) == 0 {
		return err
	}
	for _, r := range resp.Sorted() {
		var ke *kerr.Error
		if errors.As(r.Err, &ke) {
			c.logged("ERROR", "org.apache.kafka.clients.admin.internals.DeleteRecordsHandler",
				"[AdminClient clientId=adminclient-1] DeleteRecords request for topic partition %s-%d failed due to an unexpected error %s", r.Topic, r.Partition, ke.Message)
		}
	}
	c.printf("Records delete operation completed:\n")
	for _, p := range offsets.Sorted() {
		if r, answered := resp.Lookup(p.Topic, p.Partition); !answered || r.Err != nil {
			c.printf("partition: %s-%d\terror: %s\n", p.Topic, p.Partition, exception(cmp.Or(r.Err, err, errNoAnswer), ""))
		} else {
			c.printf("partition: %s-%d\tlow_watermark: %d\n", r.Topic, r.Partition, r.LowWatermark)
		}
	}
	if err != nil {
		return exit(1)
	}
	return nil
}

var logDirsTool = tool{name: "kafka-log-dirs.sh", does: "print the contents of the log dirs of brokers", run: describeLogDirs, options: []option{
	bootstrapOption, configOption, {name: "describe", help: "Describe the log dirs."},
	{name: "broker-list", arg: "ids", help: "Brokers, separated by commas."}, {name: "topic-list", arg: "topics", help: "Topics, separated by commas."},
}}

type (
	dirPartition struct {
		Partition string `json:"partition"`
		Size      int64  `json:"size"`
		OffsetLag int64  `json:"offsetLag"`
		IsFuture  bool   `json:"isFuture"`
	}
	logDir struct {
		Partitions []dirPartition `json:"partitions"`
		Error      *string        `json:"error"`
		LogDir     string         `json:"logDir"`
	}
	brokerDirs struct {
		Broker  int32    `json:"broker"`
		LogDirs []logDir `json:"logDirs"`
	}
)

func describeLogDirs(c *call) error {
	if err := c.require("describe"); err != nil {
		return err
	}
	var topics, brokers []string
	if v := c.value("topic-list"); v != "" {
		topics = strings.Split(v, ",")
	}
	if v := c.value("broker-list"); v != "" {
		brokers = strings.Split(v, ",")
	}
	c.printf("Querying brokers for log directories information\n")
	all, err := c.adm.DescribeAllLogDirs(c, nil)
	if err != nil && (len(all) == 0 || len(brokers) == 0) {
		return err
	}
	out := struct {
		Brokers []brokerDirs `json:"brokers"`
		Version int          `json:"version"`
	}{Brokers: []brokerDirs{}, Version: 1}
	var ids []string
	for _, id := range slices.Sorted(maps.Keys(all)) {
		if len(brokers) > 0 && !slices.Contains(brokers, strconv.Itoa(int(id))) {
			continue
		}
		ids = append(ids, strconv.Itoa(int(id)))
		b := brokerDirs{Broker: id, LogDirs: []logDir{}}
		for _, d := range all[id].Sorted() {
			dir := logDir{LogDir: d.Dir, Partitions: []dirPartition{}}
			if d.Err != nil {
				dir.Error = kmsg.StringPtr(exception(d.Err, ""))
			}
			for _, p := range d.Topics.Sorted() {
				if len(topics) == 0 || slices.Contains(topics, p.Topic) {
					dir.Partitions = append(dir.Partitions, dirPartition{fmt.Sprintf("%s-%d", p.Topic, p.Partition), p.Size, p.OffsetLag, p.IsFuture})
				}
			}
			b.LogDirs = append(b.LogDirs, dir)
		}
		out.Brokers = append(out.Brokers, b)
	}
	if missing := slices.DeleteFunc(brokers, func(id string) bool { return slices.Contains(ids, id) }); len(missing) > 0 {
		return says("ERROR: These brokers of --broker-list do not exist or do not answer: %s", strings.Join(missing, ","))
	}
	c.printf("Received log directory information from brokers %s\n", strings.Join(ids, ","))
	return json.NewEncoder(c.stdout).Encode(out)
}
