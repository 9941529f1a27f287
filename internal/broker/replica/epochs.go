package replica

import (
	"klamm/internal/protocol/cluster"
)

// EpochQuery asks for the end of a leader epoch in a partition's log.
type EpochQuery struct {
	TP                 cluster.TopicPartition
	CurrentLeaderEpoch cluster.LeaderEpoch // -1: do not check
	LeaderEpoch        cluster.LeaderEpoch
}

// EpochEndOffset is the largest leader epoch that is not above the requested one, and the offset after its last record.
// Both are -1 if the log has no such epoch.
type EpochEndOffset struct {
	Err         cluster.ErrorCode
	LeaderEpoch cluster.LeaderEpoch
	EndOffset   int64
	// TombstonesFrom is the offset from which the log has all tombstones and transaction markers.
	TombstonesFrom int64
}

// OffsetForLeaderEpoch returns the ends of leader epochs for partitions that this broker leads, one result per query,
// in order (Kafka: ReplicaManager.lastOffsetForLeaderEpoch).
func (m *Manager) OffsetForLeaderEpoch(queries []EpochQuery) []EpochEndOffset {
	out := make([]EpochEndOffset, len(queries))
	for i, q := range queries {
		out[i] = EpochEndOffset{LeaderEpoch: cluster.NoLeaderEpoch, EndOffset: -1}
		p, code := m.lookup(q.TP)
		if code != cluster.None {
			out[i].Err = code
			continue
		}
		p.mu.RLock()
		log, code := p.logForReadLocked(q.CurrentLeaderEpoch, true, false)
		if out[i].Err = code; code == cluster.None {
			out[i].LeaderEpoch, out[i].EndOffset = log.OffsetForLeaderEpoch(q.LeaderEpoch)
			removedBelow, knownFrom := log.RemovedTombstones()
			out[i].TombstonesFrom = max(removedBelow, knownFrom)
		}
		p.mu.RUnlock()
	}
	return out
}
