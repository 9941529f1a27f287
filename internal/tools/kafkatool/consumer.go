package kafkatool

import (
	"cmp"
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// consumerConfig has the properties of a consumer.
type consumerConfig struct {
	group                     string     // "" for none
	reset                     kgo.Offset // the start in partitions without a committed offset
	autoCommit, readCommitted bool
	partitionBytes            int
}

func (p properties) consumerConfig() (consumerConfig, error) {
	reset, errReset := choose(p, "auto.offset.reset", "latest", map[string]kgo.Offset{
		"earliest": kgo.NewOffset().AtStart(), "latest": kgo.NewOffset().AtEnd(), "none": kgo.NewOffset().AtCommitted()})
	autoCommit, errCommit := choose(p, "enable.auto.commit", "true", booleans)
	readCommitted, errLevel := choose(p, "isolation.level", "read_uncommitted", map[string]bool{"read_committed": true, "read_uncommitted": false})
	partitionBytes, errBytes := p.number("max.partition.fetch.bytes", 1<<20)
	group := p.trimmed("group.id", "")
	return consumerConfig{group, reset, autoCommit && group != "", readCommitted, partitionBytes}, errors.Join(errReset, errCommit, errLevel, errBytes)
}

// options returns the options of a client. It commits only records that were marked.
func (c consumerConfig) options() []kgo.Opt {
	opts := []kgo.Opt{kgo.ConsumeResetOffset(c.reset), kgo.FetchMaxPartitionBytes(int32(c.partitionBytes))}
	if c.readCommitted {
		opts = append(opts, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	switch {
	case c.group == "":
		return opts
	case !c.autoCommit:
		return append(opts, kgo.ConsumerGroup(c.group), kgo.DisableAutoCommit())
	}
	var member *kgo.Client // the client can join before NewClient returns it
	return append(opts, kgo.ConsumerGroup(c.group), kgo.AutoCommitMarks(),
		kgo.OnPartitionsAssigned(func(_ context.Context, client *kgo.Client, _ map[string][]int32) { member = client }),
		kgo.AdjustFetchOffsetsFn(func(ctx context.Context, starts startOffsets) (startOffsets, error) {
			return starts, c.commitEnds(ctx, member, starts)
		}))
}

// startOffsets has the first offset to read, by topic and partition.
type startOffsets = map[string]map[int32]kgo.Offset

// commitEnds replaces each start at the end of a partition by its number, and commits it. Otherwise a run without
// records would commit nothing, and the group's next run would skip the records that have arrived in between.
func (c consumerConfig) commitEnds(ctx context.Context, client *kgo.Client, starts startOffsets) error {
	var atEnd kadm.TopicsSet
	for topic, partitions := range starts {
		for partition, start := range partitions {
			if start == kgo.NewOffset().AtEnd() {
				atEnd.Add(topic, partition)
			}
		}
	}
	if len(atEnd) == 0 {
		return nil
	}
	list := kadm.NewClient(client).ListEndOffsets
	if c.readCommitted {
		list = kadm.NewClient(client).ListCommittedOffsets
	}
	// A partition without an answer keeps its start, so that it does not stop the others.
	ends, _ := list(ctx, atEnd.Topics()...)
	commits := map[string]map[int32]kgo.EpochOffset{}
	atEnd.Each(func(topic string, partition int32) {
		if end, found := ends.Lookup(topic, partition); found && end.Err == nil {
			if commits[topic] == nil {
				commits[topic] = map[int32]kgo.EpochOffset{}
			}
			commits[topic][partition] = kgo.EpochOffset{Epoch: -1, Offset: end.Offset}
			starts[topic][partition] = kgo.NewOffset().At(end.Offset)
		}
	})
	return commitOffsets(ctx, client, commits)
}

func commitOffsets(ctx context.Context, client *kgo.Client, offsets map[string]map[int32]kgo.EpochOffset) (failure error) {
	client.CommitOffsetsSync(ctx, offsets, func(_ *kgo.Client, _ *kmsg.OffsetCommitRequest, resp *kmsg.OffsetCommitResponse, err error) {
		if failure = err; err != nil {
			return
		}
		for _, topic := range resp.Topics {
			for _, partition := range topic.Partitions {
				failure = cmp.Or(failure, kerr.ErrorForCode(partition.ErrorCode))
			}
		}
	})
	return failure
}

// fetchError returns the first error of a poll that ends a consumer. It prints those that the client recovers from.
func (c *call) fetchError(fetches kgo.Fetches) error {
	for _, e := range fetches.Errors() {
		_, truncated := errors.AsType[*kgo.ErrDataLoss](e.Err)
		_, leftGroup := errors.AsType[*kgo.ErrGroupSession](e.Err)
		rejoins := errors.Is(e.Err, kerr.UnknownMemberID) || errors.Is(e.Err, kerr.IllegalGeneration) || errors.Is(e.Err, kerr.RebalanceInProgress)
		switch {
		case errors.Is(e.Err, context.DeadlineExceeded), errors.Is(e.Err, context.Canceled):
		case truncated, leftGroup && (rejoins || !permanent(e.Err)):
			c.logged("WARN", "org.apache.kafka.clients.consumer.KafkaConsumer", "%s", errorText(e.Err))
		case e.Topic != "":
			return says("Cannot read topic %s: %s", e.Topic, errorText(e.Err))
		default:
			return e.Err
		}
	}
	return nil
}
