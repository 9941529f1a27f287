package shard

import (
	"context"
	"iter"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"klamm/internal/base/clock"
	"klamm/internal/base/wait"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
)

// RequestsMax limits the number of waiting requests of a shard, and clientMax those of one client. Further ones are
// refused with COORDINATOR_NOT_AVAILABLE, which makes clients pause and retry. Events are never refused, since there is
// at most one per request and append.
const (
	RequestsMax = 16 << 10
	clientMax   = RequestsMax / 2
)

// atOnce is the number of requests that run before the shard checks its inbox again. So a new client waits for at most
// this number.
const atOnce = 16

// Machine is the state of a coordinator for one partition and one term of leadership. The shard calls its methods on a
// single goroutine, except FinishLoad, which the loader calls.
type Machine interface {
	// Reset removes all loaded state, because the load starts again at the first record.
	Reset()
	// Load applies the records of a batch from offset from on. It must copy the parts of the batch that it keeps.
	Load(b record.Batch, from int64) error
	// FinishLoad ends a load after the last record. It may do IO. run calls a function on the shard's goroutine and
	// waits for it.
	FinishLoad(ctx context.Context, run func(func()) error) error
	// Keys returns the keys that have state, in the form for PartitionOf.
	Keys() iter.Seq[string]
	// RunTimers fires all timers that are due and returns the time until the next one.
	RunTimers() time.Duration
	// Tick is called at each Options.TickInterval.
	Tick()
	// Reelected reports that the term continues with a later leader epoch.
	Reelected(cluster.LeaderEpoch)
	// End replies to all waiting requests. No other method is called afterwards.
	End()
}

// Shard coordinates one partition for one term of leadership.
type Shard struct {
	o         *Options
	partition int32
	epoch     cluster.LeaderEpoch // first epoch of the term
	log       *slog.Logger
	before    *Shard        // the partition's previous shard, which must end first; may be nil
	ended     chan struct{} // closed when run has returned
	wake      wait.Signal   // wakes run to check the inbox
	abandon   func()
	pause     time.Duration // before the load, after a failure
	loads     *loads
	machine   Machine
	clock     clock.Steady // monotonic, so that a change of the wall clock expires nothing

	loaded      atomic.Bool
	placedAmong atomic.Int64 // the number of partitions with which no key was misplaced; 0 if there is none

	inbox struct {
		sync.Mutex
		events   []item
		requests wait.Clients[item]
		waiting  int // requests
		closed   bool
	}
}

// item is an entry of the inbox. refuse is set for requests and awaited events, and nil for other events.
type item struct {
	run    func()
	refuse func(cluster.ErrorCode)
}

func newShard(o *Options, l *loads, partition int32, epoch cluster.LeaderEpoch, before *Shard) *Shard {
	return &Shard{o: o, loads: l, partition: partition, epoch: epoch, before: before,
		clock: clock.NewSteadyOf(o.Clock().Stamp),
		ended: make(chan struct{}), wake: wait.NewSignal(), log: o.Log.With("topic", o.Topic, "partition", partition)}
}

// Log returns a logger that adds the partition to each line.
func (s *Shard) Log() *slog.Logger { return s.log }

// TP returns the partition.
func (s *Shard) TP() cluster.TopicPartition {
	return cluster.TopicPartition{Topic: s.o.Topic, Partition: s.partition}
}

// FirstEpoch returns the leader epoch at the start of the term; see Machine.Reelected.
func (s *Shard) FirstEpoch() cluster.LeaderEpoch { return s.epoch }

// NowMs returns the time in milliseconds. It is the wall clock at the shard's start plus the elapsed monotonic time.
func (s *Shard) NowMs() int64 { return s.clock.Millis() }

// ShiftMs returns the time of day minus NowMs. Other brokers read records, so the times in them must be times of day.
func (s *Shard) ShiftMs() int64 { return s.clock.Shift() }

// BehindMs returns NowMs minus the time of the clock for deletions by age, which takes a step of the wall clock for an
// error at first. It is 0 if that clock is not behind.
func (s *Shard) BehindMs() int64 { return max(s.NowMs()-s.o.Clock().Millis(), 0) }

// Ask queues a request. It calls either run, on the shard's goroutine, or refuse, if the shard ends first or has too
// many requests. The requests of one client are handled in their order, and clients take turns. The requests of
// brokers have the client "".
func (s *Shard) Ask(client string, run func(), refuse func(cluster.ErrorCode)) {
	s.inbox.Lock()
	var code cluster.ErrorCode
	switch {
	case s.inbox.closed:
		code = cluster.NotCoordinator
	case s.inbox.waiting >= RequestsMax, s.inbox.requests.Len(client) >= clientMax:
		code = cluster.CoordinatorNotAvailable
	default:
		s.inbox.requests.Add(client, item{run: run, refuse: refuse})
		s.inbox.waiting++
	}
	s.inbox.Unlock()
	if code != cluster.None {
		refuse(code)
		return
	}
	s.wake.Set()
}

// Post queues an event. run is called on the shard's goroutine, unless the shard ends first. Events are handled before
// waiting requests.
func (s *Shard) Post(run func()) { s.post(run, false) }

// PostInOrder queues an event that is handled after all requests before it, and before all requests after it.
func (s *Shard) PostInOrder(run func()) { s.post(run, true) }

func (s *Shard) post(run func(), inOrder bool) {
	s.inbox.Lock()
	if !s.inbox.closed {
		if inOrder {
			s.inbox.events = s.takeRequestsLocked(s.inbox.events, s.inbox.waiting)
		}
		s.inbox.events = append(s.inbox.events, item{run: run})
	}
	s.inbox.Unlock()
	s.wake.Set()
}

// PostAwaited queues an event like Post. It calls dropped instead of run if the shard ends first. Unlike a request the
// event is never refused because of a full inbox.
func (s *Shard) PostAwaited(run, dropped func()) {
	s.inbox.Lock()
	closed := s.inbox.closed
	if !closed {
		s.inbox.events = append(s.inbox.events, item{run: run, refuse: func(cluster.ErrorCode) { dropped() }})
	}
	s.inbox.Unlock()
	if closed {
		dropped()
		return
	}
	s.wake.Set()
}

// Abandon ends the shard, because the outcome of an append is unknown. If this broker remains the leader, another shard
// reads the partition and takes over.
func (s *Shard) Abandon() { s.abandon() }

// end makes run reply to all waiting requests and return.
func (s *Shard) end() {
	s.inbox.Lock()
	s.inbox.closed = true
	s.inbox.Unlock()
	s.wake.Set()
}

// take removes and returns all events, and the next requests: all of them if the shard has ended.
func (s *Shard) take() (items []item, closed bool) {
	s.inbox.Lock()
	defer s.inbox.Unlock()
	items, s.inbox.events = s.inbox.events, nil
	n := min(atOnce, s.inbox.waiting)
	if s.inbox.closed {
		n = s.inbox.waiting
	}
	items = s.takeRequestsLocked(items, n)
	if s.inbox.waiting > 0 {
		s.wake.Set()
	}
	return items, s.inbox.closed
}

// takeRequestsLocked appends the next n requests to items.
func (s *Shard) takeRequestsLocked(items []item, n int) []item {
	for range n {
		_, request, _ := s.inbox.requests.Take(nil) // there are at least n
		items = append(items, request)
	}
	s.inbox.waiting -= n
	return items
}

// run processes the inbox, the load and timers until end is called or the context ends.
func (s *Shard) run(ctx context.Context) {
	defer close(s.ended)
	if s.before != nil {
		<-s.before.ended // the log must have all of its appends before this shard reads it
		s.before = nil
	}
	loaded := make(chan func())
	loadCtx, cancel := context.WithCancel(ctx)
	var loader sync.WaitGroup
	loader.Go(func() { s.load(loadCtx, loaded) })
	defer loader.Wait()
	defer cancel()
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	tick := time.NewTicker(s.o.TickInterval())
	defer tick.Stop()
	for {
		items, closed := s.take()
		if closed {
			s.finish(items)
			return
		}
		for _, it := range items {
			it.run()
		}
		timer.Reset(s.machine.RunTimers())
		select {
		case <-ctx.Done():
			s.end()
		case <-s.wake:
		case <-timer.C:
		case take := <-loaded:
			take()
		case <-tick.C:
			s.machine.Tick()
		}
	}
}

// finish replies to all waiting requests.
func (s *Shard) finish(items []item) {
	s.machine.End()
	for _, it := range items {
		if it.refuse != nil {
			it.refuse(cluster.NotCoordinator)
		}
	}
}
