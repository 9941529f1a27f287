package coordinator

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/wait"
	"klamm/internal/broker/shard"
	"klamm/internal/broker/share/state"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
)

// ClientOptions configure a Client. All fields are required.
type ClientOptions struct {
	Broker cluster.BrokerID
	// Dial connects to a broker on the inter-broker listener.
	Dial func(ctx context.Context, broker cluster.BrokerID) (*wire.ClientConn, error)
	// CreateTopic creates __share_group_state if it does not exist, and logs a failure. It may block until ctx ends.
	CreateTopic func(ctx context.Context)
}

// Client sends requests to the coordinators of their keys, and implements state.Client. It calls the coordinator of its
// own broker directly. It is safe for concurrent use.
type Client struct {
	o        ClientOptions
	local    *Coordinator
	log      *slog.Logger
	ctx      context.Context // ends with Run
	stop     context.CancelFunc
	creating atomic.Bool
	tasks    sync.WaitGroup
	conns    *wire.Pool

	mu    sync.Mutex // a leaf lock
	lanes map[lane][]*call
}

// The pauses between the attempts of a call, and between two attempts to create the topic.
const (
	firstPause   = 5 * time.Millisecond
	longestPause = 100 * time.Millisecond
)

// NewClient returns a client for the broker of a coordinator.
func NewClient(local *Coordinator, o ClientOptions) *Client {
	c := &Client{o: o, local: local, log: local.o.Log, lanes: map[lane][]*call{}, conns: wire.NewPool(o.Dial)}
	c.ctx, c.stop = context.WithCancel(context.Background())
	return c
}

// Run waits for the end of the context. It then ends all requests and closes the connections.
func (c *Client) Run(ctx context.Context) error {
	<-ctx.Done()
	c.mu.Lock()
	c.stop()
	c.mu.Unlock()
	c.tasks.Wait()
	c.conns.Close()
	return nil
}

// start runs a task on a goroutine of its own. It returns false if the client has ended.
func (c *Client) start(task func()) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ctx.Err() != nil {
		return false
	}
	c.tasks.Go(task)
	return true
}

func (c *Client) timeout() time.Duration { return c.local.o.Config.Broker().ShareState.WriteTimeout }

// call is a request with its attempts, of which one runs at a time.
type call struct {
	state.Request
	done     func(state.Result)
	deadline *time.Timer
	pause    time.Duration
	ended    atomic.Bool
	unknown  atomic.Bool // the last attempt found no such partition
}

func (k *call) end(r state.Result) {
	if !k.ended.Swap(true) {
		k.done(r)
	}
}

// Ask sends a request, and repeats it while the coordinator moves or loads. After share.coordinator.write.timeout.ms
// the result is COORDINATOR_NOT_AVAILABLE, and the request may still take effect.
func (c *Client) Ask(r state.Request, done func(state.Result)) {
	k := &call{Request: r, done: done, pause: firstPause}
	k.deadline = time.AfterFunc(c.timeout(), func() {
		if k.unknown.Load() {
			k.end(state.Refusal(cluster.UnknownTopicOrPartition))
		}
		k.end(state.Refusal(cluster.CoordinatorNotAvailable))
	})
	c.attempt(k)
}

func (c *Client) attempt(k *call) {
	im := c.local.o.Cache.Image()
	leader := cluster.NoBroker
	if t, exists := im.Topic(cluster.ShareStateTopic); exists {
		if p, ok := t.Partition(shard.PartitionOf(k.Key.String(), len(t.Partitions))); ok {
			leader = p.Leader
		}
	} else if k.Op != state.Read && k.Op != state.Write {
		c.createTopic()
	}
	switch {
	case leader == c.o.Broker:
		c.local.Ask(k.Request, func(r state.Result) { c.attempted(k, r) })
	case leader < 0 || !im.HasBroker(leader):
		c.attempted(k, state.Refusal(cluster.CoordinatorNotAvailable))
	default:
		c.queue(lane{leader, k.Op, k.Group}, k)
	}
}

// attempted ends a call, or tries it again. An unknown partition counts as a passing error, because the coordinator may
// learn of a topic later than this broker.
func (c *Client) attempted(k *call, r state.Result) {
	unknown := r.Err == cluster.UnknownTopicOrPartition
	k.unknown.Store(unknown)
	passes := r.Err == cluster.NotCoordinator || r.Err == cluster.CoordinatorNotAvailable || r.Err == cluster.CoordinatorLoadInProgress
	if unknown {
		_, _, passes = find(c.local.o.Cache.Image(), k.Partition)
	}
	if !passes || k.ended.Load() || c.ctx.Err() != nil {
		k.deadline.Stop()
		k.end(r)
		return
	}
	pause := k.pause
	k.pause = min(2*pause, longestPause)
	time.AfterFunc(pause, func() {
		if !k.ended.Load() {
			c.attempt(k)
		}
	})
}

func (c *Client) createTopic() {
	if c.creating.Swap(true) {
		return
	}
	c.start(func() {
		defer c.creating.Store(false)
		ctx, cancel := context.WithTimeout(c.ctx, storeTimeout)
		defer cancel()
		c.o.CreateTopic(ctx)
		wait.Sleep(ctx, longestPause)
	})
}

// AskAll passes n requests to ask, and calls done with their results in order.
func AskAll(ask func(state.Request, func(state.Result)), n int, request func(int) state.Request, done func([]state.Result)) {
	results := make([]state.Result, n)
	var left atomic.Int64
	left.Store(int64(n) + 1)
	count := func() {
		if left.Add(-1) == 0 {
			done(results)
		}
	}
	for i := range n {
		ask(request(i), func(r state.Result) { results[i] = r; count() })
	}
	count()
}

func codesTo(done func([]cluster.ErrorCode)) func([]state.Result) {
	return func(results []state.Result) {
		codes := make([]cluster.ErrorCode, len(results))
		for i, r := range results {
			codes[i] = r.Err
		}
		done(codes)
	}
}

// Initialize implements state.Client.
func (c *Client) Initialize(group string, stateEpoch int32, starts []state.Start, done func([]cluster.ErrorCode)) {
	AskAll(c.Ask, len(starts), func(i int) state.Request {
		return state.Request{Op: state.Initialize, Key: state.Key{Group: group, Partition: starts[i].Partition}, StateEpoch: stateEpoch, StartOffset: starts[i].Offset}
	}, codesTo(done))
}

// Delete implements state.Client.
func (c *Client) Delete(group string, partitions []state.Partition, done func([]cluster.ErrorCode)) {
	AskAll(c.Ask, len(partitions), func(i int) state.Request {
		return state.Request{Op: state.Delete, Key: state.Key{Group: group, Partition: partitions[i]}}
	}, codesTo(done))
}

// Describe implements state.Client.
func (c *Client) Describe(group string, partitions []state.Partition, done func([]state.Progress)) {
	AskAll(c.Ask, len(partitions), func(i int) state.Request {
		return state.Request{Op: state.Summarize, Key: state.Key{Group: group, Partition: partitions[i]}}
	}, func(results []state.Result) {
		answer := func(ends map[state.Partition]int64) {
			all := make([]state.Progress, len(results))
			for i, r := range results {
				all[i] = state.Progress{Err: r.Err, StateEpoch: r.StateEpoch, LeaderEpoch: r.LeaderEpoch, StartOffset: r.StartOffset, Lag: -1}
				if end, known := ends[partitions[i]]; known && r.StartOffset >= 0 {
					all[i].Lag = max(end-r.StartOffset-int64(r.Finished), 0)
				}
			}
			done(all)
		}
		if !c.start(func() { answer(c.endOffsets(partitions)) }) {
			answer(nil)
		}
	})
}

// endOffsets asks the leaders for the high watermarks. It leaves out the partitions without an answer.
func (c *Client) endOffsets(partitions []state.Partition) map[state.Partition]int64 {
	im, ends := c.local.o.Cache.Image(), map[state.Partition]int64{}
	elsewhere := map[cluster.BrokerID]*cluster.Grouped[kmsg.ListOffsetsRequestTopic]{}
	for _, p := range partitions {
		tp, leader, _ := find(im, p)
		if log, _, code := c.local.o.Replicas.LeaderLog(tp); code == cluster.None {
			ends[p] = log.HighWatermark()
		} else if leader >= 0 {
			if elsewhere[leader] == nil {
				elsewhere[leader] = &cluster.Grouped[kmsg.ListOffsetsRequestTopic]{}
			}
			t := elsewhere[leader].Topic(tp.Topic, func() kmsg.ListOffsetsRequestTopic { return kmsg.ListOffsetsRequestTopic{Topic: tp.Topic} })
			t.Partitions = append(t.Partitions, kmsg.ListOffsetsRequestTopicPartition{Partition: tp.Partition, CurrentLeaderEpoch: -1, Timestamp: -1})
		}
	}
	var mu sync.Mutex
	var all sync.WaitGroup
	for leader, topics := range elsewhere {
		all.Go(func() {
			resp, err := c.request(leader, &kmsg.ListOffsetsRequest{Version: 2, ReplicaID: -1, Topics: topics.Topics})
			if err != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			for _, t := range resp.(*kmsg.ListOffsetsResponse).Topics {
				for _, p := range t.Partitions {
					if p.ErrorCode == 0 {
						ends[state.Partition{TopicID: im.TopicID(t.Topic), Partition: p.Partition}] = p.Offset
					}
				}
			}
		})
	}
	all.Wait()
	return ends
}
