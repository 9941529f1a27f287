package controller

import (
	"fmt"

	"klamm/internal/protocol/cluster"
)

// Time is a moment in milliseconds of the driver's monotonic clock. The core has no clock of its own. It compares only
// moments of one term, never those of different processes.
type Time int64

// Event is something that happened outside the core. The driver feeds events one at a time.
//
// A StoreResult answers the Store effect at the end of the last Step and must be fed first. Other events may be fed
// only while no Store effect is unanswered (Core.AwaitsStore is false).
type Event interface{ event() }

// Events at the start and end of the controller, of its session and of its terms. They are handled on every broker,
// active or not.
type (
	// Startup is the first event: watch /controller and stand for election.
	Startup struct{}

	// ControllerChange reports that /controller was created, changed or deleted. The core resigns if another broker
	// holds it, and stands for election if none does (Kafka: ControllerChange and Reelect).
	ControllerChange struct{}

	// Expire reports that the session has expired. The core ends its term without any write.
	Expire struct{}

	// RegisterBrokerAndReelect reports that a new session exists and that the broker has been registered under it.
	RegisterBrokerAndReelect struct{}

	// Shutdown ends the controller's work for good. The core ends its term and does not stand for election again. If it
	// cannot remove /controller, the node disappears with the session, which the driver closes next.
	Shutdown struct{}

	// TimerFired reports that a timer started by StartTimer has run out.
	TimerFired struct{ Timer TimerID }

	// StoreResult answers a Store effect.
	StoreResult struct {
		Token   Token
		Outcome Outcome
		// Err describes the failure, for explanations and logs. It is empty if Outcome is Applied.
		Err string
		// Value is the result type named in the operation's comment; nil unless Outcome is Applied.
		Value StoreValue
	}
)

// BrokerBehind reports that the driver has dropped its requests to a broker, because too many of them were unanswered.
type BrokerBehind struct{ Broker cluster.BrokerID }

// BrokerUnreachable reports that a registered broker has left a request unanswered, and did not answer on a new
// connection either. A busy broker does. The answer to any later request shows that the broker is back.
type BrokerUnreachable struct {
	Broker      cluster.BrokerID
	BrokerEpoch cluster.BrokerEpoch
	Reason      string
}

// Events from watches. Each reports a possible change: one event may follow several changes, or none.
type (
	// BrokerChange reports a possible change of the set of registered brokers.
	BrokerChange struct{}

	// BrokerModifications reports a possible change of one broker's registration.
	BrokerModifications struct{ Broker cluster.BrokerID }

	// TopicChange reports a possible change of the set of topic nodes.
	TopicChange struct {
		// Only has the names of the nodes that were created or deleted, separated by slashes, or is empty if they are
		// unknown. It is no slice because events of watches are compared.
		Only string
	}

	// PartitionModifications reports that a topic's node may have changed, or been deleted or created again.
	PartitionModifications struct{ Topic string }

	// TopicDeletion reports a possible change of the set of deletion markers.
	TopicDeletion struct{}

	// LogDirEventNotification reports that a broker may have announced a failed log dir.
	LogDirEventNotification struct{}

	// ISRChangeNotification reports that a leader may have announced an ISR that it wrote itself (brokers with
	// inter.broker.protocol.version below 2.7-IV2).
	ISRChangeNotification struct{}

	// ReassignmentISRChange reports a possible change of the state node of a partition in a reassignment, if leaders
	// write these nodes (Kafka: PartitionReassignmentIsrChange).
	ReassignmentISRChange struct{ cluster.TopicPartition }

	// PartitionReassignmentChange reports that /admin/reassign_partitions may have been written.
	PartitionReassignmentChange struct{}

	// PreferredReplicaElection reports that /admin/preferred_replica_election may have been written.
	PreferredReplicaElection struct{}
)

// Replies of brokers. Each has the request as the core issued it, so that late replies of an earlier term, registration
// or topic incarnation are recognised.
type (
	// LeaderAndISRReply answers SendLeaderAndISR.
	LeaderAndISRReply struct {
		Request    SendLeaderAndISR
		Err        cluster.ErrorCode // top level
		Partitions []PartitionError  // by topic name; the driver maps ids back through Request
	}

	// UpdateMetadataReply answers SendUpdateMetadata.
	UpdateMetadataReply struct {
		Request SendUpdateMetadata
		Err     cluster.ErrorCode
		// SilentLeaders are leaders that do not answer the broker's fetches. Kafka's brokers do not report them.
		SilentLeaders []cluster.BrokerID
	}

	// StopReplicaReply answers SendStopReplica. With inter-broker versions 0 to 2 the driver sends two requests for one
	// effect. It feeds one reply for each, with the partitions of that request in Request.
	StopReplicaReply struct {
		Request    SendStopReplica
		Err        cluster.ErrorCode // top level
		Partitions []PartitionError
	}
)

// PartitionError is one partition's code in a reply.
type PartitionError struct {
	cluster.TopicPartition
	Err cluster.ErrorCode
	// Log is the end of the replica's log, from brokers that report it. They do so in answers to LeaderAndIsr, for
	// partitions without a leader and for those that they refuse to lead because records may be missing.
	Log *cluster.ReplicaLog
	// ISRIsBehind answers LeaderAndISRPartition.Handover: a member of the ISR lacks records that the leader has
	// acknowledged.
	ISRIsBehind bool
}

// Asked is a request to the controller. It is answered by exactly one Answer with its token, whatever happens to the
// event. A request that the driver drops is answered with Preempted.
type Asked struct {
	Token   ReplyToken
	Request Request
}

// Request is a request of a broker or client to the controller. Each type is defined beside its handler.
type Request interface{ request() }

// Reply is the result of a Request, of the type that the request's comment names.
type Reply interface{ reply() }

// New settings.
type (
	// UncleanLeaderElectionEnable carries the new broker default of unclean.leader.election.enable.
	UncleanLeaderElectionEnable struct{ Enabled bool }

	// TopicDeletionEnable carries the new value of delete.topic.enable (KIP-688).
	TopicDeletionEnable struct{ Enabled bool }

	// TrashRetention carries the new value of log.trash.retention.ms.
	TrashRetention struct{ Ms int64 }

	// TopicUncleanLeaderElectionEnable reports that a topic's own unclean.leader.election.enable was set to true.
	TopicUncleanLeaderElectionEnable struct{ Topic string }
)

// ReassignmentTarget is one entry of /admin/reassign_partitions.
type ReassignmentTarget struct {
	cluster.TopicPartition
	Replicas []cluster.BrokerID
}

// ReplyToken identifies a request for the driver. The core only returns it.
type ReplyToken uint64

// Token identifies a Store effect. Tokens are consecutive.
type Token uint64

// Outcome is the outcome of a Store effect as a whole.
type Outcome uint8

// Outcomes of a Store effect.
const (
	// Applied: the operation ran, and Value has its result. It may have a result for each item.
	Applied Outcome = iota + 1
	// Fenced: the condition on /controller_epoch failed. Another controller has been elected.
	Fenced
	// UnknownOutcome: the answer to the write was lost. Any part of it may have been applied.
	UnknownOutcome
	// Unavailable: the engine could not be reached. Nothing was applied.
	Unavailable
	// Refused: the engine refuses the operation, for instance because klamm may not read or write a node. A part of it
	// may have been applied. Repeating it at once does not help.
	Refused
	// Closed: the session has expired or the driver is stopping. The driver did not run the operation, or does not know
	// its outcome. The core ends the event and the term at once, and asks for nothing more until the next event.
	Closed
)

// StoreValue is the result of a Store operation.
type StoreValue interface{ storeValue() }

// Results of Store operations.
type (
	// ControllerRead is the result of ReadController.
	ControllerRead struct {
		Broker cluster.BrokerID // NoBroker if /controller is absent
	}

	// ControllerEpochRead is the result of ReadControllerEpoch and CreateControllerEpoch.
	ControllerEpochRead struct {
		Exists  bool // false only from ReadControllerEpoch
		Epoch   cluster.ControllerEpoch
		Version int32
	}

	// ElectResult is the result of Elect.
	ElectResult struct {
		Status  ItemStatus // ItemOK, ItemExists (another broker holds /controller) or ItemConflict (the epoch changed)
		Version int32      // of /controller_epoch when ItemOK
	}

	// BrokersRead is the result of ReadBrokers.
	BrokersRead struct {
		Brokers []cluster.Broker
		// Klamm are the brokers, registered or not, that ran klamm when they were last registered.
		Klamm []cluster.BrokerID
	}

	// TopicNamesRead is the result of ReadTopicNames.
	TopicNamesRead struct{ Names []string }

	// TopicsRead is the result of ReadTopics: one entry per name asked for, in order.
	TopicsRead struct{ Topics []TopicRead }

	// StatesRead is the result of ReadPartitionStates: one entry per partition asked for, in order.
	StatesRead struct{ States []ItemResult }

	// MarkersRead is the result of ReadDeletionMarkers.
	MarkersRead struct{ Markers []Marker }

	// TopicConfigsRead is the result of ReadTopicConfigs: one entry per topic asked for, in order.
	TopicConfigsRead struct {
		Topics []TopicConfigRead
		// BrokerMinISR is the stored min.insync.replicas of each broker, or 0 if it cannot be read. A broker has no
		// entry if no value is stored for it or for all brokers.
		BrokerMinISR map[cluster.BrokerID]int
	}

	// LogDirEventsRead is the result of ReadLogDirEvents.
	LogDirEventsRead struct{ Events []LogDirEvent }

	// ISRChangesRead is the result of ReadISRChanges.
	ISRChangesRead struct{ Changes []ISRChange }

	// ReassignmentsRead is the result of ReadReassignments.
	ReassignmentsRead struct {
		Exists  bool
		Err     string // set when the node cannot be decoded
		Version int32
		Targets []ReassignmentTarget // by topic and partition
	}

	// PreferredElectionRead is the result of ReadPreferredElection.
	PreferredElectionRead struct {
		Exists     bool
		Err        string // set when the node cannot be decoded
		Version    int32
		Partitions []cluster.TopicPartition
	}

	// FeaturesRead is the result of ReadFeatures and EnsureFeatures.
	FeaturesRead struct {
		Levels  map[string]int16 // finalized; none when the node is absent or disabled
		Version int32            // data version of the node, -1 when it is absent
		Err     string           // set when the node cannot be decoded, or set up
	}

	// ProducerIDBlockRead is the result of ReadProducerIDBlock.
	ProducerIDBlockRead struct {
		Exists  bool   // the node exists and holds a block
		Err     string // set when the node cannot be decoded
		Block   ProducerIDBlock
		Version int32 // data version of the node, 0 when it was never written
	}

	// Written is the result of every write that has items: one entry per item, in order.
	Written struct{ Items []ItemResult }
)

// ItemStatus is the outcome of one item of a Store operation.
type ItemStatus uint8

// Item statuses.
const (
	ItemOK       ItemStatus = iota + 1
	ItemConflict            // the version differed; State (or Topic) holds the fresh value
	ItemNoNode              // the node, or its parent, is absent
	ItemExists              // the node to create exists
	ItemFailed              // any other failure, such as undecodable data; Err has the reason
)

// ItemResult is the result of one item.
type ItemResult struct {
	Status ItemStatus
	// State is the partition state that was read. With ItemConflict and ItemExists it is the present state, if the
	// driver could read it. After a write of partition states with ItemOK only its PartitionEpoch is set, to the new
	// version.
	State cluster.LeaderAndISR
	// HasState reports whether State is complete.
	HasState bool
	// ChangeID is the id of the node's last change. Only ReadPartitionStates sets it. It can be compared with the
	// epochs of brokers.
	ChangeID int64
	// Version is the data version after a write to a node that is not a partition state.
	Version int32
	Err     string
}

// TopicRead is a topic node with its stat.
type TopicRead struct {
	Name   string
	Exists bool
	// Err is set if the node exists and is malformed. The topic is then not changed.
	Err     string
	Czxid   int64 // creation id of the node: it differs between two incarnations of a name
	Version int32 // data version
	ID      cluster.TopicID
	// Partitions lists the assignment in ascending order of partition.
	Partitions []PartitionAssignment
	// FirstStates are the states in which the partitions of a restored topic begin, if they have no state node yet.
	FirstStates map[int32]cluster.LeaderAndISR
}

// PartitionAssignment is the assignment of one partition.
type PartitionAssignment struct {
	Partition  int32
	Assignment cluster.ReplicaAssignment
}

// Marker is a child of /admin/delete_topics.
type Marker struct {
	Topic string
	Czxid int64
	// Trash is trash.retention.ms of the topic, or nil if the topic does not set it.
	Trash *TopicTrash
}

// TopicTrash is how long one topic can be restored after its deletion.
type TopicTrash struct {
	// ID is the id of the topic that the setting belongs to. A zero ID matches every topic of the name.
	ID cluster.TopicID
	Ms int64
}

// TopicConfigRead is the part of a topic's configuration that the controller needs.
type TopicConfigRead struct {
	Topic string
	// Unclean is unclean.leader.election.enable of the topic, or nil if the topic does not set it.
	Unclean *bool
	// MinInSyncReplicas is min.insync.replicas of the topic, or 0 if the topic does not set it.
	MinInSyncReplicas int
	// Err is set if the configuration could not be read. Unclean elections are then not allowed.
	Err string
}

// LogDirEvent is a child of /log_dir_event_notification.
type LogDirEvent struct {
	Name   string // of the node
	Broker cluster.BrokerID
	// Valid is false for a node that could not be decoded; it is removed and otherwise ignored.
	Valid bool
}

// ISRChange is a child of /isr_change_notification.
type ISRChange struct {
	Name       string // of the node
	Partitions []cluster.TopicPartition
}

// ProducerIDBlock is a range of producer ids, both ends included (znode /latest_producer_id_block).
type ProducerIDBlock struct {
	Broker     cluster.BrokerID
	Start, End int64
}

func (Startup) event()                          {}
func (ControllerChange) event()                 {}
func (Expire) event()                           {}
func (RegisterBrokerAndReelect) event()         {}
func (Shutdown) event()                         {}
func (TimerFired) event()                       {}
func (StoreResult) event()                      {}
func (BrokerChange) event()                     {}
func (BrokerModifications) event()              {}
func (BrokerBehind) event()                     {}
func (BrokerUnreachable) event()                {}
func (TopicChange) event()                      {}
func (PartitionModifications) event()           {}
func (TopicDeletion) event()                    {}
func (LogDirEventNotification) event()          {}
func (ISRChangeNotification) event()            {}
func (ReassignmentISRChange) event()            {}
func (LeaderAndISRReply) event()                {}
func (UpdateMetadataReply) event()              {}
func (StopReplicaReply) event()                 {}
func (Asked) event()                            {}
func (PreferredReplicaElection) event()         {}
func (PartitionReassignmentChange) event()      {}
func (UncleanLeaderElectionEnable) event()      {}
func (TopicDeletionEnable) event()              {}
func (TrashRetention) event()                   {}
func (TopicUncleanLeaderElectionEnable) event() {}

func (ControllerRead) storeValue()        {}
func (ControllerEpochRead) storeValue()   {}
func (ElectResult) storeValue()           {}
func (BrokersRead) storeValue()           {}
func (TopicNamesRead) storeValue()        {}
func (TopicsRead) storeValue()            {}
func (StatesRead) storeValue()            {}
func (MarkersRead) storeValue()           {}
func (TopicConfigsRead) storeValue()      {}
func (LogDirEventsRead) storeValue()      {}
func (ISRChangesRead) storeValue()        {}
func (FeaturesRead) storeValue()          {}
func (ProducerIDBlockRead) storeValue()   {}
func (PreferredElectionRead) storeValue() {}
func (ReassignmentsRead) storeValue()     {}
func (Written) storeValue()               {}

func (e BrokerModifications) detail() string              { return aboutBroker(e.Broker) }
func (e BrokerBehind) detail() string                     { return aboutBroker(e.Broker) }
func (e BrokerUnreachable) detail() string                { return aboutBroker(e.Broker) }
func (e PartitionModifications) detail() string           { return e.Topic }
func (e TopicUncleanLeaderElectionEnable) detail() string { return e.Topic }
func (e LeaderAndISRReply) detail() string                { return aboutBroker(e.Request.Target.Broker) }
func (e UpdateMetadataReply) detail() string              { return aboutBroker(e.Request.Target.Broker) }
func (e StopReplicaReply) detail() string                 { return aboutBroker(e.Request.Target.Broker) }

func aboutBroker(id cluster.BrokerID) string { return fmt.Sprintf("broker %d", id) }
func aboutPartitions(n int) string           { return fmt.Sprintf("%d partitions", n) }
