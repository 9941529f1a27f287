package klammapi

import (
	"fmt"
	"strings"
	"time"
)

// TransitionsPath is the request for Transitions. Its body is a TransitionsQuery.
const TransitionsPath = "/controller/transitions"

// StepsMax limits the steps of one answer.
const StepsMax = 10_000

// TransitionsQuery selects a part of the controller's history.
type TransitionsQuery struct {
	Topic string `json:"topic,omitempty"` // "" for all that the client may describe
	Steps int    `json:"steps,omitempty"` // only so many of the newest; 0 for StepsMax
	// Epoch and After are Epoch and Last of an earlier answer, to get only what has happened since.
	Epoch int32 `json:"epoch,omitempty"`
	After int64 `json:"after,omitempty"`
}

// Transitions is what the controller has lately done with partitions and replicas, and their present states.
type Transitions struct {
	Controller int32     `json:"controller"`
	Epoch      int32     `json:"epoch"`
	Since      time.Time `json:"since"` // its election, at which the history begins
	Last       int64     `json:"last"`  // see TransitionsQuery.After
	// DroppedUntil is set if the history has lost steps that the query might select. It is the time of the last one.
	DroppedUntil time.Time `json:"droppedUntil,omitzero"`
	// Truncated is set if the history has earlier steps than the answer.
	Truncated  bool           `json:"truncated,omitempty"`
	Events     []HandledEvent `json:"events"` // the oldest first
	Partitions StateMachine   `json:"partitionStates"`
	Replicas   StateMachine   `json:"replicaStates"`
	Queued     []QueuedTopic  `json:"queuedForDeletion,omitempty"` // by name
}

// QueuedTopic is the state of a topic that is queued for deletion. Unlike ReplicaDeletionIneligible, which a replica
// leaves at once, the ineligibility of a topic lasts as long as its deletion waits.
type QueuedTopic struct {
	Topic    string   `json:"topic"`
	Eligible bool     `json:"eligible"`
	Reasons  []string `json:"reasons,omitempty"` // why it is ineligible
	// CancelledReassignments counts the partitions that were being reassigned when the deletion began.
	CancelledReassignments int `json:"cancelledReassignments,omitempty"`
}

// String describes the state in sentences.
func (q QueuedTopic) String() string {
	text := "Topic " + q.Topic + " is queued for deletion, and "
	switch {
	case q.Eligible:
		text += "eligible."
	case len(q.Reasons) == 0:
		text += "ineligible until its next attempt."
	default:
		text += "ineligible: " + strings.Join(q.Reasons, "; ") + "."
	}
	switch n := q.CancelledReassignments; {
	case n == 1:
		text += " The deletion has cancelled the reassignment of 1 partition."
	case n > 1:
		text += fmt.Sprintf(" The deletion has cancelled the reassignments of %d partitions.", n)
	}
	return text
}

// Gap returns a sentence about what is missing before the first event, or "". clock formats a time.
func (t *Transitions) Gap(clock func(time.Time) string) string {
	switch {
	case t.Truncated:
		return "Earlier transitions are left out, because there are too many to show."
	case !t.DroppedUntil.IsZero():
		return "The controller's history is full. It has dropped transitions up to " + clock(t.DroppedUntil) + "."
	}
	return ""
}

// Beginning returns a sentence about the start of the history.
func (t *Transitions) Beginning(clock func(time.Time) string) string {
	text := fmt.Sprintf("Broker %d became the controller at %s, in epoch %d.", t.Controller, clock(t.Since), t.Epoch)
	if t.Epoch > 1 {
		text += " The history of earlier controllers is gone."
	}
	return text
}

// StateMachine has the states of partitions, or of replicas. The first is the initial one.
type StateMachine []MachineState

// MachineState is a state under Kafka's name.
type MachineState struct {
	Name          string   `json:"name"`
	Count         int      `json:"count"`
	ValidPrevious []string `json:"validPrevious"`
}

// String lists the states that are in use, such as "2 OnlineReplica, 1 OfflineReplica".
func (m StateMachine) String() string {
	var used []string
	for _, s := range m {
		if s.Count > 0 {
			used = append(used, fmt.Sprint(s.Count, " ", s.Name))
		}
	}
	return strings.Join(used, ", ")
}

// HandledEvent is an event of the controller with its steps, in order.
type HandledEvent struct {
	At     time.Time `json:"at"`
	Name   string    `json:"name"`
	Detail string    `json:"detail,omitempty"` // the broker that it is about
	Steps  []Step    `json:"steps"`
}

// StepKind tells transitions and requests apart.
type StepKind string

// The kinds of steps.
const (
	PartitionStep StepKind = "partition"
	ReplicaStep   StepKind = "replica"
	RequestStep   StepKind = "request"
)

// Step is a transition or a request that is the same for some partitions of a topic.
type Step struct {
	Kind       StepKind    `json:"kind"`
	Topic      string      `json:"topic"`
	Partitions []int32     `json:"partitions"`
	Brokers    []int32     `json:"brokers,omitempty"` // of the replica, or those that get the request
	From       string      `json:"from,omitempty"`
	To         string      `json:"to,omitempty"`
	Strategy   string      `json:"strategy,omitempty"` // of an election, under Kafka's name
	Error      string      `json:"error,omitempty"`    // why the transition did not take place
	Request    string      `json:"request,omitempty"`
	Delete     bool        `json:"delete,omitempty"` // the request deletes the replica, or the topic's metadata
	Leadership *Leadership `json:"leadership,omitempty"`
}

// Leadership is the leader of a partition, or -1, with its ISR.
type Leadership struct {
	Leader int32   `json:"leader"`
	ISR    []int32 `json:"isr"`
}

// Subject names the partitions or replicas, such as "orders-0..5,8 on broker 2".
func (s Step) Subject() string {
	var runs []string
	for rest := s.Partitions; len(rest) > 0; {
		n := 1
		for n < len(rest) && rest[n] == rest[n-1]+1 {
			n++
		}
		if n > 2 {
			runs = append(runs, fmt.Sprintf("%d..%d", rest[0], rest[n-1]))
		} else {
			runs = append(runs, withCommas(rest[:n]))
		}
		rest = rest[n:]
	}
	text := s.Topic + "-" + strings.Join(runs, ",")
	if s.Kind == ReplicaStep {
		text += " on broker " + withCommas(s.Brokers)
	}
	return text
}

// Action describes the transition or the request.
func (s Step) Action() string {
	text := s.From + " -> " + s.To
	if s.Kind == RequestStep {
		noun := "broker"
		if len(s.Brokers) > 1 {
			noun = "brokers"
		}
		text = fmt.Sprintf("%s to %s %s", s.Request, noun, withCommas(s.Brokers))
	}
	if s.Strategy != "" {
		text += " by strategy " + s.Strategy
	}
	switch l := s.Leadership; {
	case s.Error != "":
		return text + " not done: " + s.Error
	case s.Delete:
		return text + " (delete)"
	case l == nil:
		return text
	case l.Leader < 0:
		return text + " (no leader)"
	default:
		return fmt.Sprintf("%s (leader %d, ISR %s)", text, l.Leader, withCommas(l.ISR))
	}
}

func withCommas(numbers []int32) string {
	words := make([]string, len(numbers))
	for i, n := range numbers {
		words[i] = fmt.Sprint(n)
	}
	return strings.Join(words, ",")
}
