package controller

import "klamm/internal/protocol/cluster"

// Effect is an action that the core asks for. The driver carries out the effects of one Step in their order. Slices and
// maps in effects are shared with the core and with other effects, so they are read-only.
type Effect interface{ effect() }

// Effects on the term and on the driver's own state.
type (
	// Elected reports that this broker is now the active controller.
	Elected struct {
		Epoch     cluster.ControllerEpoch
		ZkVersion int32 // data version of /controller_epoch; every write of this term is fenced by it
	}

	// ActiveController names the broker that holds /controller, as far as the core knows; NoBroker if there is none.
	ActiveController struct{ Broker cluster.BrokerID }

	// Resigned ends the term. The driver stops all senders and drops their queues, cancels all timers but
	// TimerElection, removes all watches but the one on /controller, and forgets topics and queued deletions.
	Resigned struct{ Reason string }

	// TopicsKnown adds topics to the controller's known topics.
	TopicsKnown struct{ Topics []TopicRef }

	// TopicsForgotten removes topics from the known topics.
	TopicsForgotten struct{ Topics []TopicRef }

	// DeletionsQueued adds topics to those queued for deletion.
	DeletionsQueued struct{ Topics []string }

	// DeletionsEnded removes topics from those queued for deletion, because they are deleted or their marker was void.
	DeletionsEnded struct{ Topics []string }

	// DeletionsRefused lists markers that were removed because delete.topic.enable is false. The topics stay, and
	// requests that wait for their deletion must be answered.
	DeletionsRefused struct{ Markers []NodeRef }

	// Note is a line for the controller's log.
	Note struct {
		Level   NoteLevel
		Message string // a constant phrase
		// Attributes of the line; zero values are left out.
		Topic  string
		Broker cluster.BrokerID // NoBroker for none
		Detail string
	}

	// Transitions records state changes of partitions and replicas for the state-change log. It may be carried out
	// later than the effects after it.
	Transitions struct{ Records []Transition }

	// StartTimer feeds TimerFired after the given time. It replaces a running timer.
	StartTimer struct {
		Timer   TimerID
		AfterMs int64
	}

	// CancelTimer stops a timer. A TimerFired that is already queued may still arrive; it does no harm.
	CancelTimer struct{ Timer TimerID }
	// Continued says that the next effects are the rest of an earlier event, which has waited. It is only for people.
	Continued struct{ Event Event }

	// Answer answers the request that was Asked with the token.
	Answer struct {
		Token ReplyToken
		Reply Reply
	}
)

// TopicRef names one incarnation of a topic.
type TopicRef struct {
	Name string
	ID   cluster.TopicID
}

// NoteLevel is the level of a Note.
type NoteLevel uint8

// The levels: Warn for a degraded state that heals itself, Info for events that still matter a day later.
const (
	Debug NoteLevel = iota
	Info
	Warn
)

// TimerID names a timer; each exists once.
type TimerID uint8

// The core's timers.
const (
	// TimerElection delays the next election after a failed term. It runs while this broker is not the active
	// controller.
	TimerElection TimerID = iota + 1
	// TimerDeletionRetry retries failed topic deletions.
	TimerDeletionRetry
	// TimerPartitionRetry retries partitions whose state could not be written or read.
	TimerPartitionRetry
	// TimerPartitionRecovery ends the wait for absent replicas that may have more records than the present ones.
	TimerPartitionRecovery
	// TimerIncompleteReplicas asks replicas again whose logs may lack records, if a reassignment may wait for them.
	TimerIncompleteReplicas
	// TimerLeaderBalance checks the balance of leaders.
	TimerLeaderBalance
	// TimerHandover asks leaders again whether they can be replaced, and ends the wait for them.
	TimerHandover
)

// Watches. The driver turns each into the named event. Watches are persistent.
type (
	// Watch sets a watch before the effects after it are carried out.
	Watch struct{ Watched Watched }
	// Unwatch removes it. An event that is already queued may still arrive; it does no harm.
	Unwatch struct{ Watched Watched }
)

// Watched names the node, or the parent of the nodes, that a watch observes.
type Watched struct {
	Kind      WatchKind
	Topic     string           // WatchTopic, WatchPartition
	Partition int32            // WatchPartition
	Broker    cluster.BrokerID // WatchBroker
}

// WatchKind is a kind of node or of set of children.
type WatchKind uint8

// Watch kinds with the event each one feeds.
const (
	WatchController        WatchKind = iota + 1 // node /controller -> ControllerChange
	WatchBrokers                                // children of /brokers/ids -> BrokerChange
	WatchBroker                                 // node /brokers/ids/N -> BrokerModifications
	WatchTopics                                 // children of /brokers/topics -> TopicChange
	WatchTopic                                  // node /brokers/topics/T -> PartitionModifications
	WatchMarkers                                // children of /admin/delete_topics -> TopicDeletion
	WatchLogDirEvents                           // children of /log_dir_event_notification -> LogDirEventNotification
	WatchISRChanges                             // children of /isr_change_notification -> ISRChangeNotification
	WatchPreferredElection                      // node /admin/preferred_replica_election -> PreferredReplicaElection
	WatchPartition                              // node /brokers/topics/T/partitions/P/state -> ReassignmentISRChange
	WatchReassignments                          // node /admin/reassign_partitions -> PartitionReassignmentChange
)

// Effects on brokers. A sender delivers requests in order, one at a time, and repeats a request until it is answered or
// the sender is stopped (Kafka: ControllerChannelManager).
type (
	// StartSender opens the queue to a broker.
	StartSender struct{ Broker cluster.Broker }

	// StopSender closes the queue to a broker and drops its requests.
	StopSender struct{ Broker cluster.BrokerID }

	// SendLeaderAndISR tells a broker which partitions it leads and follows.
	SendLeaderAndISR struct {
		Target Target
		Topics []LeaderAndISRTopic
		// LiveLeaders are the live or shutting-down brokers that lead a partition of the request, by id; the driver
		// picks the endpoint of the inter-broker listener.
		LiveLeaders []cluster.Broker
	}

	// SendUpdateMetadata tells a broker the cluster's metadata.
	SendUpdateMetadata struct {
		Target Target
		// Update is shared by the requests to all brokers of one batch.
		Update *MetadataUpdate
	}

	// SendStopReplica tells a broker to stop replicas, and to delete some of them.
	SendStopReplica struct {
		Target Target
		Topics []StopReplicaTopic
	}
)

// Target is the head of a request to a broker.
type Target struct {
	Broker          cluster.BrokerID
	BrokerEpoch     cluster.BrokerEpoch
	Controller      cluster.BrokerID
	ControllerEpoch cluster.ControllerEpoch
}

// LeaderAndISRTopic is one topic of a SendLeaderAndISR.
type LeaderAndISRTopic struct {
	TopicRef
	Partitions []LeaderAndISRPartition
}

// LeaderAndISRPartition is one partition of a SendLeaderAndISR.
type LeaderAndISRPartition struct {
	Partition  int32
	State      cluster.LeaderAndISR
	Assignment cluster.ReplicaAssignment
	IsNew      bool
	// Chosen tells the leader to lead although its log may lack records. No other broker has these records, or they
	// were given up.
	Chosen  bool
	Grounds cluster.Election // only with Chosen
	// Handover tells the leader to acknowledge only records that its whole ISR has, until it gets the partition without
	// it. It is 0 for none.
	Handover HandoverID
}

// MetadataUpdate is the body of UpdateMetadata: the whole set of live brokers and a delta of partitions.
type MetadataUpdate struct {
	LiveBrokers []cluster.Broker // live and shutting-down brokers, by id
	Topics      []UpdateMetadataTopic
}

// UpdateMetadataTopic is one topic of a MetadataUpdate.
type UpdateMetadataTopic struct {
	TopicRef
	Partitions []UpdateMetadataPartition
}

// UpdateMetadataPartition is one partition of a MetadataUpdate. State.Leader is cluster.LeaderDuringDelete, with leader
// epoch and partition epoch 0, when its topic is queued for deletion.
type UpdateMetadataPartition struct {
	Partition       int32
	State           cluster.LeaderAndISR
	Replicas        []cluster.BrokerID
	OfflineReplicas []cluster.BrokerID
}

// StopReplicaTopic is one topic of a SendStopReplica. The id is not sent; it identifies the incarnation when the reply
// arrives.
type StopReplicaTopic struct {
	TopicRef
	Partitions []StopReplicaPartition
}

// StopReplicaPartition is one partition of a SendStopReplica.
type StopReplicaPartition struct {
	Partition   int32
	LeaderEpoch cluster.LeaderEpoch // LeaderEpochDuringDelete, NoLeaderEpoch or an epoch
	Delete      bool
	// ForTopicDeletion is not sent. When the reply arrives, it distinguishes the deletion of a queued topic's replica
	// from the removal of a stray.
	ForTopicDeletion bool
}

// Store asks for one operation on the metadata store. It is always the last effect of a Step. The driver always
// feeds the StoreResult with the same token next, before all queued events.
type Store struct {
	Token Token
	// DelayMs is the pause before the operation, as back-off after Unavailable or UnknownOutcome.
	DelayMs int64
	// Fenced makes the write conditional on version ZkVersion of /controller_epoch. Reads and the operations of the
	// election are not fenced.
	Fenced    bool
	ZkVersion int32
	Op        StoreOp
}

// StoreOp is an operation on the metadata store, in the controller's terms.
type StoreOp interface{ storeOp() }

// Operations of the election. Only DeleteController is fenced.
type (
	// ReadController reads /controller. Result: ControllerRead.
	ReadController struct{}
	// ReadControllerEpoch reads /controller_epoch. Result: ControllerEpochRead.
	ReadControllerEpoch struct{}
	// CreateControllerEpoch creates /controller_epoch with 0, or reads it if it exists. Result: ControllerEpochRead.
	CreateControllerEpoch struct{}
	// Elect atomically creates the ephemeral /controller and sets /controller_epoch at the version. Result:
	// ElectResult.
	Elect struct {
		Broker  cluster.BrokerID
		At      Time // written into /controller
		Epoch   cluster.ControllerEpoch
		Version int32 // expected data version of /controller_epoch
	}
	// DeleteController removes /controller, fenced. Result: Written with one item.
	DeleteController struct{}
)

// Reads.
type (
	// ReadBrokers reads all registrations. Result: BrokersRead.
	ReadBrokers struct{}
	// ReadTopicNames lists the topics. Result: TopicNamesRead.
	ReadTopicNames struct{}
	// ReadTopics reads topic nodes. Result: TopicsRead.
	ReadTopics struct{ Names []string }
	// ReadPartitionStates reads partition states; an absent one is ItemNoNode. Result: StatesRead.
	ReadPartitionStates struct{ Partitions []cluster.TopicPartition }
	// ReadDeletionMarkers reads the children of /admin/delete_topics. Result: MarkersRead.
	ReadDeletionMarkers struct{}
	// ReadTopicConfigs reads topic configurations, and the stored defaults of some brokers. Result: TopicConfigsRead.
	ReadTopicConfigs struct {
		Topics  []string
		Brokers []cluster.BrokerID
	}
	// ReadLogDirEvents reads log dir notifications. Result: LogDirEventsRead.
	ReadLogDirEvents struct{}
	// ReadISRChanges reads ISR change notifications. Result: ISRChangesRead.
	ReadISRChanges struct{}
	// ReadFeatures reads /feature. Result: FeaturesRead.
	ReadFeatures struct{}
	// ReadProducerIDBlock reads /latest_producer_id_block. Result: ProducerIDBlockRead.
	ReadProducerIDBlock struct{}
	// ReadReassignments reads /admin/reassign_partitions. Result: ReassignmentsRead.
	ReadReassignments struct{}
	// ReadPreferredElection reads /admin/preferred_replica_election. Result: PreferredElectionRead.
	ReadPreferredElection struct{}
)

// Writes. All are fenced. Each item succeeds or fails on its own.
type (
	// EnsureFeatures creates /feature for the inter-broker protocol version if it is absent, and enables it if it is
	// disabled. Result: FeaturesRead with the state afterwards.
	EnsureFeatures struct{}

	// SetFeatures replaces the finalized levels in /feature at the version; -1 creates it. Result: Written with one
	// item.
	SetFeatures struct {
		Levels  map[string]int16
		Version int32
	}

	// CreatePartitionStates creates the state nodes, each after its parents T/partitions and T/partitions/P (those may
	// exist). Result: Written; ItemExists carries the state found, ItemNoNode means that the topic node is gone
	// or belongs to another incarnation.
	CreatePartitionStates struct {
		States []PartitionStateWrite
		Topics []NodeRef // the topics of States, each once
	}

	// SetPartitionStates sets state nodes, each expected at the version State.PartitionEpoch. Result: Written.
	SetPartitionStates struct{ States []PartitionStateWrite }

	// SetTopics rewrites topic nodes at the expected data version, if they have the creation id: a topic that was
	// deleted and created again by hand can be at the same version. Result: Written.
	SetTopics struct{ Topics []TopicWrite }

	// DeleteTopicTrees removes /brokers/topics/T with everything below, if the topic node has the creation id (an
	// absent node is ItemOK; another incarnation is ItemConflict and stays). Not atomic: a part may be gone after a
	// failure. Result: Written.
	DeleteTopicTrees struct{ Topics []NodeRef }

	// DeleteTopicConfigs removes /config/topics/T; an absent node is ItemOK. Result: Written.
	DeleteTopicConfigs struct{ Topics []string }

	// DeleteMarkers removes /admin/delete_topics/T if it has the creation id (absent is ItemOK). Result: Written.
	DeleteMarkers struct{ Markers []NodeRef }

	// RecordLeftovers records replicas that absent brokers must remove, in addition to those already recorded. Result:
	// Written.
	RecordLeftovers struct{ Leftovers []Leftover }

	// RecordDeletedTopics records topics with their settings before their deletion. An existing record of the same
	// deletion stays. Result: Written.
	RecordDeletedTopics struct{ Topics []DeletedTopic }

	// ForgetKlammBrokers removes brokers from those known to run klamm; an absent one is ItemOK. Result: Written.
	ForgetKlammBrokers struct{ Brokers []cluster.BrokerID }

	// DeleteLogDirEvents removes notifications by name, or all of them if Names is nil. Result: Written with one item.
	DeleteLogDirEvents struct{ Names []string }

	// DeleteISRChanges removes notifications by name, or all of them if Names is nil. Result: Written with one item.
	DeleteISRChanges struct{ Names []string }

	// SetReassignments rewrites /admin/reassign_partitions at the version; without targets it removes the node. Result:
	// Written with one item.
	SetReassignments struct {
		Targets []ReassignmentTarget
		Version int32
	}

	// DeletePreferredElection removes /admin/preferred_replica_election at the version; absent is ItemOK. Result:
	// Written with one item.
	DeletePreferredElection struct{ Version int32 }

	// SetProducerIDBlock sets /latest_producer_id_block at the expected version. Result: Written with one item.
	SetProducerIDBlock struct {
		Block   ProducerIDBlock
		Version int32
	}
)

// PartitionStateWrite is a partition state to write.
type PartitionStateWrite struct {
	cluster.TopicPartition
	State cluster.LeaderAndISR
}

// TopicWrite is a topic node to write: the whole assignment, with both maps of a reassignment, and the id.
type TopicWrite struct {
	TopicRef
	Czxid      int64 // expected creation id
	Version    int32 // expected data version
	Partitions []PartitionAssignment
}

// NodeRef names a node of a topic by the topic and the node's creation id. AnyCzxid matches every id.
type NodeRef struct {
	Topic string
	Czxid int64
}

// Leftover lists replicas of one topic that an absent broker must remove when it returns, because the topic's deletion
// ended or a reassignment moved the partitions away.
type Leftover struct {
	Broker cluster.BrokerID
	TopicRef
	Partitions []int32 // ascending
	At         Time
}

// AnyCzxid in a NodeRef matches every creation id.
const AnyCzxid int64 = -1

// Transition is one line of the state-change log. It concerns a replica, or the partition if Replica is NoBroker.
type Transition struct {
	cluster.TopicPartition
	Replica cluster.BrokerID
	// Strategy is that of an election, also of a failed one. It is 0 for all other transitions.
	Strategy ElectionStrategy
	// From and To are the names of the states.
	From, To string
	// State is the partition's new leadership if an election or initialisation changed it.
	State *cluster.LeaderAndISR
	// Err is the reason if the transition did not take place.
	Err string
}

// HasFailed is false for an election that only waits for the reports of its replicas, as all do after a restore.
func (t *Transition) HasFailed() bool { return t.Err != "" && t.Err != string(waitsForAnswers) }

func (Elected) effect()            {}
func (ActiveController) effect()   {}
func (Resigned) effect()           {}
func (TopicsKnown) effect()        {}
func (TopicsForgotten) effect()    {}
func (DeletionsQueued) effect()    {}
func (DeletionsEnded) effect()     {}
func (DeletionsRefused) effect()   {}
func (Note) effect()               {}
func (Transitions) effect()        {}
func (StartTimer) effect()         {}
func (CancelTimer) effect()        {}
func (Continued) effect()          {}
func (Answer) effect()             {}
func (Watch) effect()              {}
func (Unwatch) effect()            {}
func (StartSender) effect()        {}
func (StopSender) effect()         {}
func (SendLeaderAndISR) effect()   {}
func (SendUpdateMetadata) effect() {}
func (SendStopReplica) effect()    {}
func (Store) effect()              {}

func (ReadController) storeOp()          {}
func (ReadControllerEpoch) storeOp()     {}
func (CreateControllerEpoch) storeOp()   {}
func (Elect) storeOp()                   {}
func (DeleteController) storeOp()        {}
func (ReadBrokers) storeOp()             {}
func (ReadTopicNames) storeOp()          {}
func (ReadTopics) storeOp()              {}
func (ReadPartitionStates) storeOp()     {}
func (ReadDeletionMarkers) storeOp()     {}
func (ReadTopicConfigs) storeOp()        {}
func (ReadLogDirEvents) storeOp()        {}
func (ReadISRChanges) storeOp()          {}
func (ReadProducerIDBlock) storeOp()     {}
func (ReadReassignments) storeOp()       {}
func (SetReassignments) storeOp()        {}
func (EnsureFeatures) storeOp()          {}
func (ReadFeatures) storeOp()            {}
func (SetFeatures) storeOp()             {}
func (CreatePartitionStates) storeOp()   {}
func (SetPartitionStates) storeOp()      {}
func (SetTopics) storeOp()               {}
func (DeleteTopicTrees) storeOp()        {}
func (DeleteTopicConfigs) storeOp()      {}
func (DeleteMarkers) storeOp()           {}
func (RecordLeftovers) storeOp()         {}
func (RecordDeletedTopics) storeOp()     {}
func (ForgetKlammBrokers) storeOp()      {}
func (DeleteLogDirEvents) storeOp()      {}
func (DeleteISRChanges) storeOp()        {}
func (SetProducerIDBlock) storeOp()      {}
func (ReadPreferredElection) storeOp()   {}
func (DeletePreferredElection) storeOp() {}
