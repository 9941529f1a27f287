package share

import (
	"klamm/internal/broker/group"
	"klamm/internal/broker/share/state"
	"klamm/internal/protocol/cluster"
)

// Asked is the part that all requests have.
type Asked struct {
	group.KindEvent
	Token group.Token
	Group string
}

// GroupID implements group.Request.
func (a Asked) GroupID() string { return a.Group }

// ReplyToken implements group.KindRequest.
func (a Asked) ReplyToken() group.Token { return a.Token }

// Requests. The comments name the type of the result.
type (
	// Heartbeat joins a group with epoch 0, leaves it with -1, and otherwise keeps a member alive. Result:
	// HeartbeatResult.
	Heartbeat struct {
		Asked
		MemberID             string
		Epoch                int32
		Rack                 *string  // nil: as before
		Topics               []string // sorted, each once; nil: as before
		ClientID, ClientHost string
	}

	// Describe reads a group. Result: Description.
	Describe struct{ Asked }

	// DescribeOffsets reads how far a group is. An unknown group has no offsets. Result: OffsetsResult.
	DescribeOffsets struct {
		Asked
		All        bool // all partitions that the group has state for, instead of Partitions
		Partitions []cluster.TopicPartition
	}

	// AlterOffsets moves a group without members, and creates it if needed. Result: OffsetsResult.
	AlterOffsets struct {
		Asked
		Offsets []StartOffset
	}

	// DeleteOffsets removes the state of a group without members for whole topics. Result: OffsetsResult, with one entry
	// for each topic.
	DeleteOffsets struct {
		Asked
		Topics []string
	}
)

// StartOffset is the first record of a partition that a group has not finished.
type StartOffset struct {
	cluster.TopicPartition
	Offset int64
}

// Results.
type (
	// HeartbeatResult is the result of Heartbeat.
	HeartbeatResult struct {
		Err        cluster.APIError
		Epoch      int32
		IntervalMs int64
		// Assignment is nil if it has not changed. It must not be changed.
		Assignment Assignment
	}

	// Description is the result of Describe.
	Description struct {
		Err                    cluster.APIError
		State                  group.State
		Epoch, AssignmentEpoch int32
		Members                []MemberDescription // sorted by id
	}

	// MemberDescription is one member of a Description. Its slices must not be changed.
	MemberDescription struct {
		ID, ClientID, ClientHost string
		Rack                     *string
		Epoch                    int32
		Topics                   []string
		Assignment               []NamedPartitions
	}

	// NamedPartitions are partitions of a topic that exists.
	NamedPartitions struct {
		Name string
		Partitions
	}

	// OffsetsResult is the result of the requests about offsets. Offsets is parallel to the list of the request.
	OffsetsResult struct {
		Err     cluster.APIError
		Offsets []OffsetResult
	}

	// OffsetResult is the result for one partition. Only DescribeOffsets sets the fields after Err.
	OffsetResult struct {
		cluster.TopicPartition
		TopicID     cluster.TopicID // zero for an unknown topic
		Err         cluster.APIError
		StartOffset int64 // state.NoOffset if there is none yet
		LeaderEpoch cluster.LeaderEpoch
		Lag         int64 // -1 if unknown
	}
)

// Call identifies a call of the share coordinators.
type Call uint64

// The effects call the methods of state.Client. The result of each is a Returned.
type (
	// InitializeState calls Initialize.
	InitializeState struct {
		group.KindEffect
		Call       Call
		Group      string
		StateEpoch int32
		Starts     []state.Start
	}

	// DeleteState calls Delete.
	DeleteState struct {
		group.KindEffect
		Call       Call
		Group      string
		Partitions []state.Partition
	}

	// DescribeState calls Describe.
	DescribeState struct {
		group.KindEffect
		Call       Call
		Group      string
		Partitions []state.Partition
	}
)

// Returned is the event with the result of a call.
type Returned struct {
	group.KindEvent
	Call     Call
	Errs     []cluster.ErrorCode // of InitializeState and DeleteState
	Progress []state.Progress    // of DescribeState
}

// WithToken implements group.Request.
func (e Heartbeat) WithToken(t group.Token) group.Request { e.Token = t; return e }

// WithToken implements group.Request.
func (e Describe) WithToken(t group.Token) group.Request { e.Token = t; return e }

// WithToken implements group.Request.
func (e DescribeOffsets) WithToken(t group.Token) group.Request { e.Token = t; return e }

// WithToken implements group.Request.
func (e AlterOffsets) WithToken(t group.Token) group.Request { e.Token = t; return e }

// WithToken implements group.Request.
func (e DeleteOffsets) WithToken(t group.Token) group.Request { e.Token = t; return e }

// Refusal implements group.KindRequest.
func (Heartbeat) Refusal(code cluster.ErrorCode) any {
	return HeartbeatResult{Err: cluster.APIError{Code: code}}
}

// Refusal implements group.KindRequest.
func (Describe) Refusal(code cluster.ErrorCode) any {
	return Description{Err: cluster.APIError{Code: code}}
}

// Refusal implements group.KindRequest.
func (DescribeOffsets) Refusal(code cluster.ErrorCode) any { return offsetsRefusal(code) }

// Refusal implements group.KindRequest.
func (AlterOffsets) Refusal(code cluster.ErrorCode) any { return offsetsRefusal(code) }

// Refusal implements group.KindRequest.
func (DeleteOffsets) Refusal(code cluster.ErrorCode) any { return offsetsRefusal(code) }

func offsetsRefusal(code cluster.ErrorCode) OffsetsResult {
	return OffsetsResult{Err: cluster.APIError{Code: code}}
}
