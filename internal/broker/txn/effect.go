package txn

import "klamm/internal/protocol/cluster"

// Effect is an action for the runtime. The runtime carries out effects in order.
type Effect interface{ effect() }

// AppendID identifies an Append effect. It increases by one with each.
type AppendID uint64

// Record has a key and a value. A nil value is a tombstone.
type Record struct{ Key, Value []byte }

// Marker is a transaction marker for one partition.
type Marker struct {
	ID         string
	ProducerID int64
	Epoch      int16
	Commit     bool
	Partition  Partition
	// CoordinatorEpoch is the leader epoch of the state partition. Leaders refuse markers of earlier coordinators.
	CoordinatorEpoch int32
	Version          int16 // transaction.version with which the transaction ends
}

type (
	// Reply is the response to a request.
	Reply struct {
		Token Token
		Value any // of the result type in the request's comment
	}

	// Append writes records to the state partition as one batch. The result is an Appended event.
	Append struct {
		ID      AppendID
		Records []Record
	}

	// TakeProducerID requests an unused producer id. The result is a ProducerIDTaken event.
	TakeProducerID struct{ ID string }

	// SendMarker writes a marker to the partition's leader. The result is a MarkerDone event.
	SendMarker struct{ Marker Marker }

	// AskTopic asks the metadata store whether the marker's topic exists. The result is a TopicAnswer event.
	AskTopic struct {
		Marker     Marker
		Partitions []cluster.TopicPartition // of the transaction in that topic; shared with the core
	}

	// AskCreations asks the metadata store when topics were created. The result is a CreationsAnswer event.
	AskCreations struct {
		ID     string
		Token  Token // of the request that waits; 0 for the check of a loaded transaction
		Topics []string
		// IDsOnly is set if the answer needs nothing but the topics' ids. It must not be older than that of any leader.
		IDsOnly bool
	}

	// AskProducer asks the partition's leader for the state of the marker's producer. The result is a ProducerAnswer
	// event.
	AskProducer struct{ Marker Marker }

	// StartTimer requests a TimerFired event at a given time. It moves a running timer with the same name.
	StartTimer struct {
		Timer Timer
		At    Time
	}

	// StateChange reports a change of a transactional id's state, for the log and the metrics.
	StateChange struct {
		ID         string
		From, To   State
		ProducerID int64
		Epoch      int16
		Reason     string // may be empty if the states are sufficient
	}

	// Problem reports to the log that a transaction cannot end, or that a transactional id is unavailable, for a reason
	// that operators must know.
	Problem struct {
		ID        string
		Partition cluster.TopicPartition // zero if the problem concerns no partition
		Err       cluster.ErrorCode
		Reason    string
	}
)

// TimerKind is the purpose of a timer.
type TimerKind uint8

// Timer kinds.
const (
	TimerTimeout   TimerKind = iota + 1 // timeout of an open transaction
	TimerWait                           // timeout of a waiting request
	TimerRetry                          // retry of markers and records
	TimerOffsets                        // end of the pause before offsets
	TimerCreations                      // retry of AskCreations
)

// Timer identifies a timer.
type Timer struct {
	Kind TimerKind
	ID   string
}

func (Reply) effect()          {}
func (Append) effect()         {}
func (TakeProducerID) effect() {}
func (SendMarker) effect()     {}
func (AskTopic) effect()       {}
func (AskCreations) effect()   {}
func (AskProducer) effect()    {}
func (StartTimer) effect()     {}
func (StateChange) effect()    {}
func (Problem) effect()        {}

// Results of requests.
type (
	// ErrorResult is the result of requests that return only an error code.
	ErrorResult struct{ Err cluster.ErrorCode }

	// ProducerResult is the result of InitProducer and End.
	ProducerResult struct {
		Err        cluster.ErrorCode
		ProducerID int64
		Epoch      int16
	}

	// VerifyResult is the result of Verify. Errs is parallel to the partitions of the request, unless Err is set.
	VerifyResult struct {
		Err  cluster.ErrorCode
		Errs []cluster.ErrorCode
	}

	// Description is the result of Describe.
	Description struct {
		Err        cluster.ErrorCode
		ID         string
		State      State
		TimeoutMs  int32
		StartMs    int64 // -1 before the first transaction
		ProducerID int64
		Epoch      int16
		Partitions []cluster.TopicPartition // sorted; shared with the core, so nobody may modify it
	}

	// ListResult is the result of List, sorted by id.
	ListResult struct {
		Err          cluster.ErrorCode
		Transactions []Overview
	}

	// Overview is a transactional id in a ListResult.
	Overview struct {
		ID         string
		ProducerID int64
		State      State
	}

	// JudgeResult is the result of Judge.
	JudgeResult struct {
		Err      cluster.ErrorCode
		Verdicts []Verdict // parallel to the transactions
		Partial  bool      // a transactional id cannot be read, and may have one of the producer ids
	}

	// Stats is the result of CollectStats.
	Stats struct {
		IDs     map[State]int
		Waiting int // waiting requests
		Markers int // unwritten markers
		// Leaderless is the number of these markers whose partition has no live leader.
		Leaderless int
		// Unfinished is the number of transactions that have all markers, but whose completion could not be written
		// yet.
		Unfinished int
	}
)
