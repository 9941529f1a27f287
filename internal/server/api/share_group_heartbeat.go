package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/group/share"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
)

// ShareGroupHeartbeat, key 76, version 1 (KIP-932). It needs READ on the group, and DESCRIBE on the topics that it
// names. A member joins with epoch 0 and leaves with -1. The answer waits a moment if partitions are getting their
// first state, so that a join is answered with partitions.
func (h *Handlers) handleShareGroupHeartbeat(_ context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.ShareGroupHeartbeatRequest)
	e := share.Heartbeat{Asked: share.Asked{Group: req.GroupID}, MemberID: req.MemberID, Epoch: req.MemberEpoch, Rack: req.RackID,
		ClientID: r.ClientID, ClientHost: "/" + r.Conn.RemoteHost()}
	if req.SubscribedTopicNames != nil {
		e.Topics = append([]string{}, req.SubscribedTopicNames...)
		slices.Sort(e.Topics)
		e.Topics = append([]string{}, slices.Compact(e.Topics)...) // frees the room of repeated names
	}
	answer := func(res share.HeartbeatResult) { r.Respond(shareHeartbeatResponse(req, &res), 0) }
	switch {
	case !h.allowed(r, acl.Read, acl.Group, req.GroupID):
		answer(share.HeartbeatResult{Err: groupDenied})
	case slices.ContainsFunc(e.Topics, func(name string) bool { return !h.allowed(r, acl.Describe, acl.Topic, name) }):
		answer(share.HeartbeatResult{Err: topicDenied})
	case req.GroupID == "":
		answer(share.HeartbeatResult{Err: cluster.Errorf(cluster.InvalidRequest, "GroupId can't be empty.")})
	default:
		askGroup(h.d.Groups, r.Conn.Client(), e, answer)
	}
}

func shareHeartbeatResponse(req *kmsg.ShareGroupHeartbeatRequest, res *share.HeartbeatResult) *kmsg.ShareGroupHeartbeatResponse {
	resp := req.ResponseKind().(*kmsg.ShareGroupHeartbeatResponse)
	if res.Err.Failed() {
		resp.ErrorCode, resp.ErrorMessage = int16(res.Err.Code), nullable(res.Err.Message)
		return resp
	}
	resp.MemberID, resp.MemberEpoch, resp.HeartbeatIntervalMillis = new(req.MemberID), res.Epoch, int32(res.IntervalMs)
	if res.Assignment != nil {
		resp.Assignment = &kmsg.ShareGroupHeartbeatResponseAssignment{}
		for _, of := range res.Assignment {
			resp.Assignment.TopicPartitions = append(resp.Assignment.TopicPartitions,
				kmsg.ShareGroupHeartbeatResponseAssignmentTopicPartition{TopicID: of.TopicID, Partitions: of.Indexes})
		}
	}
	return resp
}
