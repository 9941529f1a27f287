package ops

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"klamm/internal/klammapi"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A page of the console needs the list of all topics and the sizes of all logs several times. On a large cluster each
// answer costs brokers and client milliseconds. So a client can use an answer again for a moment.

// recent is an answer that is used again while it is fresh. Concurrent callers share one request.
type recent[T any] struct {
	mu    sync.Mutex
	at    time.Time
	value T

	memory *charges // nil for a small answer
	held   *Hold    // of value

	err      error // of the last request that failed
	failedAt time.Time
}

func (r *recent[T]) get(life time.Duration, ask func() (T, error)) (T, error) {
	if life == 0 {
		return ask()
	}
	began := time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.at.IsZero() && time.Since(r.at) < life {
		r.held.share()
		return r.value, nil
	}
	r.forgetLocked()
	value, err := r.renewLocked(life, ask)
	switch {
	case err == nil:
	case r.failedAt.After(began):
		err = r.err // the caller has spent its time waiting for that request, so its own error does not have the reason
	default:
		r.err, r.failedAt = err, time.Now()
	}
	return value, err
}

func (r *recent[T]) forget() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.forgetLocked()
}

func (r *recent[T]) renewLocked(life time.Duration, ask func() (T, error)) (T, error) {
	r.held = r.memory.holdForList()
	value, err := ask()
	if err = cmp.Or(r.held.Seal(), err); err != nil {
		r.forgetLocked()
		return value, err
	}
	r.value, r.at = value, time.Now()
	if r.memory != nil {
		time.AfterFunc(life, func() { r.expire(life) })
	}
	return value, nil
}

// expire frees the answer, unless a fresh one has replaced it.
func (r *recent[T]) expire(life time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.at) >= life {
		r.forgetLocked()
	}
}

func (r *recent[T]) countIn(memory *charges) { r.memory = memory }

func (r *recent[T]) forgetLocked() {
	var none T
	r.held.Release()
	r.value, r.at, r.held = none, time.Time{}, nil
}

// ForConsole prepares a client for the console of a klamm broker, which must be the only one that the client was opened
// with. The client then uses answers again for some time, and lets the broker count and select topics.
func (c *Client) ForConsole(life time.Duration) { c.Conn.reuse = life }

func (c *Client) forConsole() bool { return c.Conn.reuse > 0 }

// keptAnswer is a recent of any type.
type keptAnswer interface {
	forget()
	countIn(*charges)
}

func (c *Client) keptLists() []keptAnswer {
	return []keptAnswer{&c.metadata, &c.logDirs, &c.lags, &c.ages, &c.histories, &c.deletions}
}

// Refresh makes the client ask again, because something has changed.
func (c *Client) Refresh() {
	for _, a := range append(c.keptLists(), &c.Conn.cluster, &c.counts) {
		a.forget()
	}
}

// metadataLife is how long kgo uses metadata again.
const metadataLife = 100 * time.Millisecond

// pruneMetadata makes kgo drop its old metadata. It only does that when it gets metadata of other topics, so this asks
// for a topic id that does not exist.
func (c *Client) pruneMetadata() {
	ctx, cancel := c.Conn.Soon(context.Background())
	defer cancel()
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{TopicID: [16]byte{0: 0xff}}}
	if resp, err := c.Conn.Kafka.Request(ctx, req); err == nil { // after an error, the next request for metadata does the same
		c.answers.emptyMetadata.Store(int64(len(resp.AppendTo(nil))))
	}
}

// allLags returns all groups with their offsets, by name. The caller must not change them.
func (c *Client) allLags(ctx context.Context) ([]listedGroup, error) {
	return c.lags.get(c.Conn.reuse, func() ([]listedGroup, error) {
		defer c.ages.forget() // they belong to the former offsets
		return c.askLags(ctx)
	})
}

// allMetadata returns the brokers and all topics, sorted by name, with their partitions in order. The caller must not
// change them. It asks a broker directly, because the client's metadata cache is several times slower for thousands of
// topics, and can be old.
func (c *Client) allMetadata(ctx context.Context) (*kmsg.MetadataResponse, error) {
	return c.metadata.get(c.Conn.reuse, func() (*kmsg.MetadataResponse, error) {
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
	return c.logDirs.get(c.Conn.reuse, func() ([]brokerDirs, error) {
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
