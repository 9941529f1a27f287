package ops

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"

	"klamm/internal/klammapi"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// allLags returns all groups with their offsets, by name. The caller must not change them.
func (c *Client) allLags(ctx context.Context) ([]listedGroup, error) {
	return c.Conn.cache.lags.Get(c.Conn.cache.Life, func() ([]listedGroup, error) {
		defer c.Conn.cache.ages.Forget() // they belong to the former offsets
		return c.askLags(ctx, groupScope{})
	})
}

// lagsIn returns the groups of a scope, by name, and the ages of their unread records. The caller must not change them.
func (c *Client) lagsIn(ctx context.Context, scope groupScope) ([]listedGroup, ages, error) {
	if scope.pattern == "" && scope.topics == nil {
		lags, err := c.allLags(ctx)
		if err != nil {
			return nil, nil, err
		}
		return lags, c.lagAges(ctx, lags), nil
	}
	lags, err := c.askLags(ctx, scope)
	if err != nil {
		return nil, nil, err
	}
	return lags, c.agesOf(ctx, unreadOfAll(lags)), nil
}

// allMetadata returns the brokers and all topics, sorted by name, with their partitions in order. The caller must not
// change them. It asks a broker directly, because the client's metadata cache is several times slower for thousands of
// topics, and can be old.
func (c *Client) allMetadata(ctx context.Context) (*kmsg.MetadataResponse, error) {
	return c.Conn.cache.metadata.Get(c.Conn.cache.Life, func() (*kmsg.MetadataResponse, error) {
		all, err := c.Conn.askSeeds(ctx, kmsg.NewPtrMetadataRequest()) // without a list of topics it is for all
		if err != nil {
			return nil, err
		}
		slices.SortFunc(all.Topics, func(a, b kmsg.MetadataResponseTopic) int { return strings.Compare(deref(a.Topic), deref(b.Topic)) })
		for _, t := range all.Topics {
			slices.SortFunc(t.Partitions, func(a, b kmsg.MetadataResponseTopicPartition) int { return cmp.Compare(a.Partition, b.Partition) })
		}
		return all, nil
	})
}

// allTopics returns all topics, by name.
func (c *Client) allTopics(ctx context.Context) (kadm.TopicDetails, error) {
	all, err := c.allMetadata(ctx)
	if err != nil {
		return nil, err
	}
	out := make(kadm.TopicDetails, len(all.Topics))
	for _, t := range all.Topics {
		out[deref(t.Topic)] = detailOf(t)
	}
	return out, nil
}

func detailOf(t kmsg.MetadataResponseTopic) kadm.TopicDetail {
	d := kadm.TopicDetail{Topic: deref(t.Topic), ID: t.TopicID, IsInternal: t.IsInternal, Err: kerr.ErrorForCode(t.ErrorCode), Partitions: make(kadm.PartitionDetails, len(t.Partitions))}
	for _, p := range t.Partitions {
		d.Partitions[p.Partition] = kadm.PartitionDetail{Topic: d.Topic, Partition: p.Partition, Leader: p.Leader, LeaderEpoch: p.LeaderEpoch,
			Replicas: p.Replicas, ISR: p.ISR, OfflineReplicas: p.OfflineReplicas, Err: kerr.ErrorForCode(p.ErrorCode)}
	}
	return d
}

// brokerDirs has the log dirs of one broker, or the error of its answer.
type brokerDirs struct {
	broker int32
	dirs   []kmsg.DescribeLogDirsResponseDir
	err    error
}

// allLogDirs returns the log dirs of all brokers with all logs. The caller must not change them.
func (c *Client) allLogDirs(ctx context.Context) ([]brokerDirs, error) {
	return c.Conn.cache.logDirs.Get(c.Conn.cache.Life, func() ([]brokerDirs, error) {
		all := c.askLogDirs(ctx, nil)
		if errors.Is(ctx.Err(), context.Canceled) { // others would miss the brokers that have not answered yet
			return nil, ctx.Err()
		}
		return all, nil
	})
}

// askLogDirs asks each broker for its logs of some partitions, or of all for nil.
func (c *Client) askLogDirs(ctx context.Context, set kadm.TopicsSet) []brokerDirs {
	cluster, err := c.Conn.Cluster(ctx)
	if err != nil {
		return nil
	}
	var topics []kmsg.DescribeLogDirsRequestTopic
	for topic, partitions := range set {
		topics = append(topics, kmsg.DescribeLogDirsRequestTopic{Topic: topic, Partitions: slices.Sorted(maps.Keys(partitions))})
	}
	out := make([]brokerDirs, len(cluster.Brokers))
	var all sync.WaitGroup
	for i, id := range cluster.Brokers {
		all.Go(func() {
			req := kmsg.NewPtrDescribeLogDirsRequest()
			req.Topics = topics
			out[i] = brokerDirs{broker: id}
			resp, err := c.Conn.readFrom(ctx, id, req)
			if err != nil {
				out[i].err = err
				return
			}
			answer := resp.(*kmsg.DescribeLogDirsResponse)
			out[i].dirs, out[i].err = answer.Dirs, kerr.ErrorForCode(answer.ErrorCode)
		})
	}
	all.Wait()
	return out
}

// partitionSize is the size of the largest copy of a partition.
type partitionSize struct {
	partition int32
	bytes     int64
}

// partitionSizes has the partitions that brokers report, by topic. They are sorted.
type partitionSizes map[string][]partitionSize

// of returns the size of a partition, or -1 if no broker reports it.
func (s partitionSizes) of(topic string, partition int32) klammapi.Bytes {
	all := s[topic]
	at, found := slices.BinarySearchFunc(all, partition, func(p partitionSize, want int32) int { return cmp.Compare(p.partition, want) })
	if !found {
		return -1
	}
	return klammapi.Bytes(all[at].bytes)
}

// total returns the size of a topic, or -1 if no broker reports a partition.
func (s partitionSizes) total(topic string) klammapi.Bytes {
	if len(s[topic]) == 0 {
		return -1
	}
	sum := klammapi.Bytes(0)
	for _, p := range s[topic] {
		sum += klammapi.Bytes(p.bytes)
	}
	return sum
}

// sizes returns the sizes of some partitions, or of all for nil. Brokers that do not answer cause no error.
func (c *Client) sizes(ctx context.Context, set kadm.TopicsSet) partitionSizes {
	ctx, cancel := c.Conn.Soon(ctx)
	defer cancel()
	var all []brokerDirs
	if set != nil {
		all = c.askLogDirs(ctx, set)
	} else {
		all, _ = c.allLogDirs(ctx)
	}
	return sizesOf(all)
}

func sizesOf(all []brokerDirs) partitionSizes {
	sizes := partitionSizes{}
	for _, broker := range all {
		for _, dir := range broker.dirs {
			for _, topic := range dir.Topics {
				copies := slices.Grow(sizes[topic.Topic], len(topic.Partitions))
				for _, p := range topic.Partitions {
					if !p.IsFuture {
						copies = append(copies, partitionSize{p.Partition, p.Size})
					}
				}
				sizes[topic.Topic] = copies
			}
		}
	}
	for topic, copies := range sizes {
		slices.SortFunc(copies, func(a, b partitionSize) int {
			return cmp.Or(cmp.Compare(a.partition, b.partition), cmp.Compare(b.bytes, a.bytes))
		})
		sizes[topic] = slices.CompactFunc(copies, func(a, b partitionSize) bool { return a.partition == b.partition })
	}
	return sizes
}
