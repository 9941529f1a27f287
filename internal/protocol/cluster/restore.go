package cluster

import (
	"strconv"
	"strings"
)

// DeletedPartition is the last state of a partition before the deletion of its topic.
type DeletedPartition struct {
	Replicas []BrokerID
	// Leader, LeaderEpoch, ISR and Restored are from the partition's state. ISR is empty if the partition never had a
	// state.
	Leader      BrokerID
	LeaderEpoch LeaderEpoch
	ISR         []BrokerID
	Restored    bool
	// ReplicationFactor is set if Replicas has more brokers than that, because of a reassignment.
	ReplicationFactor int
}

// DeletedAs returns the record of a partition with a state.
func DeletedAs(replicas []BrokerID, s LeaderAndISR) DeletedPartition {
	return DeletedPartition{Replicas: replicas, Leader: s.Leader, LeaderEpoch: s.LeaderEpoch, ISR: s.ISR, Restored: s.Restored}
}

// With returns the record with another state.
func (p DeletedPartition) With(s LeaderAndISR) DeletedPartition {
	with := DeletedAs(p.Replicas, s)
	with.ReplicationFactor = p.ReplicationFactor
	return with
}

// State returns the state that the partition had.
func (p DeletedPartition) State() LeaderAndISR {
	return LeaderAndISR{Leader: p.Leader, LeaderEpoch: p.LeaderEpoch, ISR: p.ISR, Restored: p.Restored}
}

// RestorationRise is added to the leader epoch of a restored partition. Its producers may have used their next sequence
// numbers in another topic of the name. This step shows that to every replica, also after a restart.
const RestorationRise LeaderEpoch = 1000

// HeldReplica describes a broker's replica of a deleted partition.
type HeldReplica struct {
	Live bool // the broker is registered
	// Forgotten is set if an operator has said that the broker will not return.
	Forgotten bool
	// Log is the broker's report, or nil if there is none. Its Epoch is NoLeaderEpoch if the report has only the high
	// watermark, which then is its End.
	Log           *ReplicaLog
	HighWatermark int64
}

// HeldDir are the facts about the directory of a deleted replica.
type HeldDir struct {
	// Assigned is set if the directory's topic, in the trash or restored, has this replica on this broker.
	Assigned bool
	// Unknown is set if the store cannot be asked now.
	Unknown bool
	// BeyondStore is set if the store was put back to an earlier state after the deletion, and has not assigned the
	// replica since. The store's silence is then no proof of a purge.
	BeyondStore bool
}

// DirFate is what a broker does with the directory of a deleted replica.
type DirFate uint8

// The fates of a directory.
const (
	DirStays    DirFate = iota // a restoration may need it
	DirGoes                    // it is removed
	DirSetAside                // it is kept until a person decides
)

// Fate returns what the broker does with the directory.
func (d HeldDir) Fate() DirFate {
	switch {
	case d.Assigned || d.Unknown:
		return DirStays
	case d.BeyondStore:
		return DirSetAside
	}
	return DirGoes
}

const (
	incompleteNote = "These partitions may lack records: "
	// noteMax keeps the note within a string of Kafka's protocol.
	noteMax = 30_000
)

// AwaitsMembersNote begins the message of a restoration that has timed out while it waited for members of groups. That
// wait has an end, so a client may repeat the request for as long as it gets the message.
const AwaitsMembersNote = "The restore waits for members of "

// IncompleteNote returns the message of a successful restoration for its ascending incomplete partitions, or "".
func IncompleteNote(partitions []int32) string {
	if len(partitions) == 0 {
		return ""
	}
	b := []byte(incompleteNote)
	for i := 0; i < len(partitions); i++ {
		first := i
		for i+1 < len(partitions) && partitions[i+1] == partitions[i]+1 {
			i++
		}
		if len(b) > noteMax { // one range stands for all the rest
			i = len(partitions) - 1
		}
		if first > 0 {
			b = append(b, ", "...)
		}
		if b = strconv.AppendInt(b, int64(partitions[first]), 10); i > first {
			b = strconv.AppendInt(append(b, '-'), int64(partitions[i]), 10)
		}
	}
	return string(b)
}

// ParseIncompleteNote returns the partitions in the result of IncompleteNote, for a topic with that many partitions.
func ParseIncompleteNote(note string, count int) (partitions []int32) {
	list, ok := strings.CutPrefix(note, incompleteNote)
	if !ok {
		return nil
	}
	next := 0
	for span := range strings.SplitSeq(list, ", ") {
		from, to, isRange := strings.Cut(span, "-")
		if !isRange {
			to = from
		}
		first, err1 := strconv.Atoi(from)
		last, err2 := strconv.Atoi(to)
		if err1 != nil || err2 != nil {
			break
		}
		for next = max(next, first); next <= last && next < count; next++ {
			partitions = append(partitions, int32(next))
		}
	}
	return partitions
}
