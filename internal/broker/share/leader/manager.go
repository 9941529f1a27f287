// Package leader serves the members of share groups on the partitions that this broker leads: their sessions, fetches
// and acknowledgements. It reads the log and talks to the share coordinators for a share.Partition (Kafka:
// SharePartitionManager, DelayedShareFetch).
//
// A request runs on its connection's reader until it has to wait. Goroutines only exist while there is work: to go on
// after an answer of a coordinator, and to pass new records to waiting fetches. A share partition has a timer while it
// has locks or must repeat a request, and leaves memory when it is not used.
//
// Locks, in the order in which they may be taken: request.mu, partition.mu, Manager.mu. The first two are held while
// headers of batches are read from the log, so replication and the coordinators never wait for them.
package leader

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"klamm/internal/base/background"
	"klamm/internal/base/budget"
	"klamm/internal/base/clock"
	"klamm/internal/base/loglevel"
	"klamm/internal/base/wait"
	"klamm/internal/broker/metadata"
	"klamm/internal/broker/replica"
	"klamm/internal/broker/share"
	"klamm/internal/broker/share/deadletter"
	"klamm/internal/broker/share/state"
	"klamm/internal/config"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
)

// Options configure a Manager. All fields except State and Failures are required.
type Options struct {
	Log         *slog.Logger
	Config      *config.Dynamic
	Cache       *metadata.Cache
	Replicas    *replica.Manager
	State       *budget.State // counts and limits sessions and share partitions, as members
	Failures    *background.Failures
	DeadLetters *deadletter.Writer
	// Ask sends a request to the share coordinator of its key. It does not block, and calls done once within seconds.
	Ask func(r state.Request, done func(state.Result))
}

// idleAfter is the time after which a share partition without requests and locks leaves memory, at the least.
const idleAfter = 20 * time.Second

// Manager has the sessions and share partitions of a broker. It is safe for concurrent use.
type Manager struct {
	o     Options
	lines loglevel.Limiter[string] // by group
	any   atomic.Bool              // there are share partitions

	mu struct {
		sync.RWMutex
		sessions map[sessionKey]*session
		groups   map[string]map[state.Partition]*partition
		byTP     map[cluster.TopicPartition][]*partition // the slices are replaced, not changed
		stopped  bool
	}

	acknowledged                                [share.Renew + 1]atomic.Int64
	expired, exhausted, evicted, locked, spans  atomic.Int64
	delivered, redelivered, loads, failedWrites atomic.Int64
	deadLetters                                 atomic.Int64
}

// New returns a manager without sessions.
func New(o Options) *Manager {
	m := &Manager{o: o, lines: loglevel.Limiter[string]{Burst: 3, Every: time.Minute}}
	m.mu.sessions, m.mu.groups, m.mu.byTP = map[sessionKey]*session{}, map[string]map[state.Partition]*partition{}, map[cluster.TopicPartition][]*partition{}
	o.Replicas.Subscribe(replica.Subscriber{PartitionChanged: m.partitionChanged})
	return m
}

// Run removes idle share partitions until the context ends. It then answers all waiting requests.
func (m *Manager) Run(ctx context.Context) error {
	wait.Every(ctx, idleAfter, func(time.Time) {
		for _, p := range m.partitions() {
			p.dropIfIdle()
		}
	})
	m.mu.Lock()
	m.mu.stopped = true
	sessions := slices.Collect(maps.Values(m.mu.sessions))
	m.mu.Unlock()
	for _, p := range m.partitions() {
		p.drop()
	}
	for _, s := range sessions {
		m.close(s)
	}
	return nil
}

func (m *Manager) partitions() []*partition {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return slices.Concat(slices.Collect(maps.Values(m.mu.byTP))...)
}

// partitionChanged wakes the share partitions of a partition. It does not block.
func (m *Manager) partitionChanged(tp cluster.TopicPartition) {
	if !m.any.Load() {
		return
	}
	m.mu.RLock()
	all := m.mu.byTP[tp]
	m.mu.RUnlock()
	for _, p := range all {
		if log, _, code := m.log(tp, p.key.TopicID); code != cluster.None {
			go p.drop()
		} else if log.HighWatermark() > p.awaited.Load() {
			p.offer()
		}
	}
}

// log returns the log of a partition that this broker leads.
func (m *Manager) log(tp cluster.TopicPartition, id cluster.TopicID) (*commitlog.Log, cluster.LeaderEpoch, cluster.ErrorCode) {
	log, epoch, code := m.o.Replicas.LeaderLog(tp)
	if code == cluster.None && !log.TopicID().IsZero() && log.TopicID() != id {
		code = cluster.UnknownTopicID
	}
	return log, epoch, code
}

// partition returns a group's share partition. With create it makes a missing one, if the client may use more memory.
func (m *Manager) partition(key state.Key, tp cluster.TopicPartition, client string, create bool) *partition {
	m.mu.RLock()
	p := m.mu.groups[key.Group][key.Partition]
	m.mu.RUnlock()
	if p != nil && p.tp != tp { // the topic was restored under another name
		go p.drop()
		return nil
	}
	if p != nil || !create || !m.o.State.Admits(client, budget.Members, true) {
		return p
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if p := m.mu.groups[key.Group][key.Partition]; p != nil || m.mu.stopped {
		return p
	}
	p = newPartition(m, key, tp)
	if m.mu.groups[key.Group] == nil {
		m.mu.groups[key.Group] = map[state.Partition]*partition{}
	}
	m.mu.groups[key.Group][key.Partition], m.mu.byTP[tp] = p, append(slices.Clip(m.mu.byTP[tp]), p)
	m.any.Store(true)
	m.o.State.Change(client, budget.Members, int64(p.size))
	return p
}

func (m *Manager) remove(p *partition) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if delete(m.mu.groups[p.key.Group], p.key.Partition); len(m.mu.groups[p.key.Group]) == 0 {
		delete(m.mu.groups, p.key.Group)
	}
	if m.mu.byTP[p.tp] = slices.DeleteFunc(slices.Clone(m.mu.byTP[p.tp]), func(o *partition) bool { return o == p }); len(m.mu.byTP[p.tp]) == 0 {
		delete(m.mu.byTP, p.tp)
	}
	m.any.Store(len(m.mu.byTP) > 0)
}

func now() share.Time { return share.Time(clock.Millis()) }

func configOf(g *config.Group) share.Config {
	return share.Config{LockDuration: share.Time(g.ShareRecordLockDuration.Milliseconds()), DeliveryLimit: g.ShareDeliveryCountLimit,
		LocksMax: g.SharePartitionMaxRecordLocks, Renewable: g.ShareRenewAcknowledgeEnable, DeadLetters: g.DeadLetterTopic != ""}
}

// Metrics are the figures of a manager. Those of records count offsets.
type Metrics struct {
	share.Counts
	Sessions, SessionPartitions int
	Partitions                  int   // share partitions in memory
	Locked, Spans               int64 // now
	Delivered, Redelivered      int64
	Evicted                     int64 // sessions whose members did not come back
	DeadLetters                 int64 // written
	Loads, FailedWrites         int64
}

// Metrics returns the present figures.
func (m *Manager) Metrics() Metrics {
	out := Metrics{Counts: share.Counts{Expired: m.expired.Load(), Exhausted: m.exhausted.Load()}, Locked: m.locked.Load(), Spans: m.spans.Load(),
		Delivered: m.delivered.Load(), Redelivered: m.redelivered.Load(), Evicted: m.evicted.Load(), Loads: m.loads.Load(), FailedWrites: m.failedWrites.Load(),
		DeadLetters: m.deadLetters.Load()}
	for i := range m.acknowledged {
		out.Acknowledged[i] = m.acknowledged[i].Load()
	}
	m.mu.RLock()
	defer m.mu.RUnlock()
	out.Sessions = len(m.mu.sessions)
	for _, s := range m.mu.sessions {
		out.SessionPartitions += s.Len()
	}
	for _, g := range m.mu.groups {
		out.Partitions += len(g)
	}
	return out
}
