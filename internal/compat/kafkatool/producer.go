package kafkatool

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/base/textfile"
	"klamm/internal/tools/producer"
)

// producerConfig has the properties of a producer.
type producerConfig struct {
	opts                  []kgo.Opt
	batchSize, maxRequest int
	maxBlock              time.Duration
}

// producerConfig reads the properties, with the defaults of Java's producer. transactionalID may be "".
func (c *call) producerConfig(transactionalID string) (producerConfig, error) {
	p := c.props
	codec, errCodec := choose(p, "compression.type", "none", map[string]kgo.CompressionCodec{"none": kgo.NoCompression(),
		"gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(), "lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression()})
	acks, errAcks := choose(p, "acks", "all", map[string]kgo.Acks{"0": kgo.NoAck(), "1": kgo.LeaderAck(), "-1": kgo.AllISRAcks(), "all": kgo.AllISRAcks()})
	idempotent, errIdempotent := choose(p, "enable.idempotence", "true", booleans)
	batchSize, errBatch := p.number("batch.size", producer.DefaultBatchBytes)
	maxRequest, errRequest := p.number("max.request.size", 1<<20)
	linger, errLinger := p.duration("linger.ms", 0)
	maxBlock, errBlock := p.duration("max.block.ms", time.Minute)
	delivery, errDelivery := p.duration("delivery.timeout.ms", 2*time.Minute)
	memory, errMemory := p.number("buffer.memory", 32<<20)
	partitioner, errPartitioner := p.partitioner(batchSize)

	opts := []kgo.Opt{kgo.DefaultProduceTopic(c.value("topic")), kgo.AllowAutoTopicCreation(), kgo.ProducerBatchCompression(codec),
		kgo.RequiredAcks(acks), kgo.ProducerLinger(min(linger, time.Minute)),
		kgo.RecordDeliveryTimeout(max(delivery, time.Second)), kgo.ProduceRequestTimeout(max(c.requestTimeout, shortestWait)),
		kgo.MaxBufferedBytes(max(memory, maxRequest)), kgo.RecordPartitioner(partitioner)}
	if transactionalID == "" {
		opts = append(opts, kgo.AllowIdempotentProduceCancellation())
	} else {
		timeout, err := p.duration("transaction.timeout.ms", time.Minute)
		if err != nil {
			return producerConfig{}, err
		}
		opts = append(opts, kgo.TransactionalID(transactionalID), kgo.TransactionTimeout(timeout))
	}
	if !idempotent || acks != kgo.AllISRAcks() {
		opts = append(opts, kgo.DisableIdempotentWrite())
	}
	return producerConfig{slices.Concat(c.clientOpts, opts), batchSize, maxRequest, maxBlock},
		errors.Join(errCodec, errAcks, errIdempotent, errBatch, errRequest, errLinger, errBlock, errDelivery, errMemory, errPartitioner)
}

// partitioner returns that of Java's producer, which sends a batch of records without keys to one partition.
func (p properties) partitioner(batchSize int) (kgo.Partitioner, error) {
	ignoresKeys, errKeys := choose(p, "partitioner.ignore.keys", "false", booleans)
	adapts, errAdapts := choose(p, "partitioner.adaptive.partitioning.enable", "true", booleans)
	switch class := p.trimmed("partitioner.class", ""); {
	case kafkaClass(class) == "RoundRobinPartitioner":
		return kgo.RoundRobinPartitioner(), nil
	case kafkaClass(class) == "UniformStickyPartitioner":
		ignoresKeys = true
	case class != "" && kafkaClass(class) != "DefaultPartitioner":
		return nil, says("klamm does not have the partitioner %s. Remove partitioner.class, or use Kafka's own tool.", class)
	}
	return kgo.UniformBytesPartitioner(max(batchSize, 1), adapts, !ignoresKeys, nil), errors.Join(errKeys, errAdapts)
}

// warnAboutEncoding prints a warning if records begin like a file that an editor has marked. They are sent unchanged.
func (c *call) warnAboutEncoding(name string, start []byte) {
	if textfile.HasUTF16BOM(start) {
		c.errorf("Warning: %s seems to be in UTF-16. Its bytes are sent unchanged. If it is text, save it as UTF-8.\n", name)
	} else if bytes.HasPrefix(start, []byte(textfile.BOM)) {
		c.errorf("Warning: %s begins with a byte order mark, which becomes part of the first record. Save it as UTF-8 without one.\n", name)
	}
}

// awaitBroker waits up to max.block.ms until a broker answers. A refused login or certificate ends the wait.
func (p producerConfig) awaitBroker(ctx context.Context, ping func(context.Context) error) error {
	err := awaitAnswer(ctx, ping, p.maxBlock)
	if err == nil || permanent(err) {
		return err
	}
	return says("No record was sent, because no broker has answered within max.block.ms (%v): %s", p.maxBlock, errorText(err))
}
