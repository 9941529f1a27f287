package kafkatool

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/tools/producer"
)

var consoleProducerTool = tool{name: "kafka-console-producer.sh", does: "write lines of the input to a topic", clientID: "console-producer", waits: true,
	check: func(a *arguments) error { return a.require("topic") }, run: consoleProduce, options: []option{
		{name: "batch-size", arg: "bytes", bits: 64, property: "batch.size", help: "The size of a batch of several records (16384)."},
		bootstrapOption,
		{name: "broker-list", arg: "host:port", help: "The old name of --bootstrap-server."},
		{name: "compression-codec", arg: "codec", optional: true, help: "none, gzip, snappy, lz4 or zstd; gzip without a value."},
		{name: "line-reader", arg: "class", help: "Only the default reader is known."},
		{name: "max-block-ms", arg: "ms", bits: 64, property: "max.block.ms", help: "The time to wait for a broker before the first record (60000)."},
		{name: "max-memory-bytes", arg: "bytes", bits: 64, property: "buffer.memory", help: "The most bytes of records that wait to be sent (33554432)."},
		{name: "max-partition-memory-bytes", arg: "bytes", bits: 64, property: "batch.size", help: "Another name of --batch-size."},
		{name: "message-send-max-retries", arg: "n", bits: 64, help: noEffect},
		{name: "metadata-expiry-ms", arg: "ms", bits: 64, help: noEffect},
		{name: "producer-property", newName: "command-property", arg: "name=value", many: true,
			help: "A property of the client. It overrides the file."},
		{name: "producer.config", newName: "command-config", client: true, arg: "file", help: "Properties of the client."},
		{name: "property", newName: "reader-property", arg: "name=value", many: true,
			help: "parse.key, key.separator, parse.headers, headers.delimiter, headers.separator, headers.key.separator, ignore.error, null.marker."},
		{name: "reader-config", arg: "file", help: "A file with the keys of --property."},
		{name: "request-required-acks", arg: "acks", property: "acks", help: "all, 1 or 0."},
		{name: "request-timeout-ms", arg: "ms", bits: 64, property: "request.timeout.ms", help: "The time that a broker may take for a batch (30000)."},
		{name: "retry-backoff-ms", arg: "ms", bits: 64, help: noEffect},
		{name: "socket-buffer-size", arg: "bytes", bits: 64, help: noEffect},
		{name: "sync", help: "Wait for each record, and stop at the first failure."},
		{name: "timeout", arg: "ms", bits: 64, property: "linger.ms", help: "The time to wait for more records of a batch (0)."},
		{name: "topic", arg: "topic", help: "REQUIRED: the topic."},
	}}

// consoleProducer sends records and counts the failures.
type consoleProducer struct {
	*call
	config  producerConfig
	records *producer.Producer
	failed  atomic.Int64
}

func consoleProduce(c *call) error {
	c.props["compression.type"] = "none" // Kafka's tool also replaces the property
	if c.has("compression-codec") {
		c.props["compression.type"] = cmp.Or(c.value("compression-codec"), "gzip")
	}
	config, errConfig := c.producerConfig("")
	reader, err := c.lineReader()
	if err := errors.Join(errConfig, err); err != nil {
		return err
	}
	p := &consoleProducer{call: c, config: config}
	if p.records, err = producer.New(config.batchSize, config.maxRequest, config.opts...); err != nil {
		return err
	}
	defer p.records.Close()
	err = p.sendAll(reader)
	err = errors.Join(err, p.records.Flush(c)) // also after a faulty line, for the records before it
	if n := p.failed.Load(); n > 0 {
		return errors.Join(err, says("Records without an acknowledgement: %d. The errors above name their lines.", n))
	}
	return err
}

func (p *consoleProducer) sendAll(reader *lineReader) error {
	for !p.has("sync") || p.failed.Load() == 0 {
		if p.interactive && isTerminal(p.stdout) {
			p.printf(">")
		}
		r, err := reader.next()
		if err == io.EOF {
			break
		}
		if err == nil && reader.number == 1 {
			p.warnAboutEncoding("the input", []byte(reader.line))
			err = p.config.awaitBroker(p, p.records.Ping)
		}
		if err == nil {
			err = p.send(r, reader.number)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (p *consoleProducer) send(r *kgo.Record, line int) error {
	done := func(r *kgo.Record, err error) {
		if err != nil {
			p.failed.Add(1)
			p.logged("ERROR", "org.apache.kafka.clients.producer.internals.ErrorLoggingCallback",
				"Error when sending message to topic %s with key: %s, value: %s with error: %s (line %d)",
				r.Topic, sizeOf(r.Key), sizeOf(r.Value), exception(err, ""), line)
		}
	}
	p.records.Produce(p, r, done)
	if p.has("sync") {
		return p.records.Flush(p)
	}
	return nil
}

func sizeOf(b []byte) string {
	if b == nil {
		return "null"
	}
	return fmt.Sprint(len(b), " bytes")
}
