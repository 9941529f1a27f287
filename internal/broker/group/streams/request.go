package streams

import (
	"klamm/internal/broker/group"
	"klamm/internal/broker/group/epochs"
	"klamm/internal/protocol/cluster"
)

// Heartbeat joins a group, stays in it or leaves it. A field that is nil means "as before". The core keeps and reorders
// the slices. Result: HeartbeatResult.
type Heartbeat struct {
	group.KindEvent
	Token                group.Token
	Group, MemberID      string
	Epoch                int32 // see package epochs
	InstanceID, Rack     *string
	ClientID, ClientHost string
	RebalanceTimeoutMs   int32 // -1 for "as before"
	Topology             *Topology
	Owned                Assignment // all lists are nil, or none
	Process              *string
	Endpoint             *Endpoint
	Tags                 []KeyValue
	Offsets, EndOffsets  []TaskOffset
	EndpointEpoch        int32 // of the last Endpoints that the member got
	Shutdown             bool  // asks all members to stop
	KnowsMissingTags     bool  // the client understands the status MissingClientTags
}

// Endpoint is the address at which a process answers interactive queries.
type Endpoint struct {
	Host string
	Port uint16
}

// HeartbeatResult is the result of Heartbeat.
type HeartbeatResult struct {
	Err                   cluster.APIError
	MemberID              string
	Epoch                 int32
	IntervalMs            int32
	TaskOffsetIntervalMs  int32
	AcceptableRecoveryLag int64
	Statuses              []Status
	Assignment            *Assignment // nil for "as before"
	EndpointEpoch         int32
	Endpoints             []EndpointPartitions // nil for "as before"
	// Errand, unless it is nil, is for the caller.
	Errand *Errand
}

// Status tells a member about a condition of its group.
type Status struct {
	Code   StatusCode
	Detail string
}

// StatusCode has the protocol's values.
type StatusCode int8

// The statuses. Kafka Streams ends on IncorrectlyPartitionedTopics, and after two heartbeats on MissingSourceTopics.
const (
	StaleTopology StatusCode = iota
	MissingSourceTopics
	IncorrectlyPartitionedTopics
	MissingInternalTopics
	ShutdownApplication
	AssignmentDelayed
	MissingClientTags
)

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
func (e *Heartbeat) check() *cluster.APIError {
	if err := epochs.CheckNames(e.Group, e.MemberID, e.InstanceID, e.Rack); err != nil {
		return err
	}
	switch {
	case e.Epoch == epochs.Join:
		return e.checkJoin()
	case e.Epoch == epochs.Pause && e.InstanceID == nil:
		return epochs.Invalid("InstanceId can't be null.")
	case e.Epoch < epochs.Pause:
		return epochs.Refuse(cluster.InvalidRequest, "MemberEpoch is %d, but must be greater than or equal to -2.", e.Epoch)
	case (e.Owned[Active] == nil) != (e.Owned[Standby] == nil), (e.Owned[Active] == nil) != (e.Owned[Warmup] == nil):
		return epochs.Invalid("If one task-type is non-null, all must be non-null.")
	case e.Topology != nil:
		return epochs.Invalid("Topology can only be provided when (re-)joining.")
	}
	return nil
}

func (e *Heartbeat) checkJoin() *cluster.APIError {
	if e.RebalanceTimeoutMs == -1 {
		return epochs.Invalid("RebalanceTimeoutMs must be provided in first request.")
	}
	for role, field := range [roles]string{"ActiveTasks", "StandbyTasks", "WarmupTasks"} {
		if e.Owned[role] == nil || len(e.Owned[role]) > 0 {
			return epochs.Invalid(field + " must be empty when (re-)joining.")
		}
	}
	if e.Topology == nil {
		return epochs.Invalid("Topology must be non-null when (re-)joining.")
	}
	return e.Topology.check()
}

// instance returns the instance id, or "".
func (e *Heartbeat) instance() string { return epochs.Or(e.InstanceID, "") }
