package klammapi

import "time"

// DeliveriesQuery asks a broker about a share group, in the partitions of some topics that the broker leads.
type DeliveriesQuery struct {
	Group  string   `json:"group"`
	Topics []string `json:"topics"`
}

// Deliveries is what the leader of a partition knows about the records of a share group. A count is -1 if it is
// unknown.
type Deliveries struct {
	InFlight    Count `json:"inFlight"` // acquired by a member, and not acknowledged yet
	Redelivered Count `json:"redelivered"`
	Archived    Count `json:"archived"` // rejected, or at the delivery limit
	// Since is when the leader loaded the share partition. Redelivered and Archived count from then on, because they
	// are not stored.
	Since time.Time `json:"since,omitzero"`
}

// PartitionDeliveries is an element of the response to a DeliveriesQuery.
type PartitionDeliveries struct {
	Topic       string `json:"topic"`
	Partition   int32  `json:"partition"`
	LeaderEpoch int32  `json:"leaderEpoch"`
	Deliveries
}
