package klammapi

import (
	"fmt"
	"slices"
	"strings"
)

// PartitionCounts has the numbers of partitions, and each broker's share of them. Pages for large clusters need these
// numbers instead of a list of all partitions.
type PartitionCounts struct {
	Topics     int `json:"topics"`   // without internal ones
	Internal   int `json:"internal"` // topics
	All        int `json:"all"`      // partitions
	Leaderless int `json:"leaderless"`
	NotInSync  int `json:"notInSync"` // at least one copy is missing from the ISR
	LastCopy   int `json:"lastCopy"`  // only one of several copies is in sync
	Elsewhere  int `json:"elsewhere"` // led by another broker than the preferred one
	ToElect    int `json:"toElect"`   // of these, the ones whose preferred broker is in sync

	Brokers map[int32]*BrokerCounts `json:"brokers"`
}

func (n *PartitionCounts) broker(id int32) *BrokerCounts {
	if n.Brokers == nil {
		n.Brokers = map[int32]*BrokerCounts{}
	}
	if n.Brokers[id] == nil {
		n.Brokers[id] = &BrokerCounts{}
	}
	return n.Brokers[id]
}

// AddTopic counts one topic.
func (n *PartitionCounts) AddTopic(internal bool) {
	if internal {
		n.Internal++
	} else {
		n.Topics++
	}
}

// BrokerCounts has the numbers of partitions of one broker.
type BrokerCounts struct {
	Leads   int `json:"leads"`
	Prefers int `json:"prefers"` // it is the preferred leader
	Copies  int `json:"copies"`
	Behind  int `json:"behind"` // of the copies, those that are not in sync
}

// AddPartition counts one partition. leader is negative if there is none.
func AddPartition[ID ~int32](n *PartitionCounts, leader ID, copies, inSync []ID) {
	n.All++
	for _, id := range copies {
		b := n.broker(int32(id))
		b.Copies++
		if !slices.Contains(inSync, id) {
			b.Behind++
		}
	}
	if len(inSync) < len(copies) {
		n.NotInSync++
	}
	if len(copies) > 0 {
		n.broker(int32(copies[0])).Prefers++
	}
	if leader < 0 {
		n.Leaderless++
		return
	}
	n.broker(int32(leader)).Leads++
	if len(inSync) == 1 && len(copies) > 1 {
		n.LastCopy++
	}
	if len(copies) > 0 && leader != copies[0] {
		n.Elsewhere++
		if slices.Contains(inSync, copies[0]) {
			n.ToElect++
		}
	}
}

// Recovery is a partition without a leader, because the replicas that are here may lack records.
type Recovery struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	// Reason names the brokers that the partition waits for, and the records that an unclean election would keep.
	Reason string `json:"reason"`
}

// String returns the reason as a sentence.
func (r Recovery) String() string {
	reason := strings.ReplaceAll(r.Reason, "that is away", "on a broker that is down") // JSON keeps the released words
	return fmt.Sprintf("%s-%d waits: %s.", r.Topic, r.Partition, reason)
}
