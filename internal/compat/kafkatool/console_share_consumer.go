package kafkatool

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"math"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	consoleShareConsumer      = "console-share-consumer" // the default of the client id and of the group
	consoleShareConsumerClass = "org.apache.kafka.tools.consumer.ConsoleShareConsumer"
)

var consoleShareConsumerTool = tool{name: "kafka-console-share-consumer.sh", does: "print the records of a topic as a member of a share group (Kafka 4)",
	clientID: consoleShareConsumer, waits: true, check: checkShareConsumerOptions, run: consoleShareConsume, options: []option{
		bootstrapOption, configOption,
		{name: "command-property", arg: "name=value", many: true, help: "A property of the client. It overrides the file."},
		{name: "consumer-config", client: true, arg: "file", help: "The old name of --command-config."},
		{name: "consumer-property", arg: "name=value", many: true, help: "The old name of --command-property."},
		{name: "enable-systest-events", help: noEffect},
		{name: "formatter", arg: "class", help: "Kafka's DefaultMessageFormatter, LoggingMessageFormatter or NoOpMessageFormatter."},
		{name: "formatter-config", arg: "file", help: "A file with the keys of --formatter-property."},
		{name: "formatter-property", arg: "name=value", many: true, help: "print.timestamp, print.key, print.offset, print.partition, print.delivery, " +
			"print.headers, print.value, key.separator, line.separator, headers.separator, null.literal, key.deserializer, value.deserializer, headers.deserializer."},
		{name: "group", arg: "share group", property: "group.id", help: "The share group (" + consoleShareConsumer + ")."},
		{name: "key-deserializer", arg: "class", help: "One of Kafka's deserializers for strings and numbers."},
		{name: "max-messages", arg: "n", bits: 64, help: "Stop after this many records."},
		{name: "property", arg: "name=value", many: true, help: "The old name of --formatter-property."},
		{name: "reject", help: "Reject each record after printing it, so that no member gets it again."},
		{name: "reject-message-on-error", help: "Reject a record that a deserializer refuses, and continue."},
		{name: "release", help: "Release each record after printing it, so that it is delivered again."},
		{name: "timeout-ms", arg: "ms", bits: 64, help: "Stop when no record comes for this long."},
		{name: "topic", arg: "topic", help: "The topic."},
		{name: "value-deserializer", arg: "class", help: "One of Kafka's deserializers for strings and numbers."},
	}}

// renamedShareOptions has old and new names, in the order in which Kafka's tool warns.
var renamedShareOptions = [][2]string{{"consumer-property", "command-property"}, {"consumer-config", "command-config"}, {"property", "formatter-property"}}

func checkShareConsumerOptions(a *arguments) error {
	switch {
	case a.value("topic") == "":
		return usage("--topic is a required argument")
	case a.count("reject", "release") > 1:
		return usage("At most one of --reject and --release may be specified.")
	}
	for _, names := range renamedShareOptions {
		if a.count(names[:]...) > 1 {
			return usage("Options --%s and --%s cannot be specified together.", names[0], names[1])
		}
	}
	return nil
}

// shareConsumerOptions returns the options of the client.
func (c *call) shareConsumerOptions() ([]kgo.Opt, error) {
	group := c.props.trimmed("group.id", consoleShareConsumer)
	for _, source := range []properties{c.fileProps, c.fileProps.with(slices.Concat(c.all("consumer-property"), c.all("command-property")))} {
		if other := source.trimmed("group.id", group); other != group {
			return nil, usage("The options and the client's properties name the groups '%s' and '%s'. Remove one of them.", group, other)
		}
	}
	opts, errFetching := c.props.fetchOptions()
	records, errRecords := c.props.number("max.poll.records", 500)
	strict, errMode := choose(c.props, "share.acquire.mode", "batch_optimized", map[string]bool{"batch_optimized": false, "record_limit": true})
	if limit := c.number("max-messages", -1); limit > 0 && limit < int64(records) {
		// Each record that is fetched counts as delivered, also if it is not printed.
		opts = append(opts, kgo.ShareMaxRecords(int32(limit)), kgo.ShareMaxRecordsStrict())
	} else if opts = append(opts, kgo.ShareMaxRecords(int32(max(records, 1)))); strict {
		opts = append(opts, kgo.ShareMaxRecordsStrict())
	}
	return append(opts, kgo.ShareGroup(group), kgo.ConsumeTopics(c.value("topic")), kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
		if err := results.Error(); err != nil {
			c.logged("WARN", consoleShareConsumerClass, "Records were not acknowledged, and may be delivered again: %s", errorText(err))
		}
	})), errors.Join(errFetching, errRecords, errMode)
}

func consoleShareConsume(c *call) error {
	for _, names := range renamedShareOptions {
		if c.has(names[0]) {
			c.printf("Option --%s is deprecated and will be removed in a future version. Use --%s instead.\n", names[0], names[1])
		}
	}
	opts, errOptions := c.shareConsumerOptions()
	lines, errFormatter := c.formatter()
	if err := cmp.Or(errOptions, errFormatter); err != nil {
		return err
	}
	p := &shareConsumer{call: c, lines: lines, out: bufio.NewWriterSize(c.stdout, 64<<10), timeout: math.MaxInt64, limit: c.number("max-messages", -1)}
	if ms := c.number("timeout-ms", -1); ms >= 0 && ms < p.timeout.Milliseconds() {
		p.timeout = time.Duration(ms) * time.Millisecond
	}
	ctx, stop := signal.NotifyContext(c, syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	if err := awaitAnswer(ctx, p.checkCluster, p.timeout); permanent(err) {
		return err
	}
	var err error
	if p.consumer, err = c.newClient(opts...); err != nil {
		return err
	}
	err = p.printAll(ctx)
	p.leave()
	c.errorf("Processed a total of %d messages\n", p.processed)
	return err
}

// shareConsumer prints the records that a share group gives it.
type shareConsumer struct {
	*call
	consumer         *kgo.Client
	lines            formatter
	out              *bufio.Writer
	timeout          time.Duration // the longest time without a record
	processed, limit int64         // a negative limit is none
}

// leaveTimeout limits the end of a consumer whose group has no coordinator.
const leaveTimeout = 30 * time.Second

// leave sends the acknowledgements, releases the other records, and leaves the group.
func (p *shareConsumer) leave() {
	timeout := leaveTimeout
	if p.processed == 0 { // there are no acknowledgements to lose
		timeout = 5 * time.Second
	}
	closed := make(chan struct{})
	go func() {
		defer close(closed)
		p.consumer.Close()
	}()
	select {
	case <-closed:
	case <-time.After(timeout):
		p.logged("WARN", consoleShareConsumerClass, "Cannot leave the group: its coordinator does not answer")
	}
}

// checkCluster returns a permanent error if the cluster has no share groups, or a group of another type has the name.
// The client library would retry without a word.
func (p *shareConsumer) checkCluster(ctx context.Context) error {
	if err := p.client().Ping(ctx); err != nil {
		return err
	}
	resp, err := (&kmsg.ApiVersionsRequest{ClientSoftwareName: "klamm", ClientSoftwareVersion: "1"}).RequestWith(ctx, p.client())
	if err == nil && !slices.ContainsFunc(resp.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == kmsg.ShareGroupHeartbeat.Int16() }) {
		return &answerError{kerr.UnsupportedVersion, noShareGroups}
	}
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	groups, _ := p.adm.ListGroups(ctx) // a broker that does not answer must not stop the consumer
	if g := groups[p.props.trimmed("group.id", consoleShareConsumer)]; g.ProtocolType != "" && g.GroupType != "share" {
		return &answerError{kerr.GroupIDNotFound, "Group " + g.Group + " is not a share group. Choose another --group, or delete that group."}
	}
	return nil
}

// printAll prints records until the limit, the timeout or the end of ctx.
func (p *shareConsumer) printAll(ctx context.Context) error {
	for lastRecord := time.Now(); p.processed != p.limit && ctx.Err() == nil; {
		polling, cancel := context.WithTimeout(ctx, p.timeout-time.Since(lastRecord))
		fetches := p.consumer.PollFetches(polling)
		cancel()
		before := p.processed
		if err := cmp.Or(p.print(fetches.Records()), p.fetchError(p.consumer, fetches)); err != nil {
			return err
		}
		if p.processed > before {
			lastRecord = time.Now()
		} else if time.Since(lastRecord) >= p.timeout {
			p.logged("ERROR", consoleShareConsumerClass, "Error processing message, terminating consumer process: ")
			p.errorf("%sTimeoutException\n", kafkaErrors)
			break
		}
	}
	return nil
}

// print prints records. It acknowledges them only after the output has accepted them, and releases the others.
func (p *shareConsumer) print(records []*kgo.Record) (failure error) {
	defer p.consumer.MarkAcks(kgo.AckRelease)
	var printed []*kgo.Record
	for _, r := range records {
		if p.processed == p.limit {
			break
		}
		line, err := p.lines(r)
		if err != nil && !p.has("reject-message-on-error") {
			failure = says("%v. Choose another deserializer, or add --reject-message-on-error.", err)
			break
		}
		if p.processed++; err != nil {
			p.logged("ERROR", consoleShareConsumerClass, "Error processing message, rejecting this message: %v", err)
			r.Ack(kgo.AckReject)
			continue
		}
		_, _ = p.out.WriteString(line) // Flush returns the error
		printed = append(printed, r)
	}
	if err := p.out.Flush(); err != nil {
		return errors.Join(failure, err)
	}
	status := map[string]kgo.AckStatus{"": kgo.AckAccept, "reject": kgo.AckReject, "release": kgo.AckRelease}[p.oneOf("reject", "release")]
	for _, r := range printed {
		r.Ack(status)
	}
	return failure
}
