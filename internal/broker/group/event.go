// Package group implements the logic of the group coordinator. It consists of state machines without IO, clock or
// randomness. This package has what all groups share: committed offsets, the names, expiry and deletion. The members
// of a group belong to a Kind, each of which has a package below this one.
//
// A Core holds the groups of one partition of __consumer_offsets. It processes one event at a time and returns effects:
// replies, record batches to append to that partition, and timers. A later Step replies to requests that have to wait
// (a join for its generation, a sync for the leader, a commit for its append). Events carry the time, and joins carry
// the id for a new member. Package coordinator carries out the effects.
//
// The behaviour of offsets follows GroupCoordinator and GroupMetadataManager of Kafka 3.9.
package group

import "klamm/internal/protocol/cluster"

// Time is a time in milliseconds since the Unix epoch.
type Time int64

// Token identifies a waiting request for the runtime. The core returns it in exactly one Reply.
type Token uint64

// Event is an input of the core. Events are plain values.
type Event interface{ event() }

// Request is an event that gets exactly one Reply with its Token.
type Request interface {
	Event
	// GroupID returns the group of the request. It is empty for List and CollectStats, which concern all groups.
	GroupID() string
	// WithToken returns the request with its token set.
	WithToken(Token) Request
}

// Requests. The comments name the type of the result.
type (
	// Join requests membership in the next generation. Result: JoinResult.
	Join struct {
		Token              Token
		Group              string
		MemberID           string // empty for a member without an id
		InstanceID         string // for static members (KIP-345); empty for dynamic ones
		ClientID           string
		ClientHost         string
		NewMemberID        string // a new unique id, used if the member needs one
		SessionTimeoutMs   int64
		RebalanceTimeoutMs int64
		ProtocolType       string
		Protocols          []Protocol
		// RequireKnownMember makes the first join of a dynamic member fail with MEMBER_ID_REQUIRED (v4+, KIP-394).
		RequireKnownMember bool
		Reason             string // reason given by the client (v8+, KIP-800), for the log
		// SupportsSkippingAssignment allows a returning static leader to keep the assignment (v9+, KIP-814).
		SupportsSkippingAssignment bool
	}

	// Sync requests a member's assignment for a generation. The leader's Sync contains all assignments. Result:
	// SyncResult.
	Sync struct {
		Token        Token
		Group        string
		MemberID     string
		InstanceID   string
		Generation   int32
		ProtocolType string // empty below v5: do not check
		ProtocolName string // empty below v5: do not check
		Assignments  []Assignment
	}

	// Heartbeat keeps a member alive. Result: ErrorResult.
	Heartbeat struct {
		Token      Token
		Group      string
		MemberID   string
		InstanceID string
		Generation int32
	}

	// Leave removes members at once. Result: LeaveResult.
	Leave struct {
		Token   Token
		Group   string
		Members []MemberIdentity
	}

	// Commit stores offsets. Result: CommitResult.
	Commit struct {
		Token      Token
		Group      string
		MemberID   string
		InstanceID string
		Generation int32 // or the member epoch; negative for commits that are not part of the group's protocol
		// BeforeEpochs marks a request whose version is too old for members of the consumer protocol.
		BeforeEpochs bool
		// ReportsUnknownGroup is set if the client knows GROUP_ID_NOT_FOUND as the error of a commit. A producer then
		// knows STALE_MEMBER_EPOCH, too.
		ReportsUnknownGroup bool
		// NeedsGroup refuses a transactional commit with a generation for an unknown group, like any other commit (Kafka
		// 4: OffsetMetadataManager). Kafka on ZooKeeper creates the group, and then does not find the member.
		NeedsGroup bool
		Offsets    []CommitOffset
		// Txn is the producer of a transactional commit. The offsets become valid when its transaction commits; see
		// TxnEnded.
		Txn *Producer
		// Restored marks offsets of a restored topic. They are accepted whatever members the group has, and do not
		// replace later commits. They get UNSTABLE_OFFSET_COMMIT while such a commit is undecided.
		Restored bool
		// InPieces lets the coordinator divide a commit that is too large for one batch. A part of it can then fail.
		InPieces bool
		// Live marks a reset by an operator that the group's members must follow. It has no membership. Where that cannot
		// work, its offsets get INCONSISTENT_GROUP_PROTOCOL.
		Live bool
		// ByOperator marks a commit without membership that is known to be an offset reset, and no consumer's position.
		ByOperator bool
		Client     Client
	}

	// FetchOffsets reads committed offsets. Result: FetchOffsetsResult.
	FetchOffsets struct {
		Token Token
		Group string
		// MemberID and MemberEpoch are only set by members of the consumer protocol.
		MemberID    string
		MemberEpoch int32
		// ClaimsMember is set if the request has an epoch and a member id, even an empty one.
		ClaimsMember bool
		All          bool // return all committed partitions and ignore Partitions
		// Partitions lists the requested partitions, in order.
		Partitions []cluster.TopicPartition
		// RequireStable returns UNSTABLE_OFFSET_COMMIT for partitions with undecided commits: offsets of an open
		// transaction (KIP-447), or an append in progress.
		RequireStable bool
		ByOperator    bool // as in Commit
		Client        Client
	}

	// Describe reads a group. Result: Description.
	Describe struct {
		Token Token
		Group string
	}

	// List reads an overview of all groups. Result: ListResult.
	List struct {
		Token  Token
		States []string // empty means all; case is ignored
	}

	// DeleteGroup removes an empty group and its offsets. Result: ErrorResult.
	DeleteGroup struct {
		Token Token
		Group string
	}

	// DeleteOffsets removes committed offsets (KIP-496). Result: DeleteOffsetsResult.
	DeleteOffsets struct {
		Token      Token
		Group      string
		Partitions []cluster.TopicPartition
	}

	// CollectStats counts the contents of the core. Result: Stats.
	CollectStats struct{ Token Token }
)

// Events without a reply.
type (
	// PartitionsDeleted reports deleted partitions, whose committed offsets are removed. During a load, that happens at
	// the end of the load.
	PartitionsDeleted struct {
		Partitions []cluster.TopicPartition
		TopicIDs   map[string]cluster.TopicID // as far as they are known
		// Successors are the ids of other topics that have the names now. Their offsets stay.
		Successors map[string]cluster.TopicID
	}

	// TopicsReplaced reports topics that were deleted and created again while no broker coordinated these groups. The
	// offsets of the deleted ones are removed. It follows Loaded.
	TopicsReplaced struct {
		// IDs has the present topics. Offsets with other ids are removed.
		IDs map[string]cluster.TopicID
		// Deleted has the times of the deletions. Offsets without an id that were committed before are removed.
		Deleted map[string]Time
	}

	// DeletionsFound reports recent deletions, by the names of their topics. The former coordinator may have missed
	// them, or its records about them may be lost. It follows TopicsReplaced.
	DeletionsFound struct {
		Topics map[string]cluster.TopicDeletion
	}

	// OffsetsSaved reports that the offsets of one OffsetsDropped are saved, or that nobody needs them.
	OffsetsSaved struct{ TopicID cluster.TopicID }

	// ExpireOffsets removes expired offsets and groups. The runtime sends it every offsets.retention.check.interval.ms.
	// Behind is the difference to a clock that shows an earlier time, because the time of day may be wrong.
	ExpireOffsets struct {
		Behind Time
		// With Config.KeepsOverdue, offsets only go if they are below the floor of their partition, or if the memory of
		// their group is needed. A partition without a floor keeps its offsets.
		Floors    map[cluster.TopicPartition]int64
		Displaced map[string]bool // by group id
	}

	// TimerFired reports that a timer has fired. Late and repeated events are harmless.
	TimerFired struct{ Timer Timer }

	// Appended is the result of an Append effect: all in-sync replicas have the batch, or the append failed.
	Appended struct {
		Append AppendID
		Err    cluster.ErrorCode
	}

	// LoadRecord contains one record of the partition. The events come in log order before Loaded. A null value is nil.
	LoadRecord struct {
		Key, Value []byte
		Note       []byte    // see Record
		Resets     []byte    // see Record
		Txn        *Producer // for a record of a transactional batch, which becomes valid with TxnEnded
	}

	// TxnEnded reports that the partition's log has the marker that ends a producer's transaction. The marker was read
	// during a load, between LoadRecord events, or was just appended.
	TxnEnded struct {
		ProducerID int64
		Commit     bool
		// NextEpoch is the epoch of the producer's next transaction, or 0 if both may have the same epoch. Offsets of the
		// next transaction are not affected. The marker can be a repeated one that was appended just before them.
		NextEpoch int16
	}

	// Loaded ends the load. The core then accepts requests.
	Loaded struct{}

	// Unload ends the use of the partition. All waiting requests get NOT_COORDINATOR, and the Core is empty afterwards.
	Unload struct{}
)

// Protocol is an assignment strategy that a member supports, with the member's metadata for it.
type Protocol struct {
	Name     string
	Metadata []byte
}

// Assignment is a member's assignment from the leader.
type Assignment struct {
	MemberID string
	Data     []byte
}

// Producer is a transactional producer.
type Producer struct {
	ID    int64
	Epoch int16
	// Conn is the number of the client's connection, which is higher for later ones. It is 0 if the epoch identifies
	// the transaction.
	Conn uint64
	// Guard belongs to the runtime. The Append effect of a Commit returns it.
	Guard any
}

// MemberIdentity identifies a member in a Leave request.
type MemberIdentity struct {
	MemberID, InstanceID string
	Reason               string // reason given by the client (v5+, KIP-800), for the log
}

// CommitOffset is an offset to commit.
type CommitOffset struct {
	cluster.TopicPartition
	TopicID     cluster.TopicID // zero if unknown
	Offset      int64
	LeaderEpoch int32 // -1 if unknown
	Metadata    string
	// CommitTimestamp is the client's (v1). ExpireTimestamp is derived from the client's retention (v2-4). Negative
	// means none.
	CommitTimestamp int64
	ExpireTimestamp int64
}

func (Join) event()              {}
func (Sync) event()              {}
func (Heartbeat) event()         {}
func (Leave) event()             {}
func (Commit) event()            {}
func (FetchOffsets) event()      {}
func (Describe) event()          {}
func (List) event()              {}
func (DeleteGroup) event()       {}
func (DeleteOffsets) event()     {}
func (CollectStats) event()      {}
func (PartitionsDeleted) event() {}
func (TopicsReplaced) event()    {}
func (DeletionsFound) event()    {}
func (OffsetsSaved) event()      {}
func (ExpireOffsets) event()     {}
func (TimerFired) event()        {}
func (Appended) event()          {}
func (LoadRecord) event()        {}
func (TxnEnded) event()          {}
func (Loaded) event()            {}
func (Unload) event()            {}
