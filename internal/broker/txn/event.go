// Package txn implements the logic of the transaction coordinator: transactional ids and their transactions (KIP-98,
// KIP-360, KIP-588, KIP-664, KIP-890). It consists of state machines without IO, clock or randomness.
//
// A Core holds the transactional ids of one partition of __transaction_state. It processes one event at a time and
// returns effects: replies, records to append to that partition, transaction markers to send, and timers. Events carry
// the time. Package coordinator carries out the effects.
//
// These rules hold at any time, whichever broker crashes:
//   - The state in memory only changes when a record is committed. Requests only succeed after that.
//   - The decision (PrepareCommit, PrepareAbort) is committed before the first marker is sent, and never changes.
//   - A transaction is complete when each of its partitions has the marker, or its topic is deleted.
//
// Kafka returns CONCURRENT_TRANSACTIONS during a transition. Here such requests first wait for a short time.
package txn

import "klamm/internal/protocol/cluster"

// Time is a time in milliseconds since the Unix epoch.
type Time int64

// Token identifies a waiting request for the runtime. The core returns it in exactly one Reply.
type Token uint64

// NoProducerID means that there is no producer id, and NoEpoch that there is no producer epoch.
const (
	NoProducerID int64 = -1
	NoEpoch      int16 = -1
)

// Event is an input of the core. Events are plain values.
type Event interface{ event() }

// Request is an event that gets exactly one Reply with its Token.
type Request interface {
	Event
	// TransactionalID returns the id of the request. It is empty for those that concern all ids.
	TransactionalID() string
	// WithToken returns the request with its token set.
	WithToken(Token) Request
}

// Partition is a partition of the topic with the given id. The id is zero if it is unknown.
type Partition struct {
	cluster.TopicPartition
	TopicID cluster.TopicID
}

// Requests. The comments name the type of the result.
type (
	// InitProducer assigns a transactional id to a producer and ends a transaction that the previous owner left open.
	// Result: ProducerResult.
	InitProducer struct {
		Token      Token
		ID         string
		Conn       uint64 // number of the client's connection, which increases with each; 0 if there is none
		TimeoutMs  int32
		ProducerID int64 // the client's present one, with its epoch; otherwise NoProducerID (KIP-360)
		Epoch      int16
	}

	// AddPartitions adds partitions to the transaction, and begins one if necessary. Result: ErrorResult.
	AddPartitions struct {
		Token      Token
		ID         string
		Conn       uint64
		ProducerID int64
		Epoch      int16
		Partitions []Partition
		Version    int16 // transaction.version of the client: 2 if a partition's leader adds the partition for it
	}

	// Verify asks whether partitions belong to the open transaction (KIP-890). Result: VerifyResult.
	Verify struct {
		Token      Token
		ID         string
		ProducerID int64
		Epoch      int16
		Partitions []Partition
	}

	// End commits or aborts a transaction. Result: ProducerResult, with the producer id and epoch for the next
	// transaction.
	End struct {
		Token      Token
		ID         string
		Conn       uint64
		ProducerID int64
		Epoch      int16
		Commit     bool
		Version    int16 // from transaction.version 2 on, each transaction has its own epoch
		Unverified bool  // leaders have accepted the transaction's records without asking the coordinator
		Replaced   bool  // the broker's metadata has another topic under the name of one in the transaction
	}

	// Describe reads one transactional id. Result: Description.
	Describe struct {
		Token Token
		ID    string
	}

	// List reads an overview. Result: ListResult.
	List struct {
		Token       Token
		States      map[State]bool // empty means all
		ProducerIDs map[int64]bool // empty means all
		// LongerThanMs selects ids whose transaction has been open for longer. It is negative if there is no such
		// filter.
		LongerThanMs int64
	}

	// CollectStats counts the contents of the core. Result: Stats.
	CollectStats struct{ Token Token }

	// Reconcile reports logs that may have lost their ends. Result: ErrorResult. The caller repeats it while the result
	// is CONCURRENT_TRANSACTIONS.
	Reconcile struct {
		Token   Token
		OwnLog  bool // the core's own log is one of them
		Ends    map[cluster.TopicPartition]cluster.LostEnd
		SinceMs int64 // transactions that began after this time of day have lost nothing
	}

	// Judge asks what leaders should do with their open transactions. Result: JudgeResult.
	Judge struct {
		Token        Token
		Transactions []Open
	}
)

// Events without a reply.
type (
	// Appended is the result of an Append effect. If Err is None, the records are committed. Otherwise the log has none
	// of them. If the outcome is unknown, the core is unloaded instead.
	Appended struct {
		Append AppendID
		Err    cluster.ErrorCode
	}

	// ProducerIDTaken is the result of TakeProducerID.
	ProducerIDTaken struct {
		ID         string
		ProducerID int64
		Err        cluster.ErrorCode
	}

	// MarkerDone is the result of SendMarker.
	MarkerDone struct {
		Marker Marker
		Err    cluster.ErrorCode
	}

	// TopicAnswer is the result of AskTopic. Gone is set if the topic with this id was deleted.
	TopicAnswer struct {
		Marker Marker
		Gone   bool
		// ReplicasLeft is set if a broker may not know of the deletion, and still lead a partition. It needs a topic id.
		ReplicasLeft bool
		// Present is the topic that has the name now. It is only needed if leaders may have accepted records of the
		// transaction without comparing the topic's id.
		Present cluster.TopicCreation
	}

	// CreationsAnswer is the result of AskCreations.
	CreationsAnswer struct {
		ID     string
		Token  Token
		Topics map[string]cluster.TopicCreation // lacks topics that do not exist or cannot be read
		Failed bool                             // the store has not answered
	}

	// ProducerAnswer is the result of AskProducer: the state of the producer at the partition's leader.
	ProducerAnswer struct {
		Marker           Marker
		Err              cluster.ErrorCode
		Open             bool  // the partition has an open transaction of the producer
		CoordinatorEpoch int32 // of the last marker; -1 if there was none
	}

	// TimerFired reports that a timer has fired.
	TimerFired struct{ Timer Timer }

	// Expire removes transactional ids that were not used for too long. Behind is the difference to a clock that shows an
	// earlier time, because the time of day may be wrong.
	Expire struct{ Behind Time }

	// VersionChanged reports the cluster's new transaction.version.
	VersionChanged struct{ Version int16 }

	// Reelected reports that this coordinator's term continues with a later leader epoch.
	Reelected struct{ Epoch cluster.LeaderEpoch }

	// LoadRecord contains a record of the log. Loaded follows after the last one.
	LoadRecord struct{ Key, Value []byte }

	// LoadGap reports that the log lacks the offset before the next LoadRecord.
	LoadGap struct{}

	// Loaded ends the load when all loaded records are committed. A decision that the next coordinator might not find
	// must have no effect. Epoch is the leader epoch of the core's term.
	Loaded struct {
		Epoch cluster.LeaderEpoch
		// InDoubt is set if the log may have lost its end. The core then only takes Reconcile, until Reconciled.
		InDoubt bool
	}

	// Reconciled ends the doubt of Loaded.
	Reconciled struct{}

	// Unload ends the term. All waiting requests get NOT_COORDINATOR.
	Unload struct{}
)

func (InitProducer) event()    {}
func (AddPartitions) event()   {}
func (Verify) event()          {}
func (End) event()             {}
func (Describe) event()        {}
func (List) event()            {}
func (CollectStats) event()    {}
func (Reconcile) event()       {}
func (Judge) event()           {}
func (Reconciled) event()      {}
func (Appended) event()        {}
func (ProducerIDTaken) event() {}
func (MarkerDone) event()      {}
func (TopicAnswer) event()     {}
func (CreationsAnswer) event() {}
func (ProducerAnswer) event()  {}
func (TimerFired) event()      {}
func (Expire) event()          {}
func (VersionChanged) event()  {}
func (Reelected) event()       {}
func (LoadRecord) event()      {}
func (LoadGap) event()         {}
func (Loaded) event()          {}
func (Unload) event()          {}

// TransactionalID implements Request.
func (r InitProducer) TransactionalID() string { return r.ID }

// TransactionalID implements Request.
func (r AddPartitions) TransactionalID() string { return r.ID }

// TransactionalID implements Request.
func (r Verify) TransactionalID() string { return r.ID }

// TransactionalID implements Request.
func (r End) TransactionalID() string { return r.ID }

// TransactionalID implements Request.
func (r Describe) TransactionalID() string { return r.ID }

// TransactionalID implements Request.
func (r List) TransactionalID() string { return "" }

// TransactionalID implements Request.
func (r CollectStats) TransactionalID() string { return "" }

// TransactionalID implements Request.
func (r Reconcile) TransactionalID() string { return "" }

// TransactionalID implements Request.
func (r Judge) TransactionalID() string { return "" }

// WithToken implements Request.
func (r InitProducer) WithToken(t Token) Request { r.Token = t; return r }

// WithToken implements Request.
func (r AddPartitions) WithToken(t Token) Request { r.Token = t; return r }

// WithToken implements Request.
func (r Verify) WithToken(t Token) Request { r.Token = t; return r }

// WithToken implements Request.
func (r End) WithToken(t Token) Request { r.Token = t; return r }

// WithToken implements Request.
func (r Describe) WithToken(t Token) Request { r.Token = t; return r }

// WithToken implements Request.
func (r List) WithToken(t Token) Request { r.Token = t; return r }

// WithToken implements Request.
func (r CollectStats) WithToken(t Token) Request { r.Token = t; return r }

// WithToken implements Request.
func (r Reconcile) WithToken(t Token) Request { r.Token = t; return r }

// WithToken implements Request.
func (r Judge) WithToken(t Token) Request { r.Token = t; return r }

// Refusal returns the result that refuses a request with an error code. It has the type in the request's comment.
func Refusal(r Request, code cluster.ErrorCode) any {
	switch r := r.(type) {
	case InitProducer, End:
		return ProducerResult{Err: code, ProducerID: NoProducerID, Epoch: NoEpoch}
	case Verify:
		return VerifyResult{Err: code}
	case Describe:
		return Description{Err: code, ID: r.ID}
	case List:
		return ListResult{Err: code}
	case Judge:
		return JudgeResult{Err: code}
	case CollectStats:
		return Stats{}
	}
	return ErrorResult{code}
}
