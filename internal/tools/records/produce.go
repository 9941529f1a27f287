package records

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/base/shell"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/producer"
)

// Producer writes records to one topic.
type Producer struct {
	client *producer.Producer
}

// NewProducer returns a producer for an existing topic. With partition -1, the key chooses the partition.
func NewProducer(ctx context.Context, c *ops.Client, topic string, partition int32, opts ...kgo.Opt) (*Producer, error) {
	detail, err := c.TopicDetail(ctx, topic)
	if err != nil {
		return nil, err
	}
	opts = append(c.Conn.Options(opts...), kgo.DefaultProduceTopic(topic))
	if partition >= 0 {
		opts = append(opts, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	}
	settings := visibleSettings(ctx, c, detail)
	client, err := producer.New(batchBytes(settings), largestRecord, opts...)
	if err != nil {
		return nil, err
	}
	client.Explain = func(err error) error { return cmp.Or(refusedForSchema(topic, settings, err), notWritten(topic, err)) }
	return &Producer{client}, nil
}

const (
	largestBatch = 1_000_000
	// largestRecord is below the default of socket.request.max.bytes. Above that, a broker disconnects without a reason.
	largestRecord = 99 << 20
)

// batchBytes returns a size of batches that a topic accepts. If its limit is unknown, it returns Java's default.
func batchBytes(settings map[string]string) int {
	if limit, err := strconv.Atoi(settings["max.message.bytes"]); err == nil {
		return min(limit, largestBatch)
	}
	return producer.DefaultBatchBytes
}

// optionalTimeout limits a lookup without which the work can go on.
const optionalTimeout = 3 * time.Second

// visibleSettings returns the settings of a topic, or none if the user may not see them or no broker answers.
func visibleSettings(ctx context.Context, c *ops.Client, topic kadm.TopicDetail) map[string]string {
	if !slices.Contains(topic.AuthorizedOperations, kadm.OpDescribeConfigs) { // the broker would log a denial
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, optionalTimeout)
	defer cancel()
	described, _ := c.Conn.Admin.DescribeTopicConfigs(ctx, topic.Topic)
	settings := map[string]string{}
	for _, resource := range described {
		for _, setting := range resource.Configs {
			settings[setting.Key] = setting.MaybeValue()
		}
	}
	return settings
}

// CheckWrite returns an error if the topic or the partition does not exist, or if the user may not write to the topic.
// Partition -1 stands for any.
func CheckWrite(ctx context.Context, c *ops.Client, topic string, partition int32) error {
	detail, err := c.TopicDetail(ctx, topic)
	if err != nil {
		return err
	}
	if _, ok := detail.Partitions[partition]; !ok && partition >= 0 {
		return ops.NoPartition(topic, partition)
	}
	if !ops.Allows(detail, "write") {
		return ops.Refused("write to", "topic "+topic, kerr.TopicAuthorizationFailed, "")
	}
	return nil
}

// Produce writes a record and calls done with the outcome, in any order. It blocks while 32 MiB are unanswered.
func (p *Producer) Produce(ctx context.Context, r *kgo.Record, done func(*kgo.Record, error)) {
	p.client.Produce(ctx, r, done)
}

// notWritten describes the error of a record. At the timeout, the client library reports its last error.
func notWritten(topic string, err error) error {
	if !errors.Is(err, kgo.ErrRecordTimeout) && !errors.Is(err, kerr.LeaderNotAvailable) {
		return ops.Refused("write to", "topic "+topic, err, "")
	}
	return &ops.Error{Kind: ops.TimedOut, Text: "no broker accepted a record for topic " + topic + " in time", Cause: err,
		Next: "For a full disk: klamm doctor\nFor a budget that is used up: klamm rule list\nFor the leaders: " +
			shell.Command("klamm partition list", topic)}
}

// Close waits for all records and ends the producer.
func (p *Producer) Close(ctx context.Context) error {
	err := p.client.Flush(ctx)
	p.client.Close()
	return err
}
