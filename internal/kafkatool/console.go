package kafkatool

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

var consoleProducerTool = tool{name: "kafka-console-producer.sh", does: "write lines of the input to a topic", waits: true, run: consoleProduce, options: []option{
	{name: "batch-size", arg: "bytes", help: "Accepted."}, bootstrapOption, {name: "broker-list", arg: "host:port", help: "The old name of --bootstrap-server."},
	{name: "compression-codec", arg: "codec", optional: true, help: "none, gzip, snappy, lz4 or zstd; gzip without a value."},
	{name: "line-reader", arg: "class", help: "Only the default reader is known."}, {name: "max-block-ms", arg: "ms", help: "Accepted."}, {name: "max-memory-bytes", arg: "bytes", help: "Accepted."},
	{name: "message-send-max-retries", arg: "n", help: "Accepted."}, {name: "metadata-expiry-ms", arg: "ms", help: "Accepted."},
	{name: "producer-property", arg: "name=value", help: "acks, linger.ms, client.id."}, {name: "producer.config", arg: "file", help: "Properties of the client."},
	{name: "property", arg: "name=value", help: "parse.key, key.separator, parse.headers, headers.delimiter, headers.separator, headers.key.separator, ignore.error, null.marker."},
	{name: "reader-config", arg: "file", help: "Accepted."}, {name: "request-required-acks", arg: "acks", help: "all, 1 or 0."}, {name: "request-timeout-ms", arg: "ms", help: "Accepted."},
	{name: "retry-backoff-ms", arg: "ms", help: "Accepted."}, {name: "socket-buffer-size", arg: "bytes", help: "Accepted."}, {name: "sync", help: "Wait for each record."},
	{name: "timeout", arg: "ms", help: "Accepted."}, {name: "topic", arg: "topic", help: "REQUIRED: the topic."},
}}

// properties reads NAME=VALUE options.
func (c *call) properties(options ...string) map[string]string {
	out := map[string]string{}
	for _, o := range options {
		for _, text := range c.all(o) {
			key, value, _ := strings.Cut(text, "=")
			out[key] = value
		}
	}
	return out
}

// unescape replaces escapes such as \t by their characters, as Java's properties do.
func unescape(s string) string {
	return strings.NewReplacer(`\t`, "\t", `\n`, "\n", `\\`, `\`).Replace(s)
}

func or(s, def string) string {
	if s == "" {
		return def
	}
	return s
}

func producerOptions(c *call, props map[string]string) ([]kgo.Opt, error) {
	opts := append(slices.Clone(c.clientOpts), kgo.DefaultProduceTopic(c.value("topic")), kgo.ClientID(or(props["client.id"], "console-producer")), kgo.AllowAutoTopicCreation())
	codec := map[string]kgo.CompressionCodec{"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(), "lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression()}
	name := "none"
	if c.has("compression-codec") {
		name = or(c.value("compression-codec"), "gzip")
	}
	chosen, ok := codec[name]
	if !ok {
		return nil, says("Unknown compression codec: %s", name)
	}
	opts = append(opts, kgo.ProducerBatchCompression(chosen))
	switch acks := or(c.value("request-required-acks"), or(props["acks"], "-1")); acks {
	case "0":
		opts = append(opts, kgo.RequiredAcks(kgo.NoAck()), kgo.DisableIdempotentWrite())
	case "1":
		opts = append(opts, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
	case "-1", "all":
	default:
		return nil, says("Invalid value %s for configuration acks", acks)
	}
	return opts, nil
}

func consoleProduce(c *call) error {
	if err := c.require("topic"); err != nil {
		return err
	}
	opts, err := producerOptions(c, c.properties("producer-property"))
	if err != nil {
		return err
	}
	client, err := kgo.NewClient(opts...)
	if err != nil {
		return err
	}
	defer client.Close()
	reader := newLineReader(c.properties("property"))
	var mu sync.Mutex
	for number := 1; ; number++ {
		line, err := c.stdin.ReadString('\n')
		if err == io.EOF && line == "" {
			break
		}
		if err != nil && err != io.EOF {
			return err
		}
		r, err := reader.record(strings.TrimSuffix(strings.TrimSuffix(line, "\n"), "\r"), number)
		if err != nil {
			return err
		}
		done := func(r *kgo.Record, err error) {
			if err != nil {
				mu.Lock()
				defer mu.Unlock()
				c.logged("ERROR", "org.apache.kafka.clients.producer.internals.ErrorLoggingCallback", "Error when sending message to topic %s with key: %s, value: %d bytes with error: %s",
					r.Topic, or(string(r.Key), "null"), len(r.Value), exception(err, ""))
			}
		}
		if c.has("sync") {
			_, err := client.ProduceSync(c, r).First()
			done(r, err)
			continue
		}
		client.Produce(c, r, done)
	}
	return client.Flush(c)
}

// lineReader makes records of lines (Kafka: LineMessageReader).
type lineReader struct {
	key, headers, ignore                           bool
	keySep, headersSep, headerSep, headerKey, null string
}

func newLineReader(p map[string]string) lineReader {
	return lineReader{key: p["parse.key"] == "true", headers: p["parse.headers"] == "true", ignore: p["ignore.error"] == "true",
		keySep: unescape(or(p["key.separator"], `\t`)), headersSep: unescape(or(p["headers.delimiter"], `\t`)), headerSep: unescape(or(p["headers.separator"], ",")),
		headerKey: unescape(or(p["headers.key.separator"], ":")), null: p["null.marker"]}
}

func (l lineReader) record(line string, number int) (*kgo.Record, error) {
	r := &kgo.Record{}
	rest := line
	cut := func(sep, what string) (string, error) {
		head, tail, ok := strings.Cut(rest, sep)
		if ok {
			rest = tail
			return head, nil
		}
		if l.ignore {
			return "", nil
		}
		return "", fmt.Errorf("org.apache.kafka.common.KafkaException: No %s found on line number %d: '%s'", what, number, line)
	}
	if l.headers {
		text, err := cut(l.headersSep, "header delimiter")
		if err != nil {
			return nil, err
		}
		for _, h := range strings.Split(text, l.headerSep) {
			key, value, ok := strings.Cut(h, l.headerKey)
			if !ok && !l.ignore {
				return nil, fmt.Errorf("org.apache.kafka.common.KafkaException: No header key separator found in pair '%s' on line number %d", h, number)
			}
			r.Headers = append(r.Headers, kgo.RecordHeader{Key: key, Value: l.bytes(value)})
		}
	}
	if l.key {
		before := rest
		key, err := cut(l.keySep, "key separator")
		if err != nil {
			return nil, err
		}
		if rest != before {
			r.Key = l.bytes(key)
		}
	}
	r.Value = l.bytes(rest)
	return r, nil
}

func (l lineReader) bytes(s string) []byte {
	if l.null != "" && s == l.null {
		return nil
	}
	return []byte(s)
}

var consoleConsumerTool = tool{name: "kafka-console-consumer.sh", does: "print the records of topics", waits: true, run: consoleConsume, options: []option{
	bootstrapOption, {name: "consumer-property", arg: "name=value", help: "auto.offset.reset, client.id, group.id, isolation.level."}, {name: "consumer.config", arg: "file", help: "Properties of the client."},
	{name: "enable-systest-events", help: "Accepted."}, {name: "formatter", arg: "class", help: "The default formatter, or Kafka's NoOpMessageFormatter."}, {name: "formatter-config", arg: "file", help: "Accepted."},
	{name: "from-beginning", help: "Begin with the oldest record if the group has no offsets."}, {name: "group", arg: "group", help: "The consumer group."},
	{name: "include", arg: "expression", help: "Topics, as a regular expression."}, {name: "isolation-level", arg: "level", help: "read_committed or read_uncommitted."},
	{name: "key-deserializer", arg: "class", help: "Accepted."}, {name: "max-messages", arg: "n", help: "Stop after this many records."}, {name: "offset", arg: "offset", help: "With --partition: earliest, latest or a number."},
	{name: "partition", arg: "id", help: "The partition."},
	{name: "property", arg: "name=value", help: "print.timestamp, print.key, print.offset, print.partition, print.headers, print.value, key.separator, line.separator, headers.separator, null.literal."},
	{name: "skip-message-on-error", help: "Accepted."}, {name: "timeout-ms", arg: "ms", help: "Stop when no record comes for this long."}, {name: "topic", arg: "topic", help: "The topic."},
	{name: "value-deserializer", arg: "class", help: "Accepted."}, {name: "whitelist", arg: "expression", help: "The old name of --include."},
}}

func consumerOptions(c *call) ([]kgo.Opt, error) {
	props := c.properties("consumer-property")
	opts := append(slices.Clone(c.clientOpts), kgo.ClientID(or(props["client.id"], "console-consumer")), kgo.FetchMaxWait(500*time.Millisecond))
	start := kgo.NewOffset().AtEnd()
	if c.has("from-beginning") || props["auto.offset.reset"] == "earliest" {
		start = kgo.NewOffset().AtStart()
	}
	if or(c.value("isolation-level"), props["isolation.level"]) == "read_committed" {
		opts = append(opts, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	if c.has("partition") {
		p, err := c.number("partition", 0)
		if err != nil {
			return nil, err
		}
		switch text := or(c.value("offset"), "latest"); text {
		case "earliest":
			start = kgo.NewOffset().AtStart()
		case "latest":
		default:
			n, err := strconv.ParseInt(text, 10, 64)
			if err != nil {
				return nil, usage("The provided offset value '%s' is incorrect. Valid values are 'earliest', 'latest', or a non-negative long.", text)
			}
			start = kgo.NewOffset().At(n)
		}
		return append(opts, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{c.value("topic"): {int32(p): start}})), nil
	}
	opts = append(opts, kgo.ConsumeResetOffset(start))
	switch include := or(c.value("include"), c.value("whitelist")); {
	case include != "":
		opts = append(opts, kgo.ConsumeTopics("^(?:"+strings.ReplaceAll(include, ",", "|")+")$"), kgo.ConsumeRegex())
	case c.value("topic") != "":
		opts = append(opts, kgo.ConsumeTopics(c.value("topic")))
	default:
		return nil, usage("Exactly one of --include/--topic is required. ")
	}
	// Kafka's tool makes up a group that never commits. A client without a group reads the same.
	if group := or(c.value("group"), props["group.id"]); group != "" {
		opts = append(opts, kgo.ConsumerGroup(group), kgo.AutoCommitMarks())
	}
	return opts, nil
}

func consoleConsume(c *call) error {
	opts, err := consumerOptions(c)
	if err != nil {
		return err
	}
	limit, err1 := c.number("max-messages", -1)
	timeout, err2 := c.number("timeout-ms", -1)
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	client, err := kgo.NewClient(opts...)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, stop := signal.NotifyContext(c, syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	out := bufio.NewWriterSize(c.stdout, 64<<10)
	write := formatter(out, c.properties("property"), c.value("formatter"))
	n := int64(0)
	for limit < 0 || n < limit {
		wait, cancel := ctx, context.CancelFunc(func() {})
		if timeout >= 0 {
			wait, cancel = context.WithTimeout(ctx, time.Duration(timeout)*time.Millisecond)
		}
		fetches := client.PollRecords(wait, 500)
		expired := wait.Err() != nil && ctx.Err() == nil
		cancel()
		if ctx.Err() != nil {
			break
		}
		if expired && fetches.NumRecords() == 0 {
			c.logged("ERROR", "org.apache.kafka.tools.consumer.ConsoleConsumer", "Error processing message, terminating consumer process: \norg.apache.kafka.common.errors.TimeoutException")
			break
		}
		for _, e := range fetches.Errors() {
			if e.Err != nil && !errors.Is(e.Err, context.DeadlineExceeded) {
				return e.Err
			}
		}
		for it := fetches.RecordIter(); !it.Done() && (limit < 0 || n < limit); n++ {
			r := it.Next()
			write(r)
			client.MarkCommitRecords(r)
		}
		if err := out.Flush(); err != nil {
			return err
		}
	}
	c.errorf("Processed a total of %d messages\n", n)
	if c.value("group") == "" {
		return nil
	}
	leave, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
	defer cancel()
	return client.CommitMarkedOffsets(leave)
}

// formatter prints records as Kafka's DefaultMessageFormatter does.
func formatter(w io.Writer, p map[string]string, class string) func(*kgo.Record) {
	if strings.HasSuffix(class, "NoOpMessageFormatter") {
		return func(*kgo.Record) {}
	}
	sep, end, null := unescape(or(p["key.separator"], `\t`)), unescape(or(p["line.separator"], `\n`)), or(p["null.literal"], "null")
	headersSep := unescape(or(p["headers.separator"], ","))
	text := func(b []byte) string {
		if b == nil {
			return null
		}
		return string(b)
	}
	return func(r *kgo.Record) {
		var parts []string
		if p["print.timestamp"] == "true" {
			kind := "CreateTime"
			if r.Attrs.TimestampType() == 1 {
				kind = "LogAppendTime"
			}
			parts = append(parts, fmt.Sprintf("%s:%d", kind, r.Timestamp.UnixMilli()))
		}
		if p["print.partition"] == "true" {
			parts = append(parts, fmt.Sprintf("Partition:%d", r.Partition))
		}
		if p["print.offset"] == "true" {
			parts = append(parts, fmt.Sprintf("Offset:%d", r.Offset))
		}
		if p["print.headers"] == "true" {
			headers := make([]string, len(r.Headers))
			for i, h := range r.Headers {
				headers[i] = h.Key + ":" + text(h.Value)
			}
			parts = append(parts, or(strings.Join(headers, headersSep), "NO_HEADERS"))
		}
		if p["print.key"] == "true" {
			parts = append(parts, text(r.Key))
		}
		if p["print.value"] != "false" {
			parts = append(parts, text(r.Value))
		}
		_, _ = io.WriteString(w, strings.Join(parts, sep)+end) // the writer keeps its error
	}
}
