package kafkatool

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/javatime"
	"klamm/internal/tools/fetchsize"
	"klamm/internal/tools/producer"
)

// consumerConfig has the properties of a consumer.
type consumerConfig struct {
	group                     string     // "" for none
	reset                     kgo.Offset // the start in partitions without a committed offset
	autoCommit, readCommitted bool
	opts                      []kgo.Opt // those that the tools need not know
}

func (p properties) consumerConfig() (consumerConfig, error) {
	reset, errReset := choose(p, "auto.offset.reset", "latest", map[string]kgo.Offset{
		"earliest": kgo.NewOffset().AtStart(), "latest": kgo.NewOffset().AtEnd(), "none": kgo.NewOffset().AtCommitted()})
	if age, ok := strings.CutPrefix(p.trimmed("auto.offset.reset", ""), "by_duration:"); ok {
		if ms, ok := javatime.ParseDuration(age); ok && ms >= 0 {
			since := time.Now().Add(-time.Duration(min(ms, math.MaxInt64/int64(time.Millisecond))) * time.Millisecond)
			reset, errReset = kgo.NewOffset().AfterMilli(max(0, since.UnixMilli())), nil
		}
	}
	autoCommit, errCommit := choose(p, "enable.auto.commit", "true", booleans)
	readCommitted, errLevel := choose(p, "isolation.level", "read_uncommitted", map[string]bool{"read_committed": true, "read_uncommitted": false})
	fetching, errFetching := p.fetchOptions()
	membership, errMembership := p.groupOptions()
	c := consumerConfig{group: p.trimmed("group.id", ""), reset: reset, readCommitted: readCommitted, opts: fetching}
	if c.group != "" {
		c.autoCommit, c.opts = autoCommit, append(c.opts, membership...)
	}
	interval, errInterval := p.duration("auto.commit.interval.ms", 5*time.Second)
	if c.autoCommit {
		c.opts = append(c.opts, kgo.AutoCommitInterval(max(interval, shortestWait)))
	}
	return c, errors.Join(errReset, errCommit, errLevel, errFetching, errMembership, errInterval)
}

// shortestWait is the client library's lower limit for several times.
const shortestWait = 100 * time.Millisecond

// fetchOptions returns the options for reading, with the defaults of Java's consumer.
func (p properties) fetchOptions() ([]kgo.Opt, error) {
	partitionBytes, errPartition := p.number("max.partition.fetch.bytes", 1<<20)
	maxBytes, errMax := p.number("fetch.max.bytes", 50<<20)
	minBytes, errMin := p.number("fetch.min.bytes", 1)
	maxWait, errWait := p.duration("fetch.max.wait.ms", 500*time.Millisecond)
	maxAge, errAge := p.duration("metadata.max.age.ms", 5*time.Minute)
	creates, errCreates := choose(p, "allow.auto.create.topics", "true", booleans)
	maxAge = min(max(maxAge, shortestWait), time.Hour)
	opts := []kgo.Opt{kgo.FetchMaxPartitionBytes(int32(partitionBytes)), kgo.FetchMaxBytes(int32(min(maxBytes, producer.MaxBytes))),
		kgo.BrokerMaxReadBytes(producer.MaxBytes), kgo.FetchMinBytes(int32(minBytes)), kgo.FetchMaxWait(max(maxWait, shortestWait)),
		kgo.MetadataMaxAge(maxAge), kgo.MetadataMinAge(min(maxAge, time.Second)), kgo.Rack(p.trimmed("client.rack", ""))}
	if p.trimmed("fetch.max.bytes", "") == "" && minBytes <= 1 { // Java's consumer decompresses only what a poll returns
		opts = append(opts, fetchsize.Options(int32(partitionBytes))...)
	}
	if creates {
		opts = append(opts, kgo.AllowAutoTopicCreation())
	}
	return opts, errors.Join(errPartition, errMax, errMin, errWait, errAge, errCreates)
}

// groupOptions returns the options of a group's member, with the defaults of Java's consumer.
func (p properties) groupOptions() ([]kgo.Opt, error) {
	const java = "org.apache.kafka.clients.consumer."
	assignors := map[string]func() kgo.GroupBalancer{"RangeAssignor": kgo.RangeBalancer, "RoundRobinAssignor": kgo.RoundRobinBalancer,
		"StickyAssignor": kgo.StickyBalancer, "CooperativeStickyAssignor": kgo.CooperativeStickyBalancer}
	var balancers []kgo.GroupBalancer
	for _, class := range split(p.trimmed("partition.assignment.strategy", java+"RangeAssignor,"+java+"CooperativeStickyAssignor"), ",") {
		balancer := assignors[kafkaClass(strings.TrimSpace(class))]
		if balancer == nil && p.trimmed("group.id", "") != "" {
			return nil, says("klamm does not have the partition.assignment.strategy '%s'. Use one of %s in the package %s", class,
				strings.Join(slices.Sorted(maps.Keys(assignors)), ", "), strings.TrimSuffix(java, "."))
		} else if balancer != nil {
			balancers = append(balancers, balancer())
		}
	}
	session, errSession := p.duration("session.timeout.ms", 45*time.Second)
	heartbeat, errHeartbeat := p.duration("heartbeat.interval.ms", 3*time.Second)
	rebalance, errRebalance := p.duration("max.poll.interval.ms", 5*time.Minute)
	opts := []kgo.Opt{kgo.Balancers(balancers...), kgo.SessionTimeout(session), kgo.HeartbeatInterval(heartbeat), kgo.RebalanceTimeout(max(rebalance, shortestWait))}
	serverAssigns, errProtocol := choose(p, "group.protocol", "classic", map[string]bool{"classic": false, "consumer": true})
	remote, errRemote := choose(p, "group.remote.assignor", "uniform", map[string]kgo.GroupBalancer{"uniform": kgo.CooperativeStickyBalancer(), "range": kgo.RangeBalancer()})
	if serverAssigns && errRemote == nil {
		opts = append(opts, kgo.ServerSideBalancer(), kgo.Balancers(remote))
	}
	if id := p.trimmed("group.instance.id", ""); id != "" {
		opts = append(opts, kgo.InstanceID(id))
	}
	return opts, errors.Join(errSession, errHeartbeat, errRebalance, errProtocol, errRemote)
}

// options returns the options of a client. It commits only records that were marked.
func (c consumerConfig) options() []kgo.Opt {
	opts := append(slices.Clone(c.opts), kgo.ConsumeResetOffset(c.reset))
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
func (c *call) fetchError(client *kgo.Client, fetches kgo.Fetches) error {
	c.followRecreated(client, fetches)
	for _, e := range fetches.Errors() {
		_, truncated := errors.AsType[*kgo.ErrDataLoss](e.Err)
		_, leftGroup := errors.AsType[*kgo.ErrGroupSession](e.Err)
		rejoins := errors.Is(e.Err, kerr.UnknownMemberID) || errors.Is(e.Err, kerr.IllegalGeneration) || errors.Is(e.Err, kerr.RebalanceInProgress)
		switch {
		case errors.Is(e.Err, context.DeadlineExceeded), errors.Is(e.Err, context.Canceled):
		case errors.Is(e.Err, kerr.UnknownTopicID), errors.Is(e.Err, fetchsize.ErrPostponed):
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
