// Package controller is the control plane of Kafka's ZooKeeper mode as a pure, deterministic core.
//
// A Core takes one event at a time and returns effects. An effect is a value that describes a read or write of the
// metadata store, a request to a broker, a watch, a timer or an answer. The core does no IO and has no clock and no
// randomness. It iterates in sorted order wherever the order can reach an effect, so the same events always cause the
// same effects. Package controller/driver feeds the events and carries out the effects.
//
// As in Kafka, one event is finished before the next begins. A handler that needs the store ends its Step with a Store
// effect and continues inside the core when the StoreResult is fed. A controller may die between any two effects, and
// the tests crash it in every such gap.
//
// Kafka's classes and their files here:
//
//   - KafkaController: core.go (event loop), events.go (table of events), event.go, effect.go, failover.go (election
//     and failover)
//   - ControllerContext: context.go
//   - PartitionStateMachine, ReplicaStateMachine: partition_state_machine.go, replica_state_machine.go
//   - PartitionLeaderElectionAlgorithms: election.go; requested elections and the balance of leaders:
//     leader_election.go
//   - reassignments: reassignment.go; UpdateFeatures: features.go
//   - the step before a leader that works is replaced, which Kafka lacks: handover.go
//   - ControllerBrokerRequestBatch: request_batch.go
//   - TopicDeletionManager, DeletionClient: topic_deletion_manager.go, deletion_client.go
package controller

import (
	"fmt"
	"iter"
	"runtime/debug"

	"klamm/internal/protocol/cluster"
)

// Config is the configuration of a Core. A zero number means its default.
type Config struct {
	Broker cluster.BrokerID
	// DeleteTopicEnable is delete.topic.enable at start. The event TopicDeletionEnable changes it.
	DeleteTopicEnable bool
	// UncleanLeaderElectionEnable is the broker default of unclean.leader.election.enable at start. The event of the
	// same name changes it.
	UncleanLeaderElectionEnable bool
	// UseTopicIDs makes the core assign ids to topics without one (inter.broker.protocol.version >= 2.8-IV0).
	UseTopicIDs bool
	// UseLeaderRecoveryState marks uncleanly elected leaders RECOVERING (inter.broker.protocol.version >= 3.2-IV0).
	UseLeaderRecoveryState bool
	// FeatureVersioning allows changes of finalized features (inter.broker.protocol.version >= 2.7-IV0).
	// SupportedFeatures are the features that this broker can finalize.
	FeatureVersioning bool
	SupportedFeatures map[string]cluster.VersionRange
	// LeadersWriteISR means that leaders write ISRs into the state nodes themselves and send a notification afterwards
	// (inter.broker.protocol.version < 2.7-IV2). The ISRs in the context may then be old. Without it, this is so while
	// a broker is registered that writes ISRs (cluster.Broker.WritesISR).
	LeadersWriteISR bool
	// NewTopicID returns a new topic id. It is required if UseTopicIDs is set.
	NewTopicID func() cluster.TopicID

	// RetryBackoffMs is the first pause before a failed store operation, deletion or election is retried. Pauses double
	// up to RetryBackoffMaxMs. Defaults 100 and 30000.
	RetryBackoffMs    int64
	RetryBackoffMaxMs int64
	// StoreBatchMax limits the items of one Store effect. Default 10000.
	StoreBatchMax int

	// AutoLeaderRebalance is auto.leader.rebalance.enable, LeaderImbalanceCheckMs
	// leader.imbalance.check.interval.seconds (default 300 s), LeaderImbalancePercentage
	// leader.imbalance.per.broker.percentage.
	AutoLeaderRebalance       bool
	LeaderImbalanceCheckMs    int64
	LeaderImbalancePercentage int

	// MinInSyncReplicas is min.insync.replicas in the broker's file. Stored settings take precedence. Default 1.
	MinInSyncReplicas int
	// Eligibility returns the present facts about a topic, and must not block. Without it no replica becomes eligible.
	Eligibility func(topic string) Eligibility
	// ReplicaWaitMs is how long a partition waits for absent replicas if its in-sync replicas may lack records. Default
	// 5000.
	ReplicaWaitMs int64

	// TrashRetentionMs is log.trash.retention.ms at start: how long a deleted topic can be restored, 0 for not at all.
	// The event TrashRetention changes it. A topic's own trash.retention.ms takes precedence.
	TrashRetentionMs int64
	// TrashLocked is log.trash.locked: a topic can only lengthen the time.
	TrashLocked bool

	// OfflineReplicas is topic.deletion.offline.replicas: whether a deletion waits for absent brokers.
	OfflineReplicas OfflineReplicas
	// OfflineReplicaTimeoutMs is topic.deletion.offline.replica.timeout.ms: how long a deletion waits for offline
	// replicas. 0 or less waits for ever.
	OfflineReplicaTimeoutMs int64
}

func (cfg Config) withDefaults() Config {
	if cfg.RetryBackoffMs <= 0 {
		cfg.RetryBackoffMs = 100
	}
	if cfg.RetryBackoffMaxMs <= 0 {
		cfg.RetryBackoffMaxMs = 30_000
	}
	if cfg.LeaderImbalanceCheckMs <= 0 {
		cfg.LeaderImbalanceCheckMs = 300_000
	}
	if cfg.ReplicaWaitMs <= 0 {
		cfg.ReplicaWaitMs = 5000
	}
	if cfg.MinInSyncReplicas <= 0 {
		cfg.MinInSyncReplicas = 1
	}
	if cfg.Eligibility == nil {
		cfg.Eligibility = func(string) Eligibility { return Eligibility{MinISR: func(int) int { return 0 }} }
	}
	if cfg.StoreBatchMax <= 0 {
		cfg.StoreBatchMax = 10_000
	}
	if cfg.UseTopicIDs && cfg.NewTopicID == nil {
		panic("controller: UseTopicIDs without NewTopicID")
	}
	return cfg
}

// Core is the controller of one broker, active or not. One goroutine owns it.
type Core struct {
	cfg Config
	now Time
	// fed is the time of the last Step. putBack is how far the clock has been set back in total. now includes it, so
	// that deadlines do not move.
	fed, putBack Time

	// ctx is nil while this broker is not the active controller. It has all state of a term, so a term leaves nothing
	// behind (W17).
	ctx              *controllerContext
	activeController cluster.BrokerID
	stopped          bool // after Shutdown
	// elections counts the elections since the last successful failover. The pause before the next one grows with it
	// (W2).
	elections int
	// electNotBefore is the earliest time of the next election.
	electNotBefore Time
	// uncleanElections counts over all terms.
	uncleanElections int64

	// The event in progress.
	next     func() (struct{}, bool) // resumes the suspended handler; nil when idle
	stop     func()
	yield    func(struct{}) bool
	token    Token
	awaiting bool // a Store effect is unanswered
	result   StoreResult
	// unanswered is the answer to the request in progress if its handler ends early. It is nil if there is no request
	// or it was answered.
	unanswered *Answer

	out         []Effect
	transitions []Transition // recorded since the last effect, see emit
}

// New returns a core that waits for Startup. It panics if the Config is invalid.
func New(cfg Config) *Core {
	return &Core{cfg: cfg.withDefaults(), activeController: cluster.NoBroker}
}

// Step handles one event at the given time and returns the effects, in order.
func (c *Core) Step(now Time, ev Event) []Effect {
	c.setTime(now)
	if r, ok := ev.(StoreResult); ok {
		if !c.awaiting || r.Token != c.token {
			panic(fmt.Sprintf("controller: store result %d, awaiting=%v token=%d", r.Token, c.awaiting, c.token))
		}
		c.awaiting, c.result = false, r
	} else {
		if c.next != nil {
			panic(fmt.Sprintf("controller: %T fed while store effect %d is unanswered", ev, c.token))
		}
		// The handler is a coroutine: it runs only inside Step.
		c.next, c.stop = iter.Pull(func(yield func(struct{}) bool) {
			c.yield = yield
			defer keepStack()
			c.dispatch(ev)
		})
	}
	if _, suspended := c.next(); !suspended {
		c.next, c.stop, c.yield = nil, nil, nil
	}
	c.flushTransitions()
	out := c.out
	c.out = nil
	return out
}

// setTime sets the time of an event, corrected for changes of the clock to an earlier time.
func (c *Core) setTime(now Time) {
	if now < c.fed {
		c.putBack += c.fed - now
	}
	c.fed = now
	c.now = now + c.putBack
}

// BrokenInvariant is the panic value of Step after a panic in a handler. It has the handler's stack, which is lost when
// the panic leaves the coroutine.
type BrokenInvariant struct {
	Value any
	Stack string
}

// Error returns the panic's value as text.
func (b *BrokenInvariant) Error() string { return fmt.Sprint(b.Value) }

func keepStack() {
	if p := recover(); p != nil {
		panic(&BrokenInvariant{p, string(debug.Stack())})
	}
}

// AwaitsStore reports whether a Store effect is unanswered. Then the next event must be its StoreResult.
func (c *Core) AwaitsStore() bool { return c.awaiting }

// IsActive reports whether this broker is the active controller.
func (c *Core) IsActive() bool { return c.ctx != nil }

// Epoch returns the controller epoch of the term, or 0 if this broker is not the active controller.
func (c *Core) Epoch() cluster.ControllerEpoch {
	if c.ctx == nil {
		return 0
	}
	return c.ctx.epoch
}

// Close drops the core and the event in progress, without any effect. The core must not be used afterwards.
func (c *Core) Close() {
	if c.stop != nil {
		c.stop()
		c.next, c.stop, c.yield = nil, nil, nil
	}
	c.awaiting, c.ctx, c.stopped, c.out, c.transitions = false, nil, true, nil, nil
}

// dispatch handles one event to its end.
func (c *Core) dispatch(ev Event) {
	c.unanswered = nil
	if a, ok := Preempted(ev); ok {
		c.unanswered = &a
	}
	c.conclude(ev, c.handle(ev))
	c.endHandoverWaits()
}

// conclude takes the result of an event's handler.
func (c *Core) conclude(ev Event, err error) {
	c.settle(ev, err)
	if c.unanswered != nil { // W3: every request is answered
		c.emit(*c.unanswered)
		c.unanswered = nil
	}
}

// reply answers the request in progress.
func (c *Core) reply(r Reply) {
	c.emit(Answer{c.unanswered.Token, r})
	c.unanswered = nil
}

// handle calls the handler of an event, if the event concerns this broker now.
func (c *Core) handle(ev Event) error {
	k := kindOf(ev)
	if c.ctx == nil && !k.anytime {
		return nil
	}
	if k.handle == nil {
		panic(fmt.Sprintf("controller: unknown event %T", ev))
	}
	return c.followUp(k.handle(c, ev))
}

// followUp does the work that any handler can leave, unless it has failed.
func (c *Core) followUp(err error) error {
	if err != nil {
		return err
	}
	if err := c.replaceUnconfirmedLeaders(); err != nil {
		return err
	}
	return c.completeAfterElections()
}

// emit appends an effect, after the transitions recorded before it.
func (c *Core) emit(e Effect) {
	c.flushTransitions()
	c.out = append(c.out, e)
}

func (c *Core) flushTransitions() {
	if len(c.transitions) > 0 {
		c.out = append(c.out, Transitions{c.transitions})
		c.transitions = nil
	}
}

func (c *Core) note(level NoteLevel, message, topic, detail string) {
	c.emit(Note{Level: level, Message: message, Topic: topic, Broker: cluster.NoBroker, Detail: detail})
}

func (c *Core) noteBroker(level NoteLevel, message string, broker cluster.BrokerID, detail string) {
	c.emit(Note{Level: level, Message: message, Broker: broker, Detail: detail})
}
