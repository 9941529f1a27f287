package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/group"
	"klamm/internal/broker/group/share"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
)

// ShareGroupDescribe, key 77, version 1 (KIP-932). It needs DESCRIBE on each group, and on the topics of its members.
// Unknown groups and those of other types are GROUP_ID_NOT_FOUND. A group that is named twice is described once.
func (h *Handlers) handleShareGroupDescribe(_ context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.ShareGroupDescribeRequest)
	resp := req.ResponseKind().(*kmsg.ShareGroupDescribeResponse)
	var asks []group.Request
	for _, id := range once(req.GroupIDs) {
		if h.allowed(r, acl.Describe, acl.Group, id) {
			asks = append(asks, share.Describe{Asked: share.Asked{Group: id}})
		} else {
			resp.Groups = append(resp.Groups, describedShareGroup(id, &share.Description{Err: groupDenied}))
		}
	}
	askGroups(h.d.Groups, r.Conn.Client(), asks, func(results []share.Description) {
		for i, d := range results {
			if h.hidesTopics(r, d.Members) {
				d = share.Description{Err: cluster.Errorf(cluster.TopicAuthorizationFailed, "The group has described topic(s) that the client is not authorized to describe.")}
			} else if code := take(r, shareDescriptionBytes(d.Members), cluster.CoordinatorNotAvailable); code != cluster.None {
				d = share.Description{Err: cluster.APIError{Code: code}}
			}
			out := describedShareGroup(asks[i].GroupID(), &d)
			if req.IncludeAuthorizedOperations && !d.Err.Failed() {
				out.AuthorizedOperations = h.operationsOn(r, acl.Group, out.GroupID)
			}
			resp.Groups = append(resp.Groups, out)
		}
		r.Respond(resp, 0)
	})
}

// hidesTopics reports whether a member has partitions of a topic that the client may not describe.
func (h *Handlers) hidesTopics(r *wire.Request, members []share.MemberDescription) bool {
	return slices.ContainsFunc(members, func(m share.MemberDescription) bool {
		return slices.ContainsFunc(m.Assignment, func(t share.NamedPartitions) bool { return !h.allowed(r, acl.Describe, acl.Topic, t.Name) })
	})
}

// shareDescriptionBytes returns the approximate size of members in the answer.
func shareDescriptionBytes(members []share.MemberDescription) (n int) {
	for _, m := range members {
		n += 200 + len(m.ID) + len(m.ClientID) + len(text(m.Rack))
		for _, name := range m.Topics {
			n += 2 + len(name)
		}
		for _, t := range m.Assignment {
			n += 100 + len(t.Name) + 4*len(t.Indexes)
		}
	}
	return n
}

func describedShareGroup(id string, d *share.Description) kmsg.ShareGroupDescribeResponseGroup {
	out := kmsg.NewShareGroupDescribeResponseGroup()
	out.GroupID, out.AuthorizedOperations = id, operationsNotAsked
	if d.Err.Failed() {
		out.ErrorCode, out.ErrorMessage = int16(d.Err.Code), nullable(d.Err.Message)
		return out
	}
	out.GroupState, out.GroupEpoch, out.AssignmentEpoch, out.Assignor = d.State.String(), d.Epoch, d.AssignmentEpoch, share.Assignor
	for _, m := range d.Members {
		member := kmsg.ShareGroupDescribeResponseGroupMember{MemberID: m.ID, RackID: m.Rack, MemberEpoch: m.Epoch, ClientID: m.ClientID,
			ClientHost: m.ClientHost, SubscribedTopicNames: m.Topics}
		for _, t := range m.Assignment {
			member.Assignment.TopicPartitions = append(member.Assignment.TopicPartitions,
				kmsg.ShareGroupDescribeResponseGroupMemberAssignmentTopicPartition{TopicID: t.TopicID, Topic: t.Name, Partitions: t.Indexes})
		}
		out.Members = append(out.Members, member)
	}
	return out
}
