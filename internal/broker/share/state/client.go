package state

import "klamm/internal/protocol/cluster"

// Client is how a group coordinator reaches the share coordinators, on this broker or on others. It is safe for
// concurrent use, and no method blocks.
//
// Each method creates __share_group_state if needed, and retries for some seconds while a coordinator moves or loads.
// It calls done exactly once, on any goroutine, with one result for each partition, in their order. done must not
// block. A coordinator that could not be reached gives COORDINATOR_NOT_AVAILABLE.
type Client interface {
	// Initialize gives partitions their first state, or a new start offset. See Start.
	Initialize(group string, stateEpoch int32, starts []Start, done func([]cluster.ErrorCode))
	// Describe returns the start offsets and the lag. It fences no leader.
	Describe(group string, partitions []Partition, done func([]Progress))
	// Delete removes the state. It is no error if there is none, or if the topic is deleted.
	Delete(group string, partitions []Partition, done func([]cluster.ErrorCode))
}

// Partition is a partition of a topic. Share groups know topics by id only.
type Partition struct {
	TopicID   cluster.TopicID
	Partition int32
}

// NoOffset is a start offset that the partition's leader has yet to choose, by share.auto.offset.reset.
const NoOffset int64 = -1

// Start is the offset at which a group begins to read a partition.
//
// With NoOffset, a partition that has state keeps it. So a group continues where it was when its topic returns from the
// trash. Any other offset replaces the state, or gives FENCED_STATE_EPOCH if that has a higher state epoch.
type Start struct {
	Partition
	Offset int64
}

// Progress says how far a group is in a partition.
type Progress struct {
	Err         cluster.ErrorCode
	StateEpoch  int32
	LeaderEpoch cluster.LeaderEpoch
	StartOffset int64 // the first record that is not finished; NoOffset without state
	Lag         int64 // the number of offsets that are not finished; -1 if unknown
}
