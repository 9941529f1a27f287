package replica

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"klamm/internal/base/background"
	"klamm/internal/base/clock"
	"klamm/internal/base/quota"
	"klamm/internal/base/wait"
	"klamm/internal/broker/metadata"
	"klamm/internal/config"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
)

// PartitionEpoch is a partition with a leader epoch, which is -1 if unknown.
type PartitionEpoch struct {
	TP          cluster.TopicPartition
	LeaderEpoch cluster.LeaderEpoch
}

// Hooks notify the node of failed disks. The rules of Subscriber apply to them.
type Hooks struct {
	// LogDirFailed is called by OnLogDirFailure when the partitions of the dir are offline. The node must notify the
	// controller.
	LogDirFailed func(dir string)
	// LogFailed is called by OnLogFailure in the same way.
	LogFailed func()
}

// Options configure a Manager. Hooks and Recovery are optional. Other fields are required unless their comments say
// otherwise.
type Options struct {
	Config      *config.Broker
	Versions    Versions // zero: derived from Config.InterBrokerProtocol
	Logs        *commitlog.Manager
	Metadata    *metadata.Cache
	BrokerEpoch func() cluster.BrokerEpoch // of this broker's registration; NoBrokerEpoch before the first one
	Registered  func() bool                // whether this broker believes that its registration is valid
	Controller  ControllerChannel
	// States is required if leaders write their ISRs themselves. Otherwise it is used while the controller does not
	// respond, and may be nil.
	States StateStore
	// Dial connects to a broker on the inter-broker listener.
	Dial  func(ctx context.Context, broker cluster.BrokerID) (Conn, error)
	Hooks Hooks
	Log   *slog.Logger
	// LeaderThrottle limits the traffic from throttled replicas led here to followers that are not in sync.
	// FollowerThrottle limits the traffic to throttled replicas here until they are in sync (KIP-73). Both may be nil.
	LeaderThrottle, FollowerThrottle *quota.Replication
	// LogDirMoveRate returns the current limit for moves between log dirs, in bytes per second. nil means no limit.
	LogDirMoveRate func() int64
	Recovery       Recovery
	// Undoes reports whether all brokers replicate hidden records. It may be nil, and must not block.
	Undoes func() bool
	// HasEligible reports whether all brokers know eligible replicas. It may be nil, and must not block.
	HasEligible func() bool
	// MinISR is config.Dynamic.MinISR. If it is nil, the default does not depend on the replicas.
	MinISR func(c *config.LogConfig, replicas int) int
	// IsUpgraded is set if the broker's last start was one of a release before 0.7.0.
	IsUpgraded bool
	// OwnsSchemas reports whether klamm's registry is the only writer of _schemas. It may be nil, and must not block.
	OwnsSchemas func() bool
	// Budget is budgets.Budgets.Admit. It may be nil.
	Budget func(topic string, bytes int) cluster.APIError
}

// Manager manages all partitions of this broker. It is safe for concurrent use.
type Manager struct {
	ownsSchemas func() bool // may be nil
	isUpgraded  bool        // Options.IsUpgraded

	cfg         *config.Broker
	versions    Versions
	logs        *commitlog.Manager
	failures    *background.Failures
	metadata    *metadata.Cache
	brokerEpoch func() cluster.BrokerEpoch
	registered  func() bool
	hooks       Hooks
	subscribers []Subscriber
	log         *slog.Logger

	env      environment
	counters counters
	topics   topicTable

	unannounced unannounced
	recovery    Recovery
	removedCuts removedCuts

	timers   *timerQueue
	produces *purgatory
	fetches  *purgatory
	changes  *Changes
	deletes  *purgatory
	isr      *alterPartitions
	fetchers *fetcherManager
	throttle *quota.Replication // of followers here
	moves    *logDirMoves

	// control serialises the controller's requests. It guards the state that admitLocked compares them with, beginning
	// with the highest known controller epoch.
	control struct {
		sync.Mutex
		epoch cluster.ControllerEpoch
		conn  ControlConn // the latest connection of the controller with that epoch
		// registration holds the epoch of this broker's own registration, and the highest epoch in a request since
		// then.
		registration struct{ own, met cluster.BrokerEpoch }
		// orphans holds the partitions that could not follow because their leaders were not alive. UpdateMetadata may
		// announce the leaders later.
		orphans map[cluster.TopicPartition]transition
		// lost holds the topic ids of HostedOffline partitions, if known.
		lost map[cluster.TopicPartition]cluster.TopicID
		// replaced holds partitions whose logs belong to another topic. The controller replaces them by new logs.
		replaced map[cluster.TopicPartition]replacement
	}
	// checkpointing is set by the first LeaderAndIsr request. Before that, logs are loaded but their partitions are
	// not.
	checkpointing atomic.Bool
	// someIncomplete is set if a replica here lacks records, or did so earlier.
	someIncomplete atomic.Bool
	leaving        atomic.Bool               // fetches return at once instead of waiting
	isStopping     atomic.Bool               // see BeginShutdown
	pausedUntil    atomic.Pointer[time.Time] // see awaitHandovers
	// withdrawn is set while a disk hangs. It has the partitions with other replicas that this broker still leads.
	withdrawn atomic.Pointer[map[cluster.TopicPartition]bool]

	hosted struct {
		sync.RWMutex
		partitions map[cluster.TopicPartition]*Partition // nil value: offline
	}
}

// New returns a manager. Call Run for timeouts of requests and for replication.
func New(o Options) (*Manager, error) {
	if o.Config == nil || o.Logs == nil || o.Metadata == nil || o.BrokerEpoch == nil || o.Registered == nil || o.Controller == nil || o.Dial == nil || o.Log == nil {
		return nil, errors.New("replica manager: a required option is missing")
	}
	if o.Versions == (Versions{}) {
		o.Versions = VersionsFor(o.Config.InterBrokerProtocol)
	}
	if o.Versions.WriteISR && o.States == nil {
		return nil, errors.New("replica manager: no way to write ISR changes")
	}
	if o.LeaderThrottle == nil {
		o.LeaderThrottle = quota.NewReplication(quota.DefaultWindows, time.Now())
	}
	if o.FollowerThrottle == nil {
		o.FollowerThrottle = quota.NewReplication(quota.DefaultWindows, time.Now())
	}
	if o.LogDirMoveRate == nil {
		o.LogDirMoveRate = func() int64 { return math.MaxInt64 }
	}
	m := &Manager{
		failures: o.Logs.Failures(),
		throttle: o.FollowerThrottle,
		cfg:      o.Config, versions: o.Versions, logs: o.Logs, metadata: o.Metadata, brokerEpoch: o.BrokerEpoch, registered: o.Registered, hooks: o.Hooks, log: o.Log,
		timers: newTimerQueue(), isr: newAlterPartitions(o), recovery: o.Recovery.complete(),
	}
	m.topics.topics = map[string]*topicStats{}
	m.unannounced.topics, m.unannounced.names = map[string]*unannouncedTopic{}, map[cluster.TopicID]string{}
	m.control.orphans = map[cluster.TopicPartition]transition{}
	m.control.registration.own, m.control.registration.met = cluster.NoBrokerEpoch, cluster.NoBrokerEpoch
	m.control.lost = map[cluster.TopicPartition]cluster.TopicID{}
	m.control.replaced = map[cluster.TopicPartition]replacement{}
	m.hosted.partitions = map[cluster.TopicPartition]*Partition{}
	m.produces, m.fetches, m.deletes = newPurgatory(m.timers), newPurgatory(m.timers), newPurgatory(m.timers)
	m.changes = newChanges(o.Config.ReplicaLagTimeMax)
	m.env = environment{
		self: o.Config.ID, lagMax: o.Config.ReplicaLagTimeMax, logs: o.Logs, metadata: o.Metadata, isr: m.isr, counters: &m.counters, throttle: o.LeaderThrottle,
		changes:            m.changes,
		rackAware:          o.Config.RackAwareReads(),
		awaitsMerge:        m.recovery.AwaitsMerge,
		undoes:             func() bool { return o.Undoes != nil && o.Undoes() },
		hasEligible:        func() bool { return o.HasEligible != nil && o.HasEligible() },
		minISR:             o.MinISR,
		budget:             o.Budget,
		highWatermarkMoved: m.wakeAll,
	}
	m.ownsSchemas, m.isUpgraded = o.OwnsSchemas, o.IsUpgraded
	o.Logs.OnFlush(m.afterFlush)
	m.fetchers = newFetcherManager(m, o.Dial)
	m.moves = newLogDirMoves(m, cmp.Or(o.Config.NumReplicaAlterLogDirsThreads, len(o.Logs.Dirs())), o.LogDirMoveRate)
	return m, nil
}

// Run does the background work until the context ends: timeouts of waiting requests, high watermark checkpoints, ISR
// checks and changes, checks for doubtful leaderships, fetchers, and moves between log dirs. At the end it completes
// all waiting requests and writes the high watermarks.
func (m *Manager) Run(ctx context.Context) error {
	var g errgroup.Group
	g.Go(func() error { m.timers.run(ctx); return nil })
	g.Go(func() error { m.isr.run(ctx); return nil })
	if m.isr.states != nil {
		g.Go(func() error { m.isr.runNotices(ctx); return nil })
	}
	g.Go(func() error { m.runCheckpoints(ctx); return nil })
	g.Go(func() error { m.runISRChecks(ctx); return nil })
	g.Go(func() error { m.runDoubts(ctx); return nil })
	g.Go(func() error { m.fetchers.run(ctx); return nil })
	g.Go(func() error { m.moves.run(ctx); return nil })
	return g.Wait()
}

func (m *Manager) runCheckpoints(ctx context.Context) {
	tick := time.NewTicker(m.cfg.ReplicaHighWatermarkCheckpointInterval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
		}
		err := m.CheckpointHighWatermarks()
		m.Failures().Note(watermarksTask, err)
		if err != nil {
			m.log.Error("cannot write high watermarks, retrying", "err", err)
		}
		if ctx.Err() != nil {
			return
		}
	}
}

// CheckpointHighWatermarks writes the high watermarks of all logs to the log dirs. It does nothing before the first
// LeaderAndIsr request.
func (m *Manager) CheckpointHighWatermarks() error {
	if !m.checkpointing.Load() {
		return nil
	}
	return m.logs.CheckpointHighWatermarks()
}

func (m *Manager) runISRChecks(ctx context.Context) {
	wait.Every(ctx, m.cfg.ReplicaLagTimeMax/2, func(now time.Time) {
		online, _ := m.online()
		for _, p := range online {
			p.checkISR(now)
		}
	})
}

// SetNumFetchers changes the number of fetchers per leader and moves partitions to their new fetchers.
func (m *Manager) SetNumFetchers(n int) { m.fetchers.resize(max(n, 1)) }

// HostedState describes whether this broker hosts a partition.
type HostedState uint8

// The states (Kafka: HostedPartition).
const (
	HostedNone    HostedState = iota
	HostedOnline              // leader or follower
	HostedOffline             // its log dir or its files have failed
)

// Partition returns a hosted partition, or nil if its state is not HostedOnline.
func (m *Manager) Partition(tp cluster.TopicPartition) (*Partition, HostedState) {
	m.hosted.RLock()
	p, known := m.hosted.partitions[tp]
	m.hosted.RUnlock()
	switch {
	case !known:
		return nil, HostedNone
	case p == nil:
		return nil, HostedOffline
	default:
		return p, HostedOnline
	}
}

// lookup returns the partition, or the error code for clients. If the partition exists on other brokers the code is
// NOT_LEADER_OR_FOLLOWER, which makes clients refresh their metadata. With UNKNOWN_TOPIC_OR_PARTITION they would give
// up.
func (m *Manager) lookup(tp cluster.TopicPartition) (*Partition, cluster.ErrorCode) {
	if m.hasWithdrawnFrom(tp) {
		return nil, cluster.NotLeaderOrFollower
	}
	p, state := m.Partition(tp)
	switch state {
	case HostedOnline:
		return p, cluster.None
	case HostedOffline:
		return nil, cluster.KafkaStorageError
	default:
		if _, exists := m.metadata.Image().Partition(tp); exists {
			return nil, cluster.NotLeaderOrFollower
		}
		return nil, cluster.UnknownTopicOrPartition
	}
}

// Clock returns the broker's clock for all that expires.
func (m *Manager) Clock() *clock.Compared { return m.logs.Clock() }

// LeaderLog returns the log and the leader epoch of a partition that this broker leads. Coordinators load their state
// from it.
func (m *Manager) LeaderLog(tp cluster.TopicPartition) (*commitlog.Log, cluster.LeaderEpoch, cluster.ErrorCode) {
	p, code := m.lookup(tp)
	if code != cluster.None {
		return nil, cluster.NoLeaderEpoch, code
	}
	p.mu.RLock()
	defer p.mu.RUnlock()
	log, code := p.logForReadLocked(cluster.NoLeaderEpoch, true, false)
	return log, p.mu.leaderEpoch, code
}

// LeaveDamagedLog takes a partition offline because its leader's records are damaged. It does so only if another member
// of the ISR can lead, and reports whether it did.
func (m *Manager) LeaveDamagedLog(tp cluster.TopicPartition, err error) bool {
	log, _, code := m.LeaderLog(tp)
	p, _ := m.Partition(tp)
	if code != cluster.None || p == nil || len(p.State().ISR) < 2 {
		return false
	}
	log.LeaveDamaged(err)
	return true
}

// online returns the online partitions in no particular order, and the number of offline ones.
func (m *Manager) online() (list []*Partition, offline int) {
	m.hosted.RLock()
	defer m.hosted.RUnlock()
	list = make([]*Partition, 0, len(m.hosted.partitions))
	for _, p := range m.hosted.partitions {
		if p == nil {
			offline++
			continue
		}
		list = append(list, p)
	}
	return list, offline
}

// Partitions returns the online partitions, sorted.
func (m *Manager) Partitions() []*Partition {
	list, _ := m.online()
	slices.SortFunc(list, func(a, b *Partition) int { return a.tp.Compare(b.tp) })
	return list
}

// wakeAll checks all requests that wait for the partition.
func (m *Manager) wakeAll(tp cluster.TopicPartition) {
	m.produces.wake(tp)
	m.wakeFetches(tp)
	m.deletes.wake(tp)
}

// wakeFetches checks the fetches that wait for a partition that this broker leads.
func (m *Manager) wakeFetches(tp cluster.TopicPartition) {
	m.changes.note(tp)
	m.fetches.wake(tp)
	m.announceChange(tp)
}

// Changes returns the latest changes of partitions, for the sessions of followers.
func (m *Manager) Changes() *Changes { return m.changes }

// currentLeader returns the leader for error responses to clients, or nil if it is unknown.
func (m *Manager) currentLeader(tp cluster.TopicPartition) *LeaderIDAndEpoch {
	if p, state := m.Partition(tp); state == HostedOnline {
		if leader, epoch := p.leadership(); leader != cluster.NoBroker {
			return &LeaderIDAndEpoch{leader, epoch}
		}
	}
	if p, known := m.metadata.Image().Partition(tp); known {
		return &LeaderIDAndEpoch{p.Leader, p.LeaderEpoch}
	}
	return nil
}

func sortedKeys[V any](m map[cluster.TopicPartition]V) []cluster.TopicPartition {
	return slices.SortedFunc(maps.Keys(m), cluster.TopicPartition.Compare)
}
