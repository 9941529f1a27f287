package replica

import (
	"math"

	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
)

// Timestamps with a special meaning in ListOffsets.
const (
	LatestTimestamp        = -1
	EarliestTimestamp      = -2
	MaxTimestamp           = -3
	EarliestLocalTimestamp = -4
	LatestTieredTimestamp  = -5
)

// NotAFollower replaces a replica id from a sender that is no broker. Some clients send one, but must not get the
// offset of a hidden record.
const NotAFollower cluster.BrokerID = math.MaxInt32

// ListOffsetsPartition asks for the offset of a timestamp, which may be one of the special ones.
type ListOffsetsPartition struct {
	TP                 cluster.TopicPartition
	CurrentLeaderEpoch cluster.LeaderEpoch // -1: do not check
	Timestamp          int64
}

// ListOffsetsResult is the result for one partition. All fields are -1 if there is no such record.
type ListOffsetsResult struct {
	Err         cluster.ErrorCode
	Timestamp   int64
	Offset      int64
	LeaderEpoch cluster.LeaderEpoch
}

// ListOffsets returns offsets for partitions that this broker leads, one result per partition, in order. The replica is
// -1 for a consumer, which only sees the records that its isolation level permits. It is a broker's id for a follower,
// which sees all records, or -2 for a debugger, which may also ask a follower.
//
// A leader whose high watermark has not reached the start of its leadership returns OFFSET_NOT_AVAILABLE. The caller
// must replace that code for request versions before 5.
//
// pace may be nil; see commitlog.Log.OffsetForTimestamp.
func (m *Manager) ListOffsets(replica cluster.BrokerID, isolation Isolation, parts []ListOffsetsPartition, pace func()) []ListOffsetsResult {
	out := make([]ListOffsetsResult, len(parts))
	for i := range parts {
		p, code := m.lookup(parts[i].TP)
		if code == cluster.None {
			out[i], code = p.listOffset(replica, isolation, &parts[i], pace)
		}
		if code != cluster.None {
			out[i] = noOffset(code)
		}
	}
	return out
}

func noOffset(code cluster.ErrorCode) ListOffsetsResult {
	return ListOffsetsResult{Err: code, Timestamp: -1, Offset: -1, LeaderEpoch: cluster.NoLeaderEpoch}
}

// listOffset follows Kafka's Partition.fetchOffsetForTimestamp. It searches the log for a timestamp without holding the
// lock.
func (p *Partition) listOffset(replica cluster.BrokerID, isolation Isolation, part *ListOffsetsPartition, pace func()) (ListOffsetsResult, cluster.ErrorCode) {
	p.mu.RLock()
	log, code := p.logForReadLocked(part.CurrentLeaderEpoch, replica != -2, replica == -1)
	if code != cluster.None {
		p.mu.RUnlock()
		return ListOffsetsResult{}, code
	}
	consumer := replica == -1
	bound := log.LogEndOffset()
	switch {
	case consumer && isolation == ReadCommitted:
		bound = log.LastStableOffset()
	case consumer:
		bound = log.HighWatermark()
	}
	// After an election the high watermark may be below records that the previous leader has acknowledged. An offset
	// taken from it would go back.
	behind := consumer && p.mu.epochStart > log.HighWatermark()
	epoch := p.mu.leaderEpoch
	p.mu.RUnlock()

	if part.Timestamp == LatestTimestamp {
		if behind {
			return ListOffsetsResult{}, cluster.OffsetNotAvailable
		}
		return ListOffsetsResult{Timestamp: -1, Offset: bound, LeaderEpoch: epoch}, cluster.None
	}
	if part.Timestamp == EarliestTimestamp && replica >= 0 && replica != NotAFollower && p.env.undoes() {
		return ListOffsetsResult{Timestamp: -1, Offset: log.Floor(), LeaderEpoch: cluster.NoLeaderEpoch}, cluster.None
	}
	found, ok, err := log.OffsetForTimestamp(part.Timestamp, pace)
	if err != nil {
		return ListOffsetsResult{}, commitlog.Code(err)
	}
	anyOffset := part.Timestamp == EarliestTimestamp || part.Timestamp == EarliestLocalTimestamp
	switch {
	case ok && (anyOffset || found.Offset < bound):
		return ListOffsetsResult{Timestamp: found.Timestamp, Offset: found.Offset, LeaderEpoch: found.LeaderEpoch}, cluster.None
	case behind:
		return ListOffsetsResult{}, cluster.OffsetNotAvailable
	default:
		return noOffset(cluster.None), cluster.None
	}
}
