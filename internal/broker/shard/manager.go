// Package shard runs a coordinator whose state is stored in an internal topic: __consumer_offsets for groups,
// __transaction_state for transactions. Each partition that this broker leads has a shard. That is a goroutine that
// owns the coordinator's Machine for one term of leadership.
//
// A shard runs the requests and events in its inbox one at a time. When the broker becomes the partition's leader, a
// loader reads the log, while the machine refuses requests. When the broker does not lead the partition any more, the
// shard replies to all waiting requests and ends.
//
// Goroutines: Manager.Run starts the shards and waits for them, and each shard does the same for its loader. Callers
// never block on a shard: if its inbox is full, it refuses requests. Locks: Manager.mu guards the map of shards, and
// Shard.inbox guards its queue. Both are leaves.
package shard

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"
	"unicode/utf16"

	"klamm/internal/base/clock"
	"klamm/internal/base/wait"
	"klamm/internal/broker/replica"
	"klamm/internal/protocol/cluster"
)

// Options configure a Manager. All fields are required.
type Options struct {
	Log            *slog.Logger
	Topic          string // the internal topic with the records
	Replicas       *replica.Manager
	Clock          func() *clock.Compared // of the broker
	LoadBufferSize func() int             // number of bytes that a load reads at a time
	TickInterval   func() time.Duration   // called at the start of each shard
}

// Manager runs one shard for each partition of the topic that this broker leads. It is safe for concurrent use.
type Manager[M Machine] struct {
	o          Options
	newMachine func(*Shard) M
	wake       wait.Signal // signals that there are shards to start
	loads      *loads

	mu struct {
		sync.Mutex
		shards   map[int32]*Shard // by partition; running or loading
		last     map[int32]*Shard // latest shard of each partition, even if it has ended; the next one waits for its end
		epochs   map[int32]cluster.LeaderEpoch
		starting []*Shard
		stopped  bool
	}
}

// New returns a manager. It accepts requests when Run is running and a leadership was announced. newMachine creates the
// machine for a term of leadership. It must not block.
func New[M Machine](o Options, newMachine func(*Shard) M) *Manager[M] {
	m := &Manager[M]{o: o, newMachine: newMachine, wake: wait.NewSignal(), loads: newLoads()}
	m.mu.shards, m.mu.last, m.mu.epochs = map[int32]*Shard{}, map[int32]*Shard{}, map[int32]cluster.LeaderEpoch{}
	o.Replicas.Subscribe(replica.Subscriber{LeadershipChanged: m.LeadershipChanged})
	return m
}

// Run runs the shards until the context ends. It then replies to all waiting requests. It must be called once.
func (m *Manager[M]) Run(ctx context.Context) error {
	var shards sync.WaitGroup
	defer shards.Wait()
	for {
		over := ctx.Err() != nil
		m.mu.Lock()
		m.mu.stopped = over
		starting := m.mu.starting
		m.mu.starting = nil
		m.mu.Unlock()
		for _, s := range starting {
			shards.Go(func() { s.run(ctx) })
		}
		if over {
			return nil
		}
		select {
		case <-m.wake:
		case <-ctx.Done():
		}
	}
}

// LeadershipChanged starts shards for elected partitions and ends those
// of resigned ones. It ignores other topics, and changes with an older leader epoch than the latest one for the
// partition. It does not block.
func (m *Manager[M]) LeadershipChanged(elected, resigned []replica.PartitionEpoch) {
	var ending []*Shard
	m.mu.Lock()
	for _, p := range resigned {
		if p.TP.Topic == m.o.Topic && m.isCurrentLocked(p) {
			if s := m.mu.shards[p.TP.Partition]; s != nil {
				delete(m.mu.shards, p.TP.Partition)
				ending = append(ending, s)
			}
		}
	}
	for _, p := range elected {
		if p.TP.Topic != m.o.Topic || !m.isCurrentLocked(p) || m.mu.stopped {
			continue
		}
		if s := m.mu.shards[p.TP.Partition]; s != nil { // the broker led the partition before, so the shard's state is still valid
			s.Post(func() { s.machine.Reelected(p.LeaderEpoch) })
			continue
		}
		m.startLocked(p.TP.Partition, p.LeaderEpoch)
	}
	m.mu.Unlock()
	for _, s := range ending {
		s.end()
	}
	m.wake.Set()
}

func (m *Manager[M]) newShard(partition int32, epoch cluster.LeaderEpoch, before *Shard) *Shard {
	s := newShard(&m.o, m.loads, partition, epoch, before)
	s.abandon = func() { m.abandon(s) }
	s.machine = m.newMachine(s)
	return s
}

// isCurrentLocked reports whether a change is not older than the latest one for its partition, and stores its epoch.
// Deletions have no epoch and reset the stored one, because the topic may be created again with epochs from zero.
func (m *Manager[M]) isCurrentLocked(p replica.PartitionEpoch) bool {
	if p.LeaderEpoch < 0 {
		delete(m.mu.epochs, p.TP.Partition)
		return true
	}
	if known, ok := m.mu.epochs[p.TP.Partition]; ok && p.LeaderEpoch < known {
		return false
	}
	m.mu.epochs[p.TP.Partition] = p.LeaderEpoch
	return true
}

// abandon replaces a shard that does not know which of its last records are in the log. Its successor reads them. If
// the log has failed for good, the resignation follows. But the error may be over, for instance too many open files,
// and then no other broker takes over.
func (m *Manager[M]) abandon(s *Shard) {
	m.mu.Lock()
	if m.mu.shards[s.partition] == s && !m.mu.stopped {
		epoch := s.epoch
		if known, ok := m.mu.epochs[s.partition]; ok {
			epoch = known
		}
		m.startLocked(s.partition, epoch).pause = loadRetry
	}
	m.mu.Unlock()
	s.end()
	m.wake.Set()
}

// startLocked creates the next shard of a partition, which Run starts.
func (m *Manager[M]) startLocked(partition int32, epoch cluster.LeaderEpoch) *Shard {
	s := m.newShard(partition, epoch, m.mu.last[partition])
	m.mu.shards[partition], m.mu.last[partition] = s, s
	m.mu.starting = append(m.mu.starting, s)
	return s
}

// Find returns the machine of a partition. If there is none, it returns the error code for clients: NOT_COORDINATOR, or
// COORDINATOR_NOT_AVAILABLE after Run has ended.
func (m *Manager[M]) Find(partition int32) (M, cluster.ErrorCode) {
	m.mu.Lock()
	defer m.mu.Unlock()
	var none M
	switch s := m.mu.shards[partition]; {
	case m.mu.stopped:
		return none, cluster.CoordinatorNotAvailable
	case s == nil:
		return none, cluster.NotCoordinator
	default:
		return s.machine.(M), cluster.None
	}
}

// FindServing is like Find, but for requests of clients. It also returns NOT_COORDINATOR while this broker may not be
// the leader any more (see replica.Manager.InDoubt).
func (m *Manager[M]) FindServing(partition int32) (M, cluster.ErrorCode) {
	machine, code := m.Find(partition)
	if code == cluster.None && m.o.Replicas.InDoubt(cluster.TopicPartition{Topic: m.o.Topic, Partition: partition}) {
		code = cluster.NotCoordinator
	}
	return machine, code
}

// Machines returns the machines that are running or loading, by partition.
func (m *Manager[M]) Machines() []M {
	m.mu.Lock()
	defer m.mu.Unlock()
	shards := make([]*Shard, 0, len(m.mu.shards))
	for _, s := range m.mu.shards {
		shards = append(shards, s)
	}
	slices.SortFunc(shards, func(a, b *Shard) int { return cmp.Compare(a.partition, b.partition) })
	out := make([]M, len(shards))
	for i, s := range shards {
		out[i] = s.machine.(M)
	}
	return out
}

// PartitionOf returns the partition of a key among n partitions. That is Java's String.hashCode, made positive with
// Kafka's Utils.abs, modulo n.
func PartitionOf(key string, n int) int32 {
	var hash int32
	var units [2]uint16
	for _, r := range key {
		for _, unit := range utf16.AppendRune(units[:0], r) {
			hash = 31*hash + int32(unit)
		}
	}
	positive := int64(hash)
	switch {
	case positive == -1<<31:
		positive = 0
	case positive < 0:
		positive = -positive
	}
	return int32(positive % int64(n))
}
