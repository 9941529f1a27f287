package group

import "klamm/internal/protocol/cluster"

// Effect is an action for the runtime. The runtime carries out effects in order.
type Effect interface{ effect() }

type (
	// Reply is the response to a request.
	Reply struct {
		Token Token
		Value any // of the result type in the request's comment
	}

	// Append writes records to the partition as one batch with acks=all. The result is an Appended event.
	Append struct {
		ID      AppendID
		Records []Record
		Txn     *Producer // for a transactional batch; otherwise nil
	}

	// StartTimer requests a TimerFired event at a given time. It moves a running timer with the same name.
	StartTimer struct {
		Timer Timer
		At    Time
	}
)

// StateChange reports a change of a group's state. It requires no action.
type StateChange struct {
	Group      string
	Type       Type
	From, To   State
	Generation int32 // or the group epoch
	Members    int
	Reason     string // may be empty if the states are sufficient
}

// AppendID identifies an Append effect. It increases by one with each.
type AppendID uint64

// OffsetsDropped lists committed offsets that were removed with one topic. The runtime saves them, and then sends
// OffsetsSaved. If the topic is restored, Commit.Restored brings them back.
type OffsetsDropped struct {
	TopicID cluster.TopicID // zero for all topics whose id is unknown
	Offsets []DroppedOffset
}

// DroppedOffset is an offset of a group that is removed.
type DroppedOffset struct {
	Group string
	CommitOffset
	// FromStart is set if the group is known to have read all records before the offset.
	FromStart bool
}

func (OffsetsDropped) effect() {}

// Record has a key and a value. A nil value is a tombstone. The runtime stores Note and Resets in a header each, unless
// they are nil, and returns them in LoadRecord. notes.go and reset_records.go describe them.
type Record struct{ Key, Value, Note, Resets []byte }

// TimerKind is the purpose of a timer.
type TimerKind uint8

// Timer kinds.
const (
	TimerMember    TimerKind = iota + 1 // end of a member's session, or of a pending member's time to join
	TimerJoin                           // end of the join phase
	TimerSync                           // end of the sync phase
	TimerRebalance                      // end of a member's time to give up partitions, or to join or sync again
	TimerRetry                          // a kind repeats work that has failed
	timerRewrite                        // the core repeats a failed append of a journal
)

// Timer identifies a timer.
type Timer struct {
	Kind   TimerKind
	Group  string
	Member string // empty for a timer of the whole group
}

func (Reply) effect()       {}
func (Append) effect()      {}
func (StartTimer) effect()  {}
func (StateChange) effect() {}

// Results of requests.
type (
	// JoinResult is the result of Join.
	JoinResult struct {
		Err            cluster.ErrorCode
		Generation     int32 // -1 on error
		ProtocolType   string
		ProtocolName   string
		Leader         string
		SkipAssignment bool
		MemberID       string
		Members        []JoinMember // only for the leader
	}

	// JoinMember describes a member to the leader.
	JoinMember struct {
		MemberID, InstanceID string
		Metadata             []byte
	}

	// SyncResult is the result of Sync.
	SyncResult struct {
		Err                        cluster.ErrorCode
		ProtocolType, ProtocolName string
		Assignment                 []byte
	}

	// ErrorResult is the result of requests that return only an error code.
	ErrorResult struct{ Err cluster.ErrorCode }

	// LeaveResult is the result of Leave. Members is parallel to those of the request.
	LeaveResult struct {
		Err     cluster.ErrorCode
		Members []cluster.ErrorCode
	}

	// CommitResult is the result of Commit. Errs is parallel to the offsets of the request.
	CommitResult struct {
		Errs []cluster.ErrorCode
		// Replaced has the offsets that a commit without membership has changed. Rewinds is set if it lowered one.
		Replaced []FetchedOffset
		Rewinds  bool
		// NeedsFetch is set if offsets were refused because the sender has not fetched them since a reset.
		NeedsFetch bool
	}

	// FetchOffsetsResult is the result of FetchOffsets.
	FetchOffsetsResult struct {
		Err     cluster.ErrorCode
		Offsets []FetchedOffset
	}

	// FetchedOffset is the committed offset of a partition. Offset is -1 if there is none.
	FetchedOffset struct {
		cluster.TopicPartition
		Offset      int64
		LeaderEpoch int32
		Metadata    string
		Err         cluster.ErrorCode
		// MayBeBehind is set for a member if a reset may have discarded later commits. The offset must then be raised
		// to the log start offset.
		MayBeBehind bool
	}

	// Description is the result of Describe. The state is Dead for an unknown group, and for one that is not classic.
	Description struct {
		OtherKind    bool // the group exists, and is not classic
		Err          cluster.ErrorCode
		Group        string
		State        string
		ProtocolType string
		Protocol     string
		Members      []MemberDescription
	}

	// MemberDescription is one member of a Description.
	MemberDescription struct {
		MemberID, InstanceID, ClientID, ClientHost string
		Metadata, Assignment                       []byte
	}

	// ListResult is the result of List, sorted by group.
	ListResult struct {
		Err    cluster.ErrorCode
		Groups []Overview
	}

	// Overview is one group of a ListResult.
	Overview struct {
		Group, ProtocolType, State string
		Type                       Type
		Generation                 int32
		Members                    int
		SinceCommit                Time // 0 unless the last commit was without membership
	}

	// DeleteOffsetsResult is the result of DeleteOffsets. Errs is parallel to the partitions of the request.
	DeleteOffsetsResult struct {
		Err  cluster.ErrorCode
		Errs []cluster.ErrorCode
	}

	// Stats is the result of CollectStats.
	Stats struct {
		Groups  map[Type]map[State]int
		Members int
		Offsets int
	}
)
