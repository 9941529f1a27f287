// Package coordinator runs the share coordinator of a broker, and the client with which group coordinators and the
// leaders of partitions reach it. For each partition of __share_group_state that the broker leads, a shard owns one
// state.Core (Kafka: ShareCoordinatorService, PersisterStateManager; see package shard).
//
// Functions named done are called exactly once, without locks, on any goroutine. They must not block.
package coordinator

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"klamm/internal/base/budget"
	"klamm/internal/broker/metadata"
	"klamm/internal/broker/replica"
	"klamm/internal/broker/shard"
	"klamm/internal/broker/share/state"
	"klamm/internal/config"
	"klamm/internal/protocol/cluster"
)

// Options configure a Coordinator. All fields except State are required.
type Options struct {
	Log      *slog.Logger
	Config   *config.Dynamic
	Cache    *metadata.Cache
	Replicas *replica.Manager
	State    *budget.State // counts and limits the state, as committed offsets
	Topics   shard.Topics
}

// Coordinator keeps the state of the keys whose partition of __share_group_state this broker leads. It is safe for
// concurrent use.
type Coordinator struct {
	o         Options
	shards    *shard.Manager[*machine]
	running   context.Context // of Run
	diskWaits sync.WaitGroup  // the goroutines that wait for the disk in place of a shard
	appends   shard.AppendCounts

	keys, writes, writeNanos atomic.Int64
}

// New returns a coordinator. It accepts requests when Run is running and a leadership was announced.
func New(o Options) *Coordinator {
	c := &Coordinator{o: o}
	c.shards = shard.New(shard.Options{
		Log: o.Log, Topic: cluster.ShareStateTopic, Replicas: o.Replicas, Clock: o.Replicas.Clock,
		LoadBufferSize: func() int { return o.Config.Broker().ShareStateLoadBytes() },
		TickInterval:   func() time.Duration { return o.Config.Broker().ShareState.PruneInterval },
	}, func(s *shard.Shard) *machine { return &machine{Shard: s, c: c, core: state.New()} })
	return c
}

// Run runs the shards until the context ends. It then replies to all waiting requests. It must be called once.
func (c *Coordinator) Run(ctx context.Context) error {
	c.running = ctx
	var purging sync.WaitGroup
	purging.Go(func() { c.followPurges(ctx) })
	err := c.shards.Run(ctx)
	purging.Wait()
	c.diskWaits.Wait()
	return err
}

// Ask carries out a request, and calls done when its result is replicated. The result is NOT_COORDINATOR if the broker
// does not lead the key's partition of __share_group_state.
func (c *Coordinator) Ask(r state.Request, done func(state.Result)) {
	refuse := func(code cluster.ErrorCode) { done(state.Refusal(code)) }
	im := c.o.Cache.Image()
	own, ok := im.Topic(cluster.ShareStateTopic)
	if !ok {
		refuse(cluster.NotCoordinator)
		return
	}
	m, code := c.shards.FindServing(shard.PartitionOf(r.Key.String(), len(own.Partitions)))
	tp, _, exists := find(im, r.Partition)
	if code == cluster.None && !exists && r.Op != state.Delete {
		code = cluster.UnknownTopicOrPartition
	}
	if code != cluster.None {
		refuse(code)
		return
	}
	if p, ok := im.Partition(tp); ok && r.Op == state.Initialize {
		r.Horizon = state.HorizonAfter(p.LeaderEpoch)
	}
	m.Ask("", func() { m.do(r, done) }, refuse)
}

// find looks a partition up by the id of its topic.
func find(im *metadata.Image, p state.Partition) (tp cluster.TopicPartition, leader cluster.BrokerID, ok bool) {
	if t, known := im.TopicByID(p.TopicID); known {
		if found, known := t.Partition(p.Partition); known {
			return cluster.TopicPartition{Topic: t.Name, Partition: p.Partition}, found.Leader, true
		}
	}
	return tp, cluster.NoBroker, false
}

// Metrics are the figures of a coordinator.
type Metrics struct {
	shard.LoadStats
	Keys          int64
	Writes        int64 // appends that were replicated
	WriteTime     time.Duration
	Records       int64
	AppendsFailed int64
}

// Metrics returns the present figures.
func (c *Coordinator) Metrics() Metrics {
	return Metrics{LoadStats: c.shards.LoadStats(), Keys: c.keys.Load(), Writes: c.writes.Load(), WriteTime: time.Duration(c.writeNanos.Load()),
		Records: c.appends.Records.Load(), AppendsFailed: c.appends.Failed.Load()}
}

// Misplaced is like shard.Manager.Misplaced.
func (c *Coordinator) Misplaced(ctx context.Context, partitions int) int {
	return c.shards.Misplaced(ctx, partitions)
}
