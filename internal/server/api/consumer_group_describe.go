package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/group"
	"klamm/internal/broker/group/consumer"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
)

// ConsumerGroupDescribe, key 69, versions 0-1. It needs DESCRIBE on each group, and on each topic that is assigned in
// it. A group that is unknown or of another type gets GROUP_ID_NOT_FOUND, after which clients try DescribeGroups. A
// group that is named twice is described once.
//
//	v1  whether a member uses the classic protocol
func (h *Handlers) handleConsumerGroupDescribe(_ context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.ConsumerGroupDescribeRequest)
	groups := once(req.Groups)
	resp := req.ResponseKind().(*kmsg.ConsumerGroupDescribeResponse)
	resp.Groups = make([]kmsg.ConsumerGroupDescribeResponseGroup, len(groups))
	var asks []group.Request
	var at []int // the place in the answer of each ask
	for i, id := range groups {
		if !h.allowed(r, acl.Describe, acl.Group, id) {
			resp.Groups[i] = describedConsumerGroup(&consumer.Description{Group: id, Err: groupDenied})
			continue
		}
		asks, at = append(asks, consumer.Describe{Group: id}), append(at, i)
	}
	askGroups(h.d.Groups, r.Conn.Client(), asks, func(results []consumer.Description) {
		for i, d := range results {
			if !h.seesAssignedTopics(r, &d) {
				d = consumer.Description{Group: d.Group, Err: assignedTopicDenied}
			} else if code := take(r, consumerGroupBytes(&d), cluster.CoordinatorNotAvailable); code != cluster.None {
				d = consumer.Description{Group: d.Group, Err: cluster.APIError{Code: code}}
			}
			resp.Groups[at[i]] = describedConsumerGroup(&d)
			if req.IncludeAuthorizedOperations && d.Err.Code == cluster.None {
				resp.Groups[at[i]].AuthorizedOperations = h.operationsOn(r, acl.Group, d.Group)
			}
		}
		r.Respond(resp, 0)
	})
}

var assignedTopicDenied = cluster.APIError{Code: cluster.TopicAuthorizationFailed,
	Message: "The group has described topic(s) that the client is not authorized to describe."}

func (h *Handlers) seesAssignedTopics(r *wire.Request, d *consumer.Description) bool {
	isHidden := func(t consumer.TopicPartitions) bool { return !h.allowed(r, acl.Describe, acl.Topic, t.Name) }
	return !slices.ContainsFunc(d.Members, func(m consumer.MemberDescription) bool {
		return slices.ContainsFunc(m.Assigned, isHidden) || slices.ContainsFunc(m.Target, isHidden)
	})
}

// consumerGroupBytes returns the approximate size of a group in the answer.
func consumerGroupBytes(d *consumer.Description) (n int) {
	for _, m := range d.Members {
		n += 300 + len(m.MemberID) + len(m.InstanceID) + len(m.Rack) + len(m.ClientID) + len(m.Regex)
		for _, name := range m.Topics {
			n += 2 + len(name)
		}
		for _, t := range slices.Concat(m.Assigned, m.Target) {
			n += 100 + len(t.Name) + 4*len(t.Partitions)
		}
	}
	return n
}

// The types of members in an answer.
const (
	classicMember  = 0
	consumerMember = 1
)

func describedConsumerGroup(d *consumer.Description) kmsg.ConsumerGroupDescribeResponseGroup {
	out := kmsg.NewConsumerGroupDescribeResponseGroup()
	out.Group, out.ErrorCode, out.ErrorMessage = d.Group, int16(d.Err.Code), nullable(d.Err.Message)
	if out.AuthorizedOperations = operationsNotAsked; d.Err.Code != cluster.None {
		return out
	}
	out.State, out.Epoch, out.AssignmentEpoch, out.AssignorName = d.State.String(), d.Epoch, d.AssignmentEpoch, d.Assignor
	for _, m := range d.Members {
		member := kmsg.ConsumerGroupDescribeResponseGroupMember{MemberID: m.MemberID, InstanceID: nullable(m.InstanceID),
			RackID: nullable(m.Rack), MemberEpoch: m.Epoch, ClientID: m.ClientID, ClientHost: m.ClientHost,
			SubscribedTopics: m.Topics, SubscribedTopicRegex: &m.Regex, MemberType: consumerMember,
			Assignment: describedAssignment(m.Assigned), TargetAssignment: describedAssignment(m.Target)}
		if m.Classic {
			member.MemberType = classicMember
		}
		out.Members = append(out.Members, member)
	}
	return out
}

func describedAssignment(topics []consumer.TopicPartitions) (a kmsg.Assignment) {
	for _, t := range topics {
		a.TopicPartitions = append(a.TopicPartitions, kmsg.AssignmentTopicPartition{TopicID: t.ID, Topic: t.Name, Partitions: t.Partitions})
	}
	return a
}
