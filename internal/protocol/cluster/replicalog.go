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
	// EndUnproven: the process ended without closing the log, and its former end is unknown. The operating system kept
	// running, so nothing should be missing.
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
		return "not closed cleanly"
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
	// CompleteTo is a state of the partition. The log has every record that was acknowledged before it.
	CompleteTo StateEpochs
	// MinISR is the min.insync.replicas that the broker applies, or 0 if it is unknown.
	MinISR int
}

// StateEpochs is a position in the history of a partition's states. Partition is 0 for the beginning of a leader epoch.
type StateEpochs struct {
	Leader    LeaderEpoch
	Partition PartitionEpoch
}

// Before reports whether s is earlier than o.
func (s StateEpochs) Before(o StateEpochs) bool {
	return s.Leader < o.Leader || s.Leader == o.Leader && s.Partition < o.Partition
}

// Departure says that a replica has not been in the ISR since a state of its partition.
type Departure struct {
	Replica BrokerID
	At      StateEpochs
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
	// value is an Election.
	ChosenLeaderTag uint32 = 10_102
	// ReplicaProofTag, beside ReplicaLogTag, carries CompleteTo and MinISR. Earlier releases neither send nor read it.
	ReplicaProofTag uint32 = 10_110
	// HandoverTag, in a partition of the request, tells the leader to acknowledge only records that its whole ISR has. In
	// the response it says that the ISR still lacks earlier ones. It has no value. Releases before 0.7.0 ignore it.
	HandoverTag uint32 = 10_111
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

// EncodeReplicaProof returns the value of a ReplicaProofTag.
func EncodeReplicaProof(l ReplicaLog) []byte {
	b := binary.BigEndian.AppendUint32(nil, uint32(l.CompleteTo.Leader))
	b = binary.BigEndian.AppendUint32(b, uint32(l.CompleteTo.Partition))
	return binary.BigEndian.AppendUint32(b, uint32(l.MinISR))
}

// DecodeProof reads the value of a ReplicaProofTag into l. It ignores a short value, and later additions.
func (l *ReplicaLog) DecodeProof(b []byte) {
	if len(b) < 12 {
		return
	}
	l.CompleteTo = StateEpochs{LeaderEpoch(binary.BigEndian.Uint32(b)), PartitionEpoch(binary.BigEndian.Uint32(b[4:]))}
	l.MinISR = int(int32(binary.BigEndian.Uint32(b[8:])))
}
