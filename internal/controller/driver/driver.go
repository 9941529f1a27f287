// Package driver runs the controller's pure core. It owns the event queue and the goroutine that feeds the core. It
// carries out the core's effects (metadata store, requests to brokers, watches, timers, answers) and turns changes
// outside into events (Kafka: ControllerEventManager, ControllerChannelManager, the IO of KafkaController).
//
// Goroutines, all started and awaited by Run:
//
//	owner     pops events, steps the core, runs its store operations, starts and stops senders
//	watcher   coord watch events -> event queue
//	session   waits for the session to expire, then Expire, new session, RegisterBrokerAndReelect
//	senders   one per live broker during a term: requests in order, answers -> event queue
//
// One event is finished before the next begins: a store operation runs on the owner goroutine, and its result is fed at
// once, before the queue. Only the end of the session or of Run ends an operation early. Its outcome is then Closed,
// and the core ends its term.
//
// Limits: the event queue holds Limits.EventQueue events, see eventQueue for the behaviour of a full queue. A broker's
// queue holds Limits.BrokerQueue requests with Limits.BrokerQueueEntries partitions in all. If it is full, requests can
// be neither dropped nor merged, because each may carry a transition of its own, and waiting would stop all elections.
// So the driver drops the whole queue, and the core handles the broker as if it had failed and restarted: other brokers
// lead its partitions, and it gets the whole state once. BrokerQueueOverflows counts this.
//
// Locks: eventQueue.mu, sender.mu, timings.mu, watches.mu, replies.mu, refusals.mu, status.mu, stateChangeLog.mu. None
// is held while another is taken, or during IO, channel operations or callbacks.
package driver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"klamm/internal/base/clock"
	"klamm/internal/config"
	"klamm/internal/controller"
	"klamm/internal/controller/storeops"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// ErrNotController is returned by calls that only the active controller can answer.
var ErrNotController = errors.New("this broker is not the active controller")

const (
	retryBackoff    = 100 * time.Millisecond // the core's first pause before a retry
	retryBackoffMax = 30 * time.Second       // the core's longest
)

// Limits limit the queues of a Driver. Zero values mean the defaults in the comments.
type Limits struct {
	EventQueue         int // waiting events, 65,536
	BrokerQueue        int // waiting requests of one broker, 16,384
	BrokerQueueEntries int // partitions in these requests, 4,194,304
}

// Options are the parts that a Driver works with. All fields but Limits, FileMinISR, TrashRetention and StateChange are
// required.
type Options struct {
	Config *config.Broker // as it is when the driver starts
	Limits Limits
	// FileMinISR is min.insync.replicas in the broker's file. Config may have a stored value that is removed later.
	FileMinISR int
	// Eligibility is controller.Config.Eligibility. It may be nil.
	Eligibility func(topic string) controller.Eligibility
	// TrashRetention is how long a deleted topic can be restored, see SetTrashRetention.
	TrashRetention time.Duration
	// Wall returns the time of day that deletions get, in milliseconds. It may be nil for that of the system.
	Wall  func() int64
	Store coord.Store
	// Session is the session of the broker's registration when Run starts.
	Session coord.Session
	// Reregister opens a new session after the former one has expired, registers the broker under it and records the
	// new broker epoch. It is called after the core has ended its term. An error is logged, and it is called again a
	// second later.
	Reregister func(ctx context.Context, previousSession int64) (coord.Session, error)
	// BeforeElection is called before each attempt to become the controller, and can delay it. It may be nil.
	BeforeElection func(ctx context.Context)
	// Dial connects to a broker's address, "host:port".
	Dial func(ctx context.Context, addr string) (Conn, error)
	Log  *slog.Logger
	// StateChange gets a debug record for each transition of a partition or replica, like Kafka's state-change log. If
	// it is nil, Log gets them.
	StateChange *slog.Logger
}

func (o *Options) validate() error {
	var faults []error
	need := func(ok bool, what string) {
		if !ok {
			faults = append(faults, fmt.Errorf("controller driver: %s is missing", what))
		}
	}
	need(o.Config != nil, "Config")
	need(o.Store != nil, "Store")
	need(o.Session != nil, "Session")
	need(o.Reregister != nil, "Reregister")
	need(o.Dial != nil, "Dial")
	need(o.Log != nil, "Log")
	return errors.Join(faults...)
}

// Driver runs a broker's controller module. Its exported methods are safe for concurrent use.
type Driver struct {
	cfg            *config.Broker
	limits         Limits
	fileMinISR     int
	eligibility    func(topic string) controller.Eligibility // may be nil
	versions       Versions
	store          coord.Store
	pieces         storeops.PieceSize
	reregister     func(ctx context.Context, previousSession int64) (coord.Session, error)
	beforeElection func(ctx context.Context) // may be nil
	dial           func(ctx context.Context, addr string) (Conn, error)
	log            *slog.Logger
	stateChange    *stateChangeLog
	members        memberChanges
	clock          clock.Steady // of the core

	queue    *eventQueue
	replies  *replies
	refusals refusals
	watches  *watches
	view     atomic.Pointer[view]       // the active controller and its topics; replaced by the owner
	session  atomic.Pointer[sessionRun] // replaced by the session goroutine
	status   *status
	senders  atomic.Pointer[map[cluster.BrokerID]*sender] // replaced by the owner
	running  sync.WaitGroup                               // senders
	unclean  atomic.Bool                                  // the present unclean.leader.election.enable, for a new core
	deletes  atomic.Bool                                  // the present delete.topic.enable, for a new core

	trashRetention atomic.Int64 // the present log.trash.retention.ms
	history        deletionHistory

	own owner // state of the owner goroutine
}

// New returns a driver that does nothing before Run. It reports all errors in the options at once.
func New(o Options) (*Driver, error) {
	if err := o.validate(); err != nil {
		return nil, err
	}
	cfg, limits := o.Config, o.Limits
	limits.EventQueue = cmp.Or(limits.EventQueue, 1<<16)
	limits.BrokerQueue = cmp.Or(limits.BrokerQueue, 1<<14)
	limits.BrokerQueueEntries = cmp.Or(limits.BrokerQueueEntries, 1<<22)
	if o.StateChange == nil {
		o.StateChange = o.Log
	}
	d := &Driver{
		cfg: cfg, limits: limits, versions: VersionsFor(cfg.InterBrokerProtocol), store: o.Store, reregister: o.Reregister, dial: o.Dial,
		beforeElection: o.BeforeElection, fileMinISR: o.FileMinISR, eligibility: o.Eligibility,
		log: o.Log, stateChange: newStateChangeLog(o.StateChange),
		clock: clock.NewSteadyOf(o.Wall), queue: newEventQueue(limits.EventQueue), replies: newReplies(), status: newStatus(),
	}
	d.watches = newWatches(o.Store)
	d.view.Store(newView(cluster.NoBroker))
	d.setSession(o.Session)
	d.senders.Store(&map[cluster.BrokerID]*sender{})
	d.unclean.Store(cfg.UncleanLeaderElectionEnable)
	d.deletes.Store(cfg.DeleteTopicEnable)
	d.trashRetention.Store(o.TrashRetention.Milliseconds())
	d.own.core = d.newCore()
	return d, nil
}

func (d *Driver) newCore() *controller.Core {
	return controller.New(controller.Config{
		Broker:                      d.cfg.ID,
		DeleteTopicEnable:           d.deletes.Load(),
		TrashRetentionMs:            d.trashRetention.Load(),
		TrashLocked:                 d.cfg.TrashLocked,
		UncleanLeaderElectionEnable: d.unclean.Load(),
		FeatureVersioning:           d.versions.FeatureLayout > 0,
		UseTopicIDs:                 d.versions.TopicIDs,
		UseLeaderRecoveryState:      d.versions.LeaderRecoveryState,
		LeadersWriteISR:             d.versions.LeadersWriteISR,
		NewTopicID:                  cluster.NewTopicID,
		MinInSyncReplicas:           d.fileMinISR,
		Eligibility:                 d.eligibility,
		AutoLeaderRebalance:         d.cfg.AutoLeaderRebalanceEnable,
		LeaderImbalanceCheckMs:      d.cfg.LeaderImbalanceCheckInterval.Milliseconds(),
		LeaderImbalancePercentage:   d.cfg.LeaderImbalancePerBrokerPercentage,
		OfflineReplicas:             offlineReplicas(d.cfg.TopicDeletionOfflineReplicas),
		OfflineReplicaTimeoutMs:     d.cfg.TopicDeletionOfflineReplicaTimeout.Milliseconds(),
		RetryBackoffMs:              retryBackoff.Milliseconds(),
		RetryBackoffMaxMs:           retryBackoffMax.Milliseconds(),
	})
}

// Run stands for election and leads until ctx ends. Then the core ends its term, waiting requests are answered, and
// /controller is removed if it belongs to this broker. All goroutines have ended when Run returns. It must be called
// once.
func (d *Driver) Run(ctx context.Context) error {
	own, endOwn := context.WithCancel(context.WithoutCancel(ctx)) // the owner cleans up after ctx has ended
	defer endOwn()
	logging, endLogging := context.WithCancel(own)
	defer endLogging()
	var wg, log sync.WaitGroup
	log.Go(func() { d.stateChange.run(logging) })
	wg.Go(func() { d.watches.run(ctx, d.queue) })
	wg.Go(func() { d.watchSession(ctx) })
	wg.Go(func() { d.awaitShutdown(ctx) })
	d.queue.putOwn(&item{event: controller.Startup{}})
	d.runOwner(own)
	d.watches.close()
	wg.Wait()
	d.running.Wait()
	endLogging() // no more records are added
	log.Wait()
	return nil
}

// awaitShutdown ends the owner's loop once ctx has ended. It cuts the running operation short and answers waiting
// requests. Shutdown is the last event.
func (d *Driver) awaitShutdown(ctx context.Context) {
	<-ctx.Done()
	d.session.Load().end()
	d.preempt(d.queue.clearAndPut(&item{event: controller.Shutdown{}}))
}

// preempt answers requests that will not reach the core.
func (d *Driver) preempt(items []*item) {
	for _, it := range items {
		if it.event != nil {
			if r, ok := controller.Preempted(it.event); ok {
				d.replies.complete(r)
			}
		}
		it.finish()
	}
}

func offlineReplicas(value string) controller.OfflineReplicas {
	for _, p := range []controller.OfflineReplicas{controller.OfflineReplicasComplete, controller.OfflineReplicasWait} {
		if p.String() == value {
			return p
		}
	}
	return controller.OfflineReplicasAuto
}
