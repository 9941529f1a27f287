package driver

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"klamm/internal/base/clock"
	"klamm/internal/controller"
	"klamm/internal/protocol/cluster"
)

const (
	// recentEvents is the number of events in Status.
	recentEvents = 100
	// gaugeAge is the largest age of the core's gauges during a burst of events.
	gaugeAge = 100 * time.Millisecond
	// Counting the gauges visits all partitions. With more than fewPartitions, it pauses for gaugeAgePerPartition for
	// each of them, so that its share of the time does not grow with the cluster.
	fewPartitions        = 1000
	gaugeAgePerPartition = 20 * time.Microsecond
)

// EventRecord is one event that the controller handled.
type EventRecord struct {
	Name       string        `json:"name"`
	Detail     string        `json:"detail,omitempty"` // the event's topic or broker, and the first topics that it changed
	State      string        `json:"state"`            // the ControllerState while it was handled
	Enqueued   time.Time     `json:"enqueued"`
	QueueTime  time.Duration `json:"queueTimeNs"`
	Duration   time.Duration `json:"durationNs"`
	Operations int           `json:"storeOperations"`
}

// Status describes the controller module at one moment.
type Status struct {
	Broker     cluster.BrokerID        `json:"broker"`
	Active     bool                    `json:"active"`
	Controller cluster.BrokerID        `json:"controller"` // -1 if none is known
	Epoch      cluster.ControllerEpoch `json:"epoch"`      // 0 if not active
	State      string                  `json:"state"`      // of the event in progress, or Idle
	QueueSize  int                     `json:"eventQueueSize"`
	Brokers    []BrokerQueue           `json:"brokers"` // by id; empty if not active
	Events     []EventRecord           `json:"events"`  // the last ones, newest first
	CorePanics int64                   `json:"corePanics"`
	StoreTime  StoreTime               `json:"storeTime"`
	Problems   []string                `json:"problems,omitempty"` // see [Driver.Problems]
}

// StoreTime is how long the metadata store needed for the last operations of this controller; 0 if there were none.
type StoreTime struct {
	Half time.Duration `json:"p50Ns"`
	Most time.Duration `json:"p99Ns"`
}

// BrokerQueue is the queue of requests to one broker.
type BrokerQueue struct {
	Broker    cluster.BrokerID `json:"broker"`
	QueueSize int              `json:"queueSize"`
	Connected bool             `json:"connected"`
	Resends   int64            `json:"resends"` // since the broker started
	// RequestRateAndQueueTime is the time that requests waited in the queue.
	RequestRateAndQueueTime Timings `json:"-"`
}

// Metrics are the values of Kafka's controller MBeans.
type Metrics struct {
	ActiveControllerCount int
	ControllerState       int // value of the ControllerState of the event in progress, 0 = idle
	// Core holds the gauges that follow from the controller's context; all are zero if this broker is not the
	// controller.
	Core           controller.Metrics
	EventQueueSize int
	EventQueueTime Timings
	StateTimes     map[string]Timings // by the metric's name without RateAndTimeMs, e.g. "LeaderElection"
	StoreTime      Timings            // of the core's store operations
	TotalQueueSize int                // requests waiting for all brokers
	Brokers        []BrokerQueue      // by id
	CorePanics     int64
	QueueOverflows int64 // queues dropped because a broker was too far behind
	EventsRefused  int64 // requests answered at once because the event queue was full
}

// status holds the values of Status and Metrics. The owner goroutine writes them.
type status struct {
	state     atomic.Uint32 // controller.ControllerState of the event in progress
	core      atomic.Pointer[controller.Metrics]
	problems  atomic.Pointer[[]controller.Problem]
	coreAt    time.Time    // owner only
	coreStale bool         // the gauges lack an event; owner only
	began     atomic.Int64 // when the event in progress began, by clock.Nanos; 0 between events
	queueTime timings
	storeTime timings
	states    map[string]*timings // fixed set of keys
	panics    atomic.Int64
	overflows atomic.Int64
	refused   atomic.Int64
	mu        struct {
		sync.Mutex
		recent []EventRecord // ring once it is full
		next   int
	}
}

func newStatus() *status {
	s := &status{states: map[string]*timings{}}
	for state := range controller.ControllerState(controller.ControllerStates) {
		if name := timerOf(state); name != "" {
			s.states[name] = &timings{}
		}
	}
	s.clearCore()
	return s
}

// timerOf returns the name of a state's timer without RateAndTimeMs, or "" if it has none.
func timerOf(state controller.ControllerState) string {
	return strings.TrimSuffix(state.RateAndTimeMetric(), "RateAndTimeMs")
}

func (s *status) inHand() controller.ControllerState {
	return controller.ControllerState(s.state.Load())
}

func (s *status) begin(ev controller.Event, waited time.Duration) {
	s.state.Store(uint32(controller.StateOf(ev)))
	s.began.Store(clock.Nanos())
	s.queueTime.observe(waited)
}

func (s *status) end(ev controller.Event, began time.Time, operations int, enqueued time.Time, about func(detail string) string) {
	state := controller.ControllerState(s.state.Swap(uint32(controller.StateIdle)))
	s.began.Store(0)
	took := time.Since(began)
	if t := s.states[timerOf(state)]; t != nil {
		t.observe(took)
	}
	name, detail := controller.Describe(ev)
	record := EventRecord{
		Name: name, Detail: about(detail), State: state.String(),
		Enqueued: enqueued, QueueTime: began.Sub(enqueued), Duration: took, Operations: operations,
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.mu.recent) < recentEvents {
		s.mu.recent = append(s.mu.recent, record)
		return
	}
	s.mu.recent[s.mu.next] = record
	s.mu.next = (s.mu.next + 1) % recentEvents
}

// coreDue returns the time from which the gauges are counted again. busy is set while further events wait.
func (s *status) coreDue(busy bool) time.Time {
	age := time.Duration(0)
	if n := s.core.Load().GlobalPartitionCount; n > fewPartitions {
		age = time.Duration(n) * gaugeAgePerPartition
	}
	if busy {
		age = max(age, gaugeAge)
	}
	return s.coreAt.Add(age)
}

// setCore updates the core's gauges, or marks them as stale until coreDue.
func (s *status) setCore(c *controller.Core, busy bool) {
	now := time.Now()
	if s.coreStale = now.Before(s.coreDue(busy)); s.coreStale {
		return
	}
	s.coreAt = now
	m, problems := c.Metrics(), c.Problems()
	s.core.Store(&m)
	s.problems.Store(&problems)
}

func (s *status) clearCore() {
	s.core.Store(&controller.Metrics{})
	s.problems.Store(&[]controller.Problem{})
}

// heldUpAfter is how long the controller may handle one event before Problems reports it. All other events wait
// meanwhile.
const heldUpAfter = 10 * time.Second

// Problems describes the obstacles of the active controller: topics whose nodes the store refuses to change, an event
// that does not end, and brokers that do not answer. It does not wait. On other brokers it returns none.
func (d *Driver) Problems() []controller.Problem {
	if !d.IsActive() {
		return nil
	}
	var out []controller.Problem
	if began := d.status.began.Load(); began != 0 {
		if took := time.Duration(clock.Nanos() - began); took > heldUpAfter {
			out = append(out, controller.Problem{Reason: fmt.Sprintf("the controller has been handling one event (%s) for %v: the metadata store is slow or does not answer",
				d.status.inHand(), took.Round(time.Second))})
		}
	}
	set := *d.senders.Load()
	for _, id := range slices.Sorted(maps.Keys(set)) {
		if err := cmp.Or(set[id].failure.Load(), set[id].silence.Load()); err != nil {
			out = append(out, controller.Problem{Reason: fmt.Sprintf("broker %d is registered, but the controller cannot reach it: %s", id, *err)})
		}
	}
	return append(out, *d.status.problems.Load()...)
}

// Unreachable returns the registered brokers that leave a request of this controller unanswered, in order.
func (d *Driver) Unreachable() (ids []cluster.BrokerID) {
	for id, s := range *d.senders.Load() {
		if s.silence.Load() != nil {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// recentRecords returns the last events, newest first.
func (s *status) recentRecords() []EventRecord {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := make([]EventRecord, 0, len(s.mu.recent))
	out = append(append(out, s.mu.recent[s.mu.next:]...), s.mu.recent[:s.mu.next]...)
	slices.Reverse(out)
	return out
}

// Status returns the present status of the controller module.
func (d *Driver) Status() Status {
	v := d.view.Load()
	var problems []string
	for _, p := range d.Problems() {
		problems = append(problems, p.String())
	}
	store := d.status.storeTime.snapshot()
	return Status{
		Problems: problems, StoreTime: StoreTime{store.Quantile(.5), store.Quantile(.99)},
		Broker: d.cfg.ID, Active: v.active, Controller: v.controller, Epoch: v.epoch,
		State: d.status.inHand().String(), QueueSize: d.queue.size(), Brokers: d.brokerQueues(),
		Events: d.status.recentRecords(), CorePanics: d.status.panics.Load(),
	}
}

func (d *Driver) brokerQueues() []BrokerQueue {
	set := *d.senders.Load()
	out := make([]BrokerQueue, 0, len(set))
	for _, id := range slices.Sorted(maps.Keys(set)) {
		s := set[id]
		out = append(out, BrokerQueue{Broker: id, QueueSize: s.queueSize(), Connected: s.connected.Load(),
			Resends: s.resends.Load(), RequestRateAndQueueTime: s.waits.snapshot()})
	}
	return out
}

// Metrics returns the present values of all metrics.
func (d *Driver) Metrics() Metrics {
	m := Metrics{
		ControllerState: int(d.status.inHand()), Core: *d.status.core.Load(),
		EventQueueSize: d.queue.size(), EventQueueTime: d.status.queueTime.snapshot(), StoreTime: d.status.storeTime.snapshot(),
		StateTimes: make(map[string]Timings, len(d.status.states)), Brokers: d.brokerQueues(),
		CorePanics: d.status.panics.Load(), QueueOverflows: d.status.overflows.Load(), EventsRefused: d.status.refused.Load(),
	}
	if d.IsActive() {
		m.ActiveControllerCount = 1
	}
	for name, t := range d.status.states {
		m.StateTimes[name] = t.snapshot()
	}
	for _, b := range m.Brokers {
		m.TotalQueueSize += b.QueueSize
	}
	return m
}

// WaitingPartitions returns the partitions that wait for a more complete replica. It waits for the event in progress.
// It returns ErrNotController if this broker is not the active controller.
func (d *Driver) WaitingPartitions(ctx context.Context) ([]controller.WaitingPartition, error) {
	if !d.IsActive() {
		return nil, ErrNotController
	}
	var out []controller.WaitingPartition
	if err := d.query(ctx, func(c *controller.Core) { out = c.WaitingPartitions() }); err != nil {
		return nil, fmt.Errorf("explain partitions without a leader: %w", err)
	}
	return out, nil
}

// Deletions explains every topic queued for deletion, with times of the wall clock. It waits for the event in progress.
// It returns ErrNotController if this broker is not the active controller.
func (d *Driver) Deletions(ctx context.Context) ([]controller.DeletionExplanation, error) {
	if !d.IsActive() {
		return nil, ErrNotController
	}
	var out []controller.DeletionExplanation
	if err := d.query(ctx, func(c *controller.Core) { out = c.Deletions() }); err != nil {
		return nil, fmt.Errorf("explain deletions: %w", err)
	}
	shift := controller.Time(d.wall(0))
	for i := range out {
		out[i].ShiftTimes(shift)
		if asked, _ := d.DeletionAsked(out[i].Name); !asked.IsZero() {
			out[i].QueuedAt = controller.Time(asked.UnixMilli())
		}
	}
	return out, nil
}

// DeletionBlocked reports whether the deletion of a topic waits for an event that may never come, see
// [controller.Core.DeletionBlocked]. It waits for the event in progress. It also returns true if this broker is not the
// controller or ctx ends, because the caller might then wait in vain.
func (d *Driver) DeletionBlocked(ctx context.Context, topic string) bool {
	var blocked bool
	if d.query(ctx, func(c *controller.Core) { blocked = c.DeletionBlocked(topic) }) != nil {
		return true
	}
	return blocked
}

// query calls look with the core of the active controller, on its goroutine. Results of look may be used once query has
// returned nil.
func (d *Driver) query(ctx context.Context, look func(*controller.Core)) error {
	err := ErrNotController
	it := &item{processed: make(chan struct{})}
	it.query = func() {
		if c := d.own.core; c != nil && c.IsActive() {
			look(c)
			err = nil
		}
	}
	if !d.queue.putOwn(it) {
		return ErrNotController
	}
	select {
	case <-it.processed:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
