package kafkatool

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"math"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

var consoleConsumerTool = tool{name: "kafka-console-consumer.sh", does: "print the records of topics", clientID: "console-consumer", waits: true,
	check: checkConsumerOptions, run: consoleConsume, options: []option{
		bootstrapOption,
		{name: "consumer-property", newName: "command-property", arg: "name=value", many: true,
			help: "A property of the client. It overrides the file."},
		{name: "consumer.config", newName: "command-config", client: true, arg: "file", help: "Properties of the client."},
		{name: "enable-systest-events", help: noEffect},
		{name: "formatter", arg: "class", help: "Kafka's DefaultMessageFormatter, LoggingMessageFormatter, NoOpMessageFormatter or OffsetsMessageFormatter."},
		{name: "formatter-config", arg: "file", help: "A file with the keys of --property."},
		{name: "from-beginning", help: "Begin with the oldest record if the group has no offsets."},
		{name: "group", arg: "group", property: "group.id", help: "The consumer group."},
		{name: "include", arg: "expression", help: "Topics, as a regular expression."},
		{name: "isolation-level", arg: "level", property: "isolation.level", help: "read_committed or read_uncommitted."},
		{name: "key-deserializer", arg: "class", help: "One of Kafka's deserializers for strings and numbers."},
		{name: "max-messages", arg: "n", bits: 64, help: "Stop after this many records."},
		{name: "offset", arg: "offset", help: "With --partition: earliest, latest or a number."},
		{name: "partition", arg: "id", bits: 32, help: "The partition."},
		{name: "property", newName: "formatter-property", arg: "name=value", many: true,
			help: "print.timestamp, print.key, print.offset, print.epoch, print.partition, print.headers, print.value, " +
				"key.separator, line.separator, headers.separator, null.literal, key.deserializer, value.deserializer, headers.deserializer."},
		{name: "skip-message-on-error", help: "Continue after a record that a deserializer refuses."},
		{name: "timeout-ms", arg: "ms", bits: 64, help: "Stop when no record comes for this long."},
		{name: "topic", arg: "topic", help: "The topic."},
		{name: "value-deserializer", arg: "class", help: "One of Kafka's deserializers for strings and numbers."},
		{name: "whitelist", arg: "expression", help: "The old name of --include."},
		zooKeeperOption,
	}}

const consoleConsumerClass = "org.apache.kafka.tools.consumer.ConsoleConsumer"

func checkConsumerOptions(a *arguments) error {
	if (a.value("topic") == "") == (a.includePattern() == "") {
		return usage("Exactly one of --include/--topic is required. ")
	}
	return cmp.Or(a.needs("partition", "topic"), a.needs("offset", "partition"), a.excludes("offset", "from-beginning"))
}

func (a *arguments) includePattern() string { return cmp.Or(a.value("include"), a.value("whitelist")) }

// consoleConsumerConfig returns the properties of the consumer, if they agree with its options. Without a group,
// Kafka's tool makes up one that never commits. A client without a group reads the same records.
func (c *call) consoleConsumerConfig() (consumerConfig, error) {
	if c.has("from-beginning") {
		if reset := c.props.trimmed("auto.offset.reset", "earliest"); reset != "earliest" {
			return consumerConfig{}, says("--from-beginning contradicts auto.offset.reset=%s. Remove one of them.", reset)
		}
		c.props["auto.offset.reset"] = "earliest"
	}
	config, err := c.props.consumerConfig()
	for _, source := range []properties{c.fileProps, c.fileProps.with(c.all("consumer-property"))} {
		if other := source.trimmed("group.id", config.group); other != config.group {
			return config, usage("The options and the client's properties name the groups '%s' and '%s'. Remove one of them.", config.group, other)
		}
	}
	switch {
	case config.group != "" && c.has("partition"):
		return config, usage("Options group and partition cannot be specified together.")
	case config.group == "" && !c.has("partition") && config.reset == kgo.NewOffset().AtCommitted():
		return config, says("auto.offset.reset=none needs committed offsets. Name their group with --group.")
	}
	return config, err
}

// subscription returns the client options that select the topics or the partition.
func (a *arguments) subscription() ([]kgo.Opt, error) {
	if include := a.includePattern(); include != "" {
		pattern, err := includeList(include)
		if err != nil {
			return nil, err
		}
		return []kgo.Opt{kgo.ConsumeTopics(pattern.String()), kgo.ConsumeRegex()}, nil
	}
	if !a.has("partition") {
		return []kgo.Opt{kgo.ConsumeTopics(a.value("topic"))}, nil
	}
	start := kgo.NewOffset().AtEnd()
	switch text := strings.ToLower(strings.TrimSpace(a.value("offset"))); {
	case text == "earliest", a.has("from-beginning"):
		start = start.AtStart()
	case text != "latest" && a.has("offset"):
		n, err := strconv.ParseInt(text, 10, 64)
		if err != nil || n < 0 {
			return nil, usage("The provided offset value '%s' is incorrect. Valid values are 'earliest', 'latest', or a non-negative long.", text)
		}
		start = start.At(n)
	}
	return []kgo.Opt{kgo.ConsumePartitions(startOffsets{a.value("topic"): {int32(a.number("partition", 0)): start}})}, nil
}

// consoleConsumer prints records.
type consoleConsumer struct {
	*call
	consumer         *kgo.Client
	lines            formatter
	out              *bufio.Writer
	timeout          time.Duration // the longest time without a record
	processed, limit int64         // a negative limit is none
}

func consoleConsume(c *call) error {
	config, errConfig := c.consoleConsumerConfig()
	opts, errTopics := c.subscription()
	lines, errFormatter := c.formatter()
	limit, ms := c.number("max-messages", -1), c.number("timeout-ms", -1)
	if err := cmp.Or(errConfig, errTopics, errFormatter); err != nil {
		return err
	}
	timeout := time.Duration(math.MaxInt64)
	if ms >= 0 && ms < timeout.Milliseconds() {
		timeout = time.Duration(ms) * time.Millisecond
	}
	// The markers of transactions are committed too. Otherwise the group would keep a lag.
	opts = append(opts, kgo.KeepControlRecords())
	client, err := c.newClient(append(opts, config.options()...)...)
	if err != nil {
		return err
	}
	defer client.Close()
	p := &consoleConsumer{call: c, consumer: client, lines: lines, out: bufio.NewWriterSize(c.stdout, 64<<10), timeout: timeout, limit: limit}
	err = p.printAll()
	c.errorf("Processed a total of %d messages\n", p.processed)
	if !config.autoCommit {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(c), 5*time.Second)
	defer cancel()
	return cmp.Or(err, client.CommitMarkedOffsets(ctx))
}

// printAll prints records until the limit, the timeout or a signal.
func (p *consoleConsumer) printAll() error {
	ctx, stop := signal.NotifyContext(p, syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	lastRecord := time.Now()
	if err := awaitAnswer(ctx, p.consumer.Ping, p.timeout); permanent(err) {
		return err
	}
	for p.processed != p.limit {
		polling, cancel := context.WithTimeout(ctx, p.timeout-time.Since(lastRecord))
		fetches := p.consumer.PollRecords(polling, 500)
		cancel()
		if ctx.Err() != nil {
			break
		}
		before := p.processed
		if err := cmp.Or(p.print(fetches.Records()), p.fetchError(p.consumer, fetches)); err != nil {
			return err
		}
		if p.processed > before {
			lastRecord = time.Now()
		} else if time.Since(lastRecord) >= p.timeout {
			p.logged("ERROR", consoleConsumerClass, "Error processing message, terminating consumer process: ")
			p.errorf("%sTimeoutException\n", kafkaErrors)
			break
		}
	}
	return nil
}

// print prints records. It marks them for the next commit only after the output has accepted them.
func (p *consoleConsumer) print(records []*kgo.Record) (failure error) {
	done := 0
	for ; done < len(records); done++ {
		if records[done].Attrs.IsControl() {
			continue
		}
		if p.processed == p.limit {
			break
		}
		line, err := p.lines(records[done])
		if err != nil && !p.has("skip-message-on-error") {
			failure = says("%v. Choose another deserializer, or add --skip-message-on-error.", err)
			break
		}
		if err != nil {
			p.logged("ERROR", consoleConsumerClass, "Error processing message, skipping this message: %v", err)
		}
		_, _ = p.out.WriteString(line) // Flush returns the error
		p.processed++
	}
	if err := p.out.Flush(); err != nil {
		return errors.Join(failure, err)
	}
	p.consumer.MarkCommitRecords(records[:done]...)
	return failure
}
