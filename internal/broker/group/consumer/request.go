package consumer

import (
	"slices"
	"strings"

	"klamm/internal/broker/group"
	"klamm/internal/broker/group/assign"
	"klamm/internal/broker/group/epochs"
	"klamm/internal/protocol/cluster"
)

// The epochs of a Heartbeat with a meaning of their own.
const (
	JoinEpoch  = epochs.Join
	LeaveEpoch = epochs.Leave
	PauseEpoch = epochs.Pause
)

// Heartbeat joins a group, stays in it or leaves it. A field that is nil means "as before". The core keeps and reorders
// the slices. Result: HeartbeatResult.
type Heartbeat struct {
	group.KindEvent
	Token                group.Token
	Group, MemberID      string
	Epoch                int32
	InstanceID, Rack     *string
	ClientID, ClientHost string
	RebalanceTimeoutMs   int32 // -1 for "as before"
	Topics               []string
	Regex                *string // "" for none
	Assignor             *string
	Owned                []assign.Partition
	// MayDescribe tells which topics the member's pattern can match. The core keeps it. nil allows all.
	MayDescribe func(topic string) bool
}

// HeartbeatResult is the result of Heartbeat.
type HeartbeatResult struct {
	Err        cluster.APIError
	MemberID   string
	Epoch      int32
	IntervalMs int32
	Assignment []assign.Partition // sorted; nil for "as before"
}

// GroupID implements group.Request.
func (e Heartbeat) GroupID() string { return e.Group }

// WithToken implements group.Request.
func (e Heartbeat) WithToken(t group.Token) group.Request { e.Token = t; return e }

// ReplyToken implements group.KindRequest.
func (e Heartbeat) ReplyToken() group.Token { return e.Token }

// Refusal implements group.KindRequest.
func (e Heartbeat) Refusal(code cluster.ErrorCode) any {
	return HeartbeatResult{Err: epochs.Refusal(code)}
}

// check returns the first fault of the request that does not depend on its group. The messages are Kafka's.
func (e *Heartbeat) check(assignors []string) *cluster.APIError {
	if err := epochs.CheckNames(e.Group, e.MemberID, e.InstanceID, e.Rack); err != nil {
		return err
	}
	switch {
	case e.Epoch == JoinEpoch && e.RebalanceTimeoutMs == -1:
		return epochs.Invalid("RebalanceTimeoutMs must be provided in first request.")
	case e.Epoch == JoinEpoch && (e.Owned == nil || len(e.Owned) > 0):
		return epochs.Invalid("TopicPartitions must be empty when (re-)joining.")
	case e.Epoch == JoinEpoch && e.Topics == nil && e.Regex == nil:
		return epochs.Invalid("Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining.")
	case e.Epoch < PauseEpoch:
		return epochs.Invalid("MemberEpoch is invalid.")
	case e.Assignor != nil && !slices.Contains(assignors, *e.Assignor):
		return epochs.Refuse(cluster.UnsupportedAssignor, "ServerAssignor %s is not supported. Supported assignors: %s.",
			*e.Assignor, strings.Join(assignors, ", "))
	}
	return nil
}

// isFull reports whether the request has all fields, as after an error. Its answer then has all fields, too.
func (e *Heartbeat) isFull() bool {
	return e.RebalanceTimeoutMs != -1 && (e.Topics != nil || e.Regex != nil) && e.Owned != nil
}

// instance returns the instance id, or "".
func (e *Heartbeat) instance() string { return epochs.Or(e.InstanceID, "") }

// Describe reads a consumer group. Result: Description.
type Describe struct {
	group.KindEvent
	Token group.Token
	Group string
}

// GroupID implements group.Request.
func (e Describe) GroupID() string { return e.Group }

// WithToken implements group.Request.
func (e Describe) WithToken(t group.Token) group.Request { e.Token = t; return e }

// ReplyToken implements group.KindRequest.
func (e Describe) ReplyToken() group.Token { return e.Token }

// Refusal implements group.KindRequest.
func (e Describe) Refusal(code cluster.ErrorCode) any {
	return Description{Err: cluster.APIError{Code: code}, Group: e.Group}
}
