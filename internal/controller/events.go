package controller

import (
	"fmt"
	"reflect"

	"klamm/internal/protocol/cluster"
)

// eventKind is the name and the handling of one type of event. To add an event, define its type and handler and add a
// row to eventKinds.
type eventKind struct {
	// of identifies the type: it is the reflect.Type of the event, or of the Request in an Asked, or the TimerID of a
	// timer.
	of any
	// name is Kafka's name of the event, if Kafka has it.
	name string
	// state is the ControllerState while the event is handled.
	state ControllerState
	// handle is the handler. Its error ends the term, see settle.
	handle func(*Core, Event) error
	// anytime marks events that are also handled while this broker is not the active controller.
	anytime bool
	// change marks events that only report a possible change. Their handlers read the present state. So one waiting
	// event is enough, and the handler can be repeated.
	change bool
	// refusal is the reply to a request while this broker is not the active controller, or if its handler ends early;
	// nil for other events.
	refusal Reply
}

// Requests that are not handled get one of these errors.
const (
	notController   = cluster.NotController
	staleController = cluster.StaleControllerEpoch // Kafka: ControllerMovedException
)

// eventKinds returns all kinds of events.
func eventKinds() []*eventKind {
	return []*eventKind{
		// Start and end of the controller, of its session and of its terms.
		anytime(event("Startup", StateControllerChange, (*Core).handleStartup)),
		anytime(change("ControllerChange", StateControllerChange, (*Core).handleControllerChange)),
		anytime(event("Expire", StateControllerChange, (*Core).handleExpire)),
		anytime(event("RegisterBrokerAndReelect", StateControllerChange, (*Core).handleRegisterBrokerAndReelect)),
		anytime(event("ShutdownEventThread", StateControllerShutdown, (*Core).handleShutdown)),
		anytime(timer(TimerElection, "ElectionRetry", StateControllerChange, (*Core).handleElectionTimer)),

		// New settings of the broker.
		anytime(event("UncleanLeaderElectionEnable", StateUncleanLeaderElectionEnable, (*Core).handleUncleanLeaderElectionEnable)),
		anytime(event("TopicDeletionEnable", StateTopicDeletion, (*Core).handleTopicDeletionEnable)),
		anytime(event("TrashRetention", StateTopicDeletion, (*Core).handleTrashRetention)),
		event("TopicUncleanLeaderElectionEnable", StateTopicUncleanLeaderElectionEnable, (*Core).handleTopicUncleanLeaderElectionEnable),

		// Watches.
		change("BrokerChange", StateBrokerChange, (*Core).handleBrokerChange),
		change("BrokerModifications", StateBrokerChange, (*Core).handleBrokerModifications),
		event("BrokerBehind", StateBrokerChange, (*Core).handleBrokerBehind),
		event("BrokerUnreachable", StateBrokerChange, (*Core).handleBrokerUnreachable),
		change("TopicChange", StateTopicChange, (*Core).handleTopicChange),
		change("PartitionModifications", StateTopicChange, (*Core).handlePartitionModifications),
		change("TopicDeletion", StateTopicDeletion, (*Core).handleTopicDeletion),
		change("LogDirEventNotification", StateLogDirChange, (*Core).handleLogDirEventNotification),
		change("IsrChangeNotification", StateISRChange, (*Core).handleISRChangeNotification),
		change("PartitionReassignmentIsrChange", StateAlterPartitionReassignment, (*Core).handleReassignmentISRChange),
		change("ZkPartitionReassignment", StateAlterPartitionReassignment, (*Core).handlePartitionReassignment),
		change("ReplicaLeaderElection", StateManualLeaderBalance, (*Core).handlePreferredReplicaElection),

		// Replies of brokers.
		event("LeaderAndIsrResponseReceived", StateLeaderAndISRResponseReceived, (*Core).handleLeaderAndISRReply),
		event("UpdateMetadataResponseReceived", StateUpdateMetadataResponseReceived, (*Core).handleUpdateMetadataReply),
		event("TopicDeletionStopReplicaResponseReceived", StateTopicDeletion, (*Core).handleStopReplicaReply),

		// Requests, each with its refusal.
		request("AlterPartitionReceived", StateISRChange, (*Core).handleAlterPartition, AlterPartitionResult{Err: notController}),
		request("AllocateProducerIds", StateIdle, (*Core).handleAllocateProducerIDs, AllocateProducerIDsResult{Err: notController}),
		request("FinishDeletion", StateTopicDeletion, (*Core).handleFinishDeletion, FinishDeletionResult{Err: notController}),
		request("CountReplicas", StateIdle, (*Core).handleCountReplicas, CountReplicasResult{Err: notController}),
		request("ControlledShutdown", StateControlledShutdown, (*Core).handleControlledShutdown, ControlledShutdownResult{Err: staleController}),
		request("ApiPartitionReassignment", StateAlterPartitionReassignment, (*Core).handleAlterPartitionReassignments,
			AlterPartitionReassignmentsResult{Err: notController}),
		request("ListPartitionReassignments", StateListPartitionReassignment, (*Core).handleListPartitionReassignments,
			ListPartitionReassignmentsResult{Err: notController}),
		request("ReplicaLeaderElection", StateManualLeaderBalance, (*Core).handleElectLeaders, ElectLeadersResult{Err: notController}),
		request("UpdateFeatures", StateUpdateFeatures, (*Core).handleUpdateFeatures, UpdateFeaturesResult{Err: notController, Version: -1}),

		// Timers.
		timer(TimerDeletionRetry, "DeletionRetry", StateTopicDeletion, (*Core).retryDeletions),
		timer(TimerPartitionRetry, "PartitionRetry", StateBrokerChange, (*Core).retryPartitions),
		timer(TimerPartitionRecovery, "PartitionRecovery", StateBrokerChange, (*Core).recoverLate),
		timer(TimerIncompleteReplicas, "IncompleteReplicas", StateAlterPartitionReassignment, (*Core).askIncompleteAgain),
		timer(TimerLeaderBalance, "AutoPreferredReplicaLeaderElection", StateAutoLeaderBalance, (*Core).balanceLeaders),
		timer(TimerHandover, "Handover", StateManualLeaderBalance, (*Core).askLeadersAgain),
	}
}

func event[E Event](name string, state ControllerState, handle func(*Core, E) error) *eventKind {
	return &eventKind{of: reflect.TypeFor[E](), name: name, state: state,
		handle: func(c *Core, ev Event) error { return handle(c, ev.(E)) }}
}

func change[E Event](name string, state ControllerState, handle func(*Core, E) error) *eventKind {
	k := event(name, state, handle)
	k.change = true
	return k
}

func request[R Request](name string, state ControllerState, handle func(*Core, R) error, refusal Reply) *eventKind {
	return &eventKind{of: reflect.TypeFor[R](), name: name, state: state, refusal: refusal,
		handle: func(c *Core, ev Event) error { return handle(c, ev.(Asked).Request.(R)) }}
}

func timer(id TimerID, name string, state ControllerState, handle func(*Core) error) *eventKind {
	return &eventKind{of: id, name: name, state: state, handle: func(c *Core, _ Event) error { return handle(c) }}
}

func anytime(k *eventKind) *eventKind {
	k.anytime = true
	return k
}

// kindByEvent holds the eventKinds by their of field. init fills it, because handlers may repeat events and therefore
// refer to it.
var kindByEvent = map[any]*eventKind{}

func init() {
	for _, k := range eventKinds() {
		if kindByEvent[k.of] != nil {
			panic(fmt.Sprintf("controller: two kinds of event %v", k.of))
		}
		kindByEvent[k.of] = k
	}
}

// kindOf returns the kind of an event, or an eventKind without a handler if the event is not in the table.
func kindOf(ev Event) *eventKind {
	var of any = reflect.TypeOf(ev)
	switch ev := ev.(type) {
	case Asked:
		of = reflect.TypeOf(ev.Request)
	case TimerFired:
		of = ev.Timer
	}
	if k := kindByEvent[of]; k != nil {
		return k
	}
	return &eventKind{name: "Event"}
}

// StateOf returns the state in which an event is handled, or StateIdle if it has none.
func StateOf(ev Event) ControllerState { return kindOf(ev).state }

// IsChange reports whether an event only reports a possible change. One waiting event of a value is then enough. Such
// events are comparable.
func IsChange(ev Event) bool { return kindOf(ev).change }

// Describe returns the name of an event, Kafka's if it has one, and the topic or broker that it is about, if any.
func Describe(ev Event) (name, detail string) {
	var subject any = ev
	if a, ok := ev.(Asked); ok {
		subject = a.Request
	}
	if d, ok := subject.(interface{ detail() string }); ok {
		detail = d.detail()
	}
	return kindOf(ev).name, detail
}

// Preempted returns the answer to a request that the driver drops, because the session has expired or the broker stops.
// It reports false for other events.
func Preempted(ev Event) (Answer, bool) {
	if a, ok := ev.(Asked); ok {
		return Answer{a.Token, kindOf(ev).refusal}, true
	}
	return Answer{}, false
}
