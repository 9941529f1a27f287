package api

import (
	"context"
	"crypto/rand"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/group/assign"
	"klamm/internal/broker/group/consumer"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
)

// ConsumerGroupHeartbeat, key 68, versions 0-1. A member of the consumer protocol (KIP-848) joins, stays and leaves
// with it, and gets its partitions. It needs READ on the group, and DESCRIBE on each topic that it names. A pattern
// only matches topics that the member may DESCRIBE.
//
//	v0  a member can join without an id, and gets one
//	v1  patterns; the member chooses its id
func (h *Handlers) handleConsumerGroupHeartbeat(_ context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.ConsumerGroupHeartbeatRequest)
	answer := func(res consumer.HeartbeatResult) { r.Respond(consumerHeartbeatAnswer(req, &res), 0) }
	if !h.allowed(r, acl.Read, acl.Group, req.Group) {
		answer(consumer.HeartbeatResult{Err: groupDenied})
		return
	}
	for _, topic := range req.SubscribedTopicNames {
		if !h.allowed(r, acl.Describe, acl.Topic, topic) {
			answer(consumer.HeartbeatResult{Err: topicDenied})
			return
		}
	}
	e := consumer.Heartbeat{Group: req.Group, MemberID: req.MemberID, Epoch: req.MemberEpoch, InstanceID: req.InstanceID, Rack: req.RackID,
		ClientID: r.ClientID, ClientHost: "/" + r.Conn.RemoteHost(), RebalanceTimeoutMs: req.RebalanceTimeoutMillis,
		Topics: req.SubscribedTopicNames, Regex: req.SubscribedTopicRegex, Assignor: req.ServerAssignor, Owned: ownedPartitions(req.Topics)}
	if req.Version == 0 && e.MemberID == "" && e.Epoch == consumer.JoinEpoch {
		e.MemberID = rand.Text()
	}
	if a := h.d.Authorizer; a != nil {
		principal, host := r.Conn.Principal(), r.Conn.RemoteHost() // the group keeps the function, but must not keep r
		e.MayDescribe = func(topic string) bool { return a.Allows(principal, host, acl.Describe, acl.Topic, topic) }
	}
	askGroup(h.d.Groups, r.Conn.Client(), e, func(res consumer.HeartbeatResult) {
		if code := takeForMember(r, len(res.Assignment)*assignedPartitionBytes); code != cluster.None {
			res = consumer.HeartbeatResult{Err: cluster.APIError{Code: code}}
		}
		answer(res)
	})
}

// assignedPartitionBytes is the approximate memory of a partition in an assignment while the answer is made.
const assignedPartitionBytes = 32

// ownedPartitions returns nil only for nil.
func ownedPartitions(topics []kmsg.ConsumerGroupHeartbeatRequestTopic) []assign.Partition {
	if topics == nil {
		return nil
	}
	owned := []assign.Partition{}
	for _, t := range topics {
		for _, p := range t.Partitions {
			owned = append(owned, assign.Partition{Topic: t.TopicID, Index: p})
		}
	}
	return owned
}

func consumerHeartbeatAnswer(req *kmsg.ConsumerGroupHeartbeatRequest, res *consumer.HeartbeatResult) *kmsg.ConsumerGroupHeartbeatResponse {
	resp := req.ResponseKind().(*kmsg.ConsumerGroupHeartbeatResponse)
	resp.ErrorCode, resp.ErrorMessage = int16(res.Err.Code), nullable(res.Err.Message)
	resp.MemberID, resp.MemberEpoch, resp.HeartbeatIntervalMillis = nullable(res.MemberID), res.Epoch, res.IntervalMs
	if res.Assignment != nil {
		resp.Assignment = &kmsg.ConsumerGroupHeartbeatResponseAssignment{}
	}
	for _, t := range consumer.ByTopic(res.Assignment) {
		resp.Assignment.Topics = append(resp.Assignment.Topics,
			kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic{TopicID: t.ID, Partitions: t.Partitions})
	}
	return resp
}
