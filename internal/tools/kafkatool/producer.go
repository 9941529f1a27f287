package kafkatool

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/tools/producer"
)

// producerConfig has the properties of a producer.
type producerConfig struct {
	opts                  []kgo.Opt
	batchSize, maxRequest int
	maxBlock              time.Duration
}

func (c *call) producerConfig() (producerConfig, error) {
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

	opts := []kgo.Opt{kgo.DefaultProduceTopic(c.value("topic")), kgo.AllowAutoTopicCreation(), kgo.ProducerBatchCompression(codec),
		kgo.RequiredAcks(acks), kgo.ProducerLinger(min(linger, time.Minute)),
		kgo.RecordDeliveryTimeout(max(delivery, time.Second)), kgo.AllowIdempotentProduceCancellation()}
	if !idempotent || acks != kgo.AllISRAcks() {
		opts = append(opts, kgo.DisableIdempotentWrite())
	}
	return producerConfig{slices.Concat(c.clientOpts, opts), batchSize, maxRequest, maxBlock},
		errors.Join(errCodec, errAcks, errIdempotent, errBatch, errRequest, errLinger, errBlock, errDelivery)
}

// awaitBroker waits up to max.block.ms until a broker answers. A refused login or certificate ends the wait.
func (p producerConfig) awaitBroker(ctx context.Context, client *producer.Producer) error {
	err := awaitAnswer(ctx, client.Ping, p.maxBlock)
	if err == nil || permanent(err) {
		return err
	}
	return says("No record was sent, because no broker has answered within max.block.ms (%v): %s", p.maxBlock, errorText(err))
}
