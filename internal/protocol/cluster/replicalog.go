package cluster

import (
	"encoding/binary"
	"fmt"
)

// MissingRecords describes which acknowledged records may be missing from a replica's log after a start of its broker.
type MissingRecords int8

// The values, in the order of growing doubt.
const (
	// NothingMissing: the log has every record that the replica acknowledged.
	NothingMissing MissingRecords = iota
	// EndUnproven: the process ended without closing the log. The operating system kept running, so nothing should be
	// missing.
	EndUnproven
	// EndMissing: the machine stopped before everything was on disk, or the log is an older copy. The last records may
	// be missing.
	EndMissing
	// AllMissing: the log was in a log dir that is gone.
	AllMissing
	// SegmentsMissing: files of the log are gone or too short. Its end does not show which records it has.
	SegmentsMissing
)

// String describes the loss.
func (m MissingRecords) String() string {
	switch m {
	case NothingMissing:
		return "complete"
	case EndUnproven:
		return "not closed in order"
	case EndMissing:
		return "may lack its last records"
	case AllMissing:
		return "lost with its log dir"
	case SegmentsMissing:
		return "has lost segments"
	}
	return fmt.Sprintf("unknown loss %d", int8(m))
}

// ReplicaLog is a broker's report about the log of a replica. The controller elects leaders by it.
type ReplicaLog struct {
	Missing MissingRecords
	// Epoch is the leader epoch of the last record, or NoLeaderEpoch if the log is empty.
	Epoch LeaderEpoch
	// End is the log end offset.
	End int64
}

// Has reports whether the log reaches as far as another one. A log whose records were all deleted has no epoch, but
// its offsets were committed and must not be used again. So its end decides.
func (l ReplicaLog) Has(o ReplicaLog) bool {
	if l.Epoch == NoLeaderEpoch || o.Epoch == NoLeaderEpoch {
		return l.End >= o.End
	}
	return l.Epoch > o.Epoch || l.Epoch == o.Epoch && l.End >= o.End
}

// String returns the end of the log and the possible loss.
func (l ReplicaLog) String() string {
	return fmt.Sprintf("end offset %d, leader epoch %d, %s", l.End, l.Epoch, l.Missing)
}

// Tags that klamm adds to LeaderAndIsr, version 4 and later. Kafka's brokers ignore them.
const (
	// ReplicaLogTag, in a partition of the response, carries a ReplicaLog.
	ReplicaLogTag uint32 = 10_101
	// ChosenLeaderTag, in a partition of the request, tells the leader to lead although its log may lack records. Its
	// value is ignored.
	ChosenLeaderTag uint32 = 10_102
)

const replicaLogSize = 1 + 4 + 8

// EncodeReplicaLog returns the value of a ReplicaLogTag.
func EncodeReplicaLog(l ReplicaLog) []byte {
	b := append(make([]byte, 0, replicaLogSize), byte(l.Missing))
	b = binary.BigEndian.AppendUint32(b, uint32(l.Epoch))
	return binary.BigEndian.AppendUint64(b, uint64(l.End))
}

// DecodeReplicaLog reads the value of a ReplicaLogTag. It returns false if the value has another size.
func DecodeReplicaLog(b []byte) (ReplicaLog, bool) {
	if len(b) != replicaLogSize {
		return ReplicaLog{}, false
	}
	return ReplicaLog{
		Missing: MissingRecords(b[0]),
		Epoch:   LeaderEpoch(binary.BigEndian.Uint32(b[1:])),
		End:     int64(binary.BigEndian.Uint64(b[5:])),
	}, true
}
