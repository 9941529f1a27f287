package replica

import (
	"errors"

	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
)

// Leaderless is a replica that neither leads nor follows, so that the backup can add records to its log.
type Leaderless struct {
	Log   *commitlog.Log
	p     *Partition
	epoch cluster.LeaderEpoch
}

// ErrHasLeader ends the use of a Leaderless.
var ErrHasLeader = errors.New("the partition has a leader again, or the replica was removed")

// Leaderless returns the replica of a partition that has no leader, or nil if this broker has none that works.
// isKnown is false if the broker has yet to get that state from the controller.
func (m *Manager) Leaderless(tp cluster.TopicPartition) (_ *Leaderless, isKnown bool) {
	p, state := m.Partition(tp)
	if state != HostedOnline {
		return nil, state == HostedOffline
	}
	p.mu.RLock()
	defer p.mu.RUnlock()
	if p.mu.leader != cluster.NoBroker || p.mu.log == nil {
		return nil, false
	}
	return &Leaderless{p.mu.log, p, p.mu.leaderEpoch}, true
}

// Guard runs a step during which the replica gets no other role.
func (l *Leaderless) Guard(step func() error) error {
	p := l.p
	p.mu.RLock()
	defer p.mu.RUnlock()
	if p.mu.closed || p.mu.leader != cluster.NoBroker || p.mu.leaderEpoch != l.epoch || p.mu.log != l.Log {
		return ErrHasLeader
	}
	return step()
}
