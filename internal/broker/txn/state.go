package txn

import (
	"fmt"
	"slices"

	"klamm/internal/protocol/cluster"
)

// State is the state of a transactional id. The values are those in state records.
type State int8

// The states. The last two are never stored: Kafka only uses them in memory.
const (
	Empty State = iota
	Ongoing
	PrepareCommit
	PrepareAbort
	CompleteCommit
	CompleteAbort
	Dead
	PrepareEpochFence
)

var stateNames = []string{"Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort", "Dead", "PrepareEpochFence"}

// String returns Kafka's name for the state.
func (s State) String() string {
	if s < 0 || int(s) >= len(stateNames) {
		return fmt.Sprintf("state %d", int8(s))
	}
	return stateNames[s]
}

// ParseState returns the state with that name.
func ParseState(name string) (State, bool) {
	i := slices.Index(stateNames, name)
	return State(i), i >= 0
}

// lastOwnedEpoch is the last epoch that a producer may own. The next one is only used for fencing.
const lastOwnedEpoch = 1<<15 - 2

// status is the content of a state record. It does not depend on the coordinator. A broker may hold a hundred thousand
// of them, so small fields are next to each other.
type status struct {
	state     State
	version   int16 // transaction.version of the client
	timeoutMs int32
	epoch     int16
	// lastEpoch is the previous epoch if its owner may still request the present one, because it lost the response or
	// its transaction timed out.
	lastEpoch  int16
	producerID int64
	previousID int64                      // the previous producer id, or NoProducerID
	nextID     int64                      // the producer id for the next transaction if the epochs are used up, or NoProducerID
	partitions []cluster.TopicPartition   // partitions of the transaction, sorted; never modified in place
	topicIDs   map[string]cluster.TopicID // ids of its topics, if known; never modified in place
	// createdBy has the change of the store that created each topic without an id. It is not part of the record, and
	// never modified in place.
	createdBy map[string]int64
	// unmarked has the deleted topics in which a leader may still have an open transaction of this epoch. Such a leader
	// takes later batches without asking the coordinator. So a new topic of the name needs a new epoch. It is never
	// modified in place.
	unmarked  map[string]cluster.TopicID
	updatedMs int64
	startMs   int64 // start of the transaction; -1 before the first one
}

// shifted returns a copy with later times.
func (s *status) shifted(by int64) *status {
	out := *s
	out.updatedMs += by
	if out.startMs >= 0 {
		out.startMs = max(out.startMs+by, 0)
	}
	return &out
}

func newStatus() status {
	return status{producerID: NoProducerID, epoch: NoEpoch, lastEpoch: NoEpoch, previousID: NoProducerID, nextID: NoProducerID, startMs: -1}
}

// clearPartitions removes the partitions of the last transaction, and the identities of their topics.
func (s *status) clearPartitions() { s.partitions, s.topicIDs, s.createdBy = nil, nil, nil }

// isPrepared reports whether the transaction is decided, but not complete.
func (s *status) isPrepared() bool { return s.state == PrepareCommit || s.state == PrepareAbort }

// has reports whether a partition belongs to the transaction. If the topic was created again in the meantime, it does
// not.
func (s *status) has(p Partition) bool {
	_, found := slices.BinarySearchFunc(s.partitions, p.TopicPartition, cluster.TopicPartition.Compare)
	return found && !s.isOfAnotherTopic(p)
}

// isOfAnotherTopic reports whether the topic was deleted and created again since the transaction wrote to it. An
// earlier transaction counts, too, if it may still be open in the deleted topic.
func (s *status) isOfAnotherTopic(p Partition) bool {
	id, known := s.topicIDs[p.Topic]
	if !known {
		id, known = s.unmarked[p.Topic]
	}
	return known && !p.TopicID.IsZero() && id != p.TopicID
}

// with returns the status with additional partitions.
func (s status) with(added []Partition) status {
	s.partitions = slices.Grow(slices.Clone(s.partitions), len(added))
	ids := make(map[string]cluster.TopicID, len(s.topicIDs)+1)
	for topic, id := range s.topicIDs {
		ids[topic] = id
	}
	for _, p := range added {
		s.partitions = append(s.partitions, p.TopicPartition)
		if _, known := ids[p.Topic]; !known && !p.TopicID.IsZero() {
			ids[p.Topic] = p.TopicID
		}
	}
	slices.SortFunc(s.partitions, cluster.TopicPartition.Compare)
	s.partitions = slices.Compact(s.partitions)
	s.topicIDs = ids
	return s
}

// next returns the producer id and epoch for the client's next transaction after the decision.
func (s *status) next() (producerID int64, epoch int16) {
	if s.nextID != NoProducerID {
		return s.nextID, 0
	}
	return s.producerID, s.epoch
}
