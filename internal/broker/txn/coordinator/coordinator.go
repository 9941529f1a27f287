// Package coordinator runs the transaction coordinator of a broker. For each partition of __transaction_state that the
// broker leads, a shard owns one txn.Core (Kafka: TransactionCoordinator, TransactionStateManager; see package shard).
//
// A shard passes requests and events to the core one at a time and carries out the effects: replies, state records,
// timers, transaction markers. Markers are sent to the partitions' leaders in WriteTxnMarkers requests, also if this
// broker is the leader. Functions named done are called without locks, exactly once, on a shard's goroutine or the
// caller's.
package coordinator

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/budget"
	"klamm/internal/broker/metadata"
	"klamm/internal/broker/replica"
	"klamm/internal/broker/shard"
	"klamm/internal/broker/txn"
	"klamm/internal/broker/txn/producerid"
	"klamm/internal/config"
	"klamm/internal/protocol/cluster"
)

// Options configure a Coordinator. All fields except State, Recovery and SharedWithKafka are required.
type Options struct {
	Log         *slog.Logger
	Config      *config.Dynamic
	Cache       *metadata.Cache
	Replicas    *replica.Manager
	ProducerIDs *producerid.Manager
	// BrokerEpoch returns the epoch of this broker's registration. It must not block.
	BrokerEpoch func() cluster.BrokerEpoch
	// State counts and limits the transactional ids.
	State *budget.State
	// Dial connects to a broker on the inter-broker listener.
	Dial     func(ctx context.Context, broker cluster.BrokerID) (Conn, error)
	Topics   shard.Topics
	Recovery Recovery
	// SharedWithKafka is passed to txn.Config.
	SharedWithKafka bool
}

// Conn is a connection to another broker. After an error it is only closed. wire.ClientConn implements it.
type Conn interface {
	Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error)
	Close() error
	// Done returns a channel that is closed when the connection has ended.
	Done() <-chan struct{}
}

// Coordinator coordinates the transactional ids whose partition of __transaction_state this broker leads. It is safe
// for concurrent use.
type Coordinator struct {
	o        Options
	shards   *shard.Manager[*ids]
	markers  *markerSender
	tasks    tasks
	counters counters
	gate     commitGate
	lastCut  atomic.Int64 // the duration of the last Pause

	polls struct {
		sync.Mutex
		next *poll // has not begun yet; or nil
	}

	version struct { // transaction.version of the cluster
		sync.Mutex // held during a change
		// level is read without the lock, because the manager of the shards creates machines under its own.
		level atomic.Int32
	}
}

// New returns a coordinator. It accepts requests when Run is running and a leadership was announced.
func New(o Options) *Coordinator {
	o.Recovery = o.Recovery.complete()
	c := &Coordinator{o: o}
	c.markers = newMarkerSender(c)
	c.shards = shard.New(shard.Options{
		Log: o.Log, Topic: cluster.TransactionStateTopic, Replicas: o.Replicas, Clock: o.Replicas.Clock,
		LoadBufferSize: func() int { return o.Config.Broker().TransactionsLoadBytes() },
		TickInterval:   func() time.Duration { return o.Config.Broker().TransactionRemoveExpiredInterval },
	}, c.newIDs)
	return c
}

// Run runs the shards until the context ends. It then replies to all waiting requests. It must be called once.
func (c *Coordinator) Run(ctx context.Context) error {
	c.tasks.ctx = ctx
	err := c.shards.Run(ctx)
	c.tasks.all.Wait()
	return err
}

// tasks runs short IO jobs for the shards. They end with the context of Run.
type tasks struct {
	ctx context.Context
	all sync.WaitGroup
}

func (t *tasks) start(run func(context.Context)) { t.all.Go(func() { run(t.ctx) }) }

// SetVersion sets the cluster's transaction.version, which is 0 until the first call. It does not block.
func (c *Coordinator) SetVersion(version int16) {
	c.version.Lock()
	defer c.version.Unlock()
	if c.version.level.Swap(int32(version)) == int32(version) {
		return
	}
	for _, s := range c.shards.Machines() { // later ones start with the new level
		s.Post(func() { s.step(txn.VersionChanged{Version: version}) })
	}
}

func (c *Coordinator) currentVersion() int16 { return int16(c.version.level.Load()) }

// PartitionFor returns the partition of __transaction_state that holds the transactional id. It depends on the number
// of partitions that the topic has, or will have when it is created.
func (c *Coordinator) PartitionFor(id string) int32 {
	n := c.o.Config.Broker().TransactionStateLogNumPartitions
	if t, ok := c.o.Cache.Image().Topic(cluster.TransactionStateTopic); ok {
		n = len(t.Partitions)
	}
	return shard.PartitionOf(id, n)
}

// Ask passes a request of a client about one transactional id to its shard. It sets the request's token. done receives
// the result, of the type in the request's comment in package txn. The result is NOT_COORDINATOR if the broker does not
// lead the id's partition.
func (c *Coordinator) Ask(client string, r txn.Request, done func(any)) {
	if r.TransactionalID() == "" {
		done(txn.Refusal(r, cluster.InvalidRequest))
		return
	}
	if end, ends := r.(txn.End); ends && end.Commit && c.gate.holds(func() { c.ask(client, r, done) }) {
		return
	}
	c.ask(client, r, done)
}

func (c *Coordinator) ask(client string, r txn.Request, done func(any)) {
	s, code := c.shards.FindServing(c.PartitionFor(r.TransactionalID()))
	if code != cluster.None {
		done(txn.Refusal(r, code))
		return
	}
	s.ask(client, r, done)
}

// List returns the transactional ids of all partitions that this broker leads. If some partitions are being loaded, the
// result has COORDINATOR_LOAD_IN_PROGRESS and the ids of the others.
func (c *Coordinator) List(r txn.List, done func(txn.ListResult)) {
	if _, code := c.shards.Find(0); code == cluster.CoordinatorNotAvailable {
		done(txn.ListResult{Err: code})
		return
	}
	gather(c.shards.Machines(), r, func(parts []txn.ListResult) {
		var all txn.ListResult
		for _, part := range parts {
			all.Transactions = append(all.Transactions, part.Transactions...)
			if part.Err == cluster.CoordinatorLoadInProgress { // ignore the error of a coordinator that has just resigned
				all.Err = part.Err
			}
		}
		slices.SortFunc(all.Transactions, func(a, b txn.Overview) int { return cmp.Compare(a.ID, b.ID) })
		done(all)
	})
}

// gather passes a request to all shards and calls done with their results.
func gather[R any](shards []*ids, r txn.Request, done func([]R)) {
	shard.Gather(shards, func(s *ids, answered func(any)) { s.ask("", r, answered) }, done)
}

// Misplaced is like shard.Manager.Misplaced.
func (c *Coordinator) Misplaced(ctx context.Context, partitions int) int {
	return c.shards.Misplaced(ctx, partitions)
}
