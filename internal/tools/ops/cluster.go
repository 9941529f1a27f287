package ops

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/klammapi"
	"klamm/internal/protocol/wire"
)

// Cluster describes a cluster.
type Cluster struct {
	ID         string           `json:"id"`
	Controller int32            `json:"controller"`
	Brokers    klammapi.Brokers `json:"brokers"`

	hosts []kmsg.MetadataResponseBroker
}

// Cluster returns the cluster's id, its controller and its brokers. The caller must not change them.
func (c *Conn) Cluster(ctx context.Context) (*Cluster, error) {
	return c.cache.cluster.Get(c.cache.Life, func() (*Cluster, error) { return c.askCluster(ctx) })
}

func (c *Conn) askCluster(ctx context.Context) (*Cluster, error) {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{}
	m, err := c.askSeeds(ctx, req)
	if err != nil {
		return nil, c.withReadiness(ctx, c.Failed("ask for the brokers", err))
	}
	out := &Cluster{ID: deref(m.ClusterID), Controller: m.ControllerID, Brokers: make(klammapi.Brokers, len(m.Brokers)), hosts: m.Brokers}
	for i, b := range m.Brokers {
		out.Brokers[i] = b.NodeID
	}
	slices.Sort(out.Brokers)
	return out, nil
}

// Addresses returns what the running brokers advertise, as HOST:PORT.
func (c *Cluster) Addresses() (addresses []string) {
	for _, b := range c.hosts {
		addresses = append(addresses, net.JoinHostPort(b.Host, fmt.Sprint(b.Port)))
	}
	return addresses
}

// withReadiness adds to an error why the first seed broker is not ready, if it says so.
func (c *Conn) withReadiness(ctx context.Context, err error) error {
	e, ok := err.(*Error)
	if !ok || c.limits.ReadinessWait == 0 || e.Kind != TimedOut && !errors.Is(err, io.EOF) {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), c.limits.ReadinessWait)
	defer cancel()
	var s klammapi.Standing
	if c.AskSeed(ctx, c.brokers[0], &wire.OwnRequest{Path: klammapi.ReadinessPath}, &s) != nil || s.NotReady == "" {
		return err
	}
	return &Error{Kind: e.Kind, Text: fmt.Sprintf("broker %d is not ready: %s", s.Broker, s.NotReady),
		Next: "Next step: " + s.Next, Cause: e.Cause}
}

// seedTimeout limits the wait for one of the given brokers if there is another one.
const seedTimeout = 3 * time.Second

// askSeeds reads metadata from the brokers that the user named, one after the other. The client itself would ask any
// known broker, and wait for one that is frozen. Its cache is not used either, because the controller may have changed.
// It begins with the broker that answered last, so that a dead one costs its timeout only once.
func (c *Conn) askSeeds(ctx context.Context, req *kmsg.MetadataRequest) (*kmsg.MetadataResponse, error) {
	var last error
	seeds := c.Kafka.SeedBrokers()
	first := int(c.lastSeed.Load())
	for i := range seeds {
		at := (first + i) % len(seeds)
		one, cancel := ctx, context.CancelFunc(func() {})
		if i+1 < len(seeds) {
			one, cancel = context.WithTimeout(ctx, seedTimeout)
		}
		resp, err := seeds[at].RetriableRequest(one, req)
		cancel()
		if err == nil {
			c.lastSeed.Store(int32(at))
			m := resp.(*kmsg.MetadataResponse)
			c.silent.doubtAbsent(c.brokers, m.Brokers)
			return m, nil
		}
		last = err
	}
	return nil, last
}

// Overview is the output of `cluster show`.
type Overview struct {
	Cluster
	Topics     int            `json:"topics"`
	Partitions int            `json:"partitions"`
	Problems   int            `json:"notWhole"` // partitions without a leader or with a copy that is not in sync
	Bytes      klammapi.Bytes `json:"bytes"`    // of all copies; -1 if no broker reports it
}

// Overview returns the cluster with its topics in numbers.
func (c *Client) Overview(ctx context.Context) (*Overview, error) {
	cluster, err := c.Conn.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	o := &Overview{Cluster: *cluster, Bytes: -1}
	parts, err := c.Partitions(ctx, "")
	if err != nil {
		return nil, err
	}
	topics := map[string]bool{}
	for _, p := range parts {
		topics[p.Topic] = true
		if p.Leader < 0 || len(p.InSync) < len(p.Copies) {
			o.Problems++
		}
	}
	o.Topics, o.Partitions = len(topics), len(parts)
	dirs, _ := c.LogDirs(ctx, -1) // users without the permission still get the rest
	for _, d := range dirs {
		if d.Bytes >= 0 {
			o.Bytes = max(o.Bytes, 0) + d.Bytes
		}
	}
	return o, nil
}

// PartitionState is a partition with its leader and copies.
type PartitionState struct {
	Name      string           `json:"-" col:",name,wide"`
	Topic     string           `json:"topic" col:"TOPIC"`
	Partition int32            `json:"partition" col:"PARTITION"`
	Leader    int32            `json:"leader" col:"LEADER"`
	Copies    klammapi.Brokers `json:"copies" col:"REPLICAS"`
	InSync    klammapi.Brokers `json:"inSync" col:"ISR"`
}

// Partitions returns the partitions of a topic, or of all topics for "".
func (c *Client) Partitions(ctx context.Context, topic string) ([]PartitionState, error) {
	out := []PartitionState{}
	if topic != "" {
		d, err := c.TopicDetail(ctx, topic)
		if err != nil {
			return nil, err
		}
		for _, p := range d.Partitions.Sorted() {
			out = append(out, partitionState(topic, p.Partition, p.Leader, p.Replicas, p.ISR))
		}
		return out, nil
	}
	all, err := c.allMetadata(ctx)
	if err != nil {
		return nil, c.Conn.Failed("list partitions", err)
	}
	for _, t := range all.Topics {
		for _, p := range t.Partitions {
			out = append(out, partitionState(*t.Topic, p.Partition, p.Leader, p.Replicas, p.ISR))
		}
	}
	return out, nil
}

func partitionState(topic string, partition, leader int32, copies, inSync []int32) PartitionState {
	return PartitionState{topic + "-" + strconv.Itoa(int(partition)), topic, partition, leader, copies, inSync}
}

// ToElect returns the partitions that an election would change. For a preferred election, these are the ones whose
// preferred broker is in sync but does not lead. For an unclean one, they have no leader.
func (c *Client) ToElect(ctx context.Context, topic string, unclean bool) ([]PartitionState, error) {
	all, err := c.Partitions(ctx, topic)
	return slices.DeleteFunc(all, func(p PartitionState) bool {
		if unclean {
			return p.Leader >= 0
		}
		return len(p.Copies) == 0 || p.Leader < 0 || p.Leader == p.Copies[0] || !slices.Contains(p.InSync, p.Copies[0])
	}), err
}

// Elect asks the controller to elect leaders for partitions, and returns the number of new leaders.
func (c *Client) Elect(ctx context.Context, parts []PartitionState, unclean bool) (int, error) {
	if len(parts) == 0 {
		return 0, nil // kadm takes an empty set for all partitions
	}
	how := kadm.ElectPreferredReplica
	if unclean {
		how = kadm.ElectLiveReplica
	}
	set := kadm.TopicsSet{}
	for _, p := range parts {
		set.Add(p.Topic, p.Partition)
	}
	resp, err := c.Conn.Admin.ElectLeaders(ctx, how, set)
	if err != nil {
		return 0, c.Conn.Failed("elect leaders", err)
	}
	moved := 0
	var first error
	for topic, partitions := range resp {
		for p, r := range partitions {
			switch {
			case r.Err == nil:
				moved++
			case errors.Is(r.Err, kerr.ElectionNotNeeded):
			case first == nil:
				first = Refused("elect a leader for", fmt.Sprintf("partition %d of %s", p, topic), r.Err, r.ErrMessage)
			}
		}
	}
	var e *Error
	if errors.As(first, &e) && moved > 0 {
		e.Kind = Partial
	}
	return moved, first
}

// TopicNames returns the names of all topics.
func (c *Client) TopicNames(ctx context.Context) ([]string, error) {
	topics, err := c.Conn.Admin.ListTopics(ctx)
	return topics.Names(), err
}

// Ends returns the end offsets of all partitions, summed by topic, and the number of partitions without all in-sync
// copies.
func (c *Client) Ends(ctx context.Context) (ends map[string]int64, notInSync int, err error) {
	details, err := c.Conn.Admin.ListTopics(ctx)
	if err != nil {
		return nil, 0, c.Conn.Failed("list topics", err)
	}
	details.EachPartition(func(p kadm.PartitionDetail) {
		if len(p.ISR) < len(p.Replicas) {
			notInSync++
		}
	})
	ends = map[string]int64{}
	if len(details) == 0 {
		return ends, notInSync, nil
	}
	offsets, err := c.Conn.Admin.ListEndOffsets(ctx, details.Names()...)
	if err != nil && len(offsets) == 0 {
		return nil, 0, c.Conn.Failed("list offsets", err)
	}
	offsets.Each(func(o kadm.ListedOffset) {
		if o.Err == nil {
			ends[o.Topic] += o.Offset
		}
	})
	return ends, notInSync, nil
}
