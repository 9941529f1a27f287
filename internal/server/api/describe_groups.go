package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/group"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
)

// DescribeGroups, key 15, versions 0-6. It needs DESCRIBE on each group. The members' metadata and assignments are set
// only while the group is stable. A group that is unknown or not classic has the state Dead. A group that is named
// twice is described once.
//
//	v3  authorized operations
//	v4  instance ids
//	v5  flexible
//	v6  GROUP_ID_NOT_FOUND with the state Dead
func (h *Handlers) handleDescribeGroups(_ context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.DescribeGroupsRequest)
	groups := once(req.Groups)
	out := make([]kmsg.DescribeGroupsResponseGroup, len(groups))
	var asks []group.Request
	var at []int // the place in out of each ask
	for i, id := range groups {
		if !h.allowed(r, acl.Describe, acl.Group, id) {
			out[i] = h.describedGroup(r, req, &group.Description{Group: id, Err: cluster.GroupAuthorizationFailed})
			continue
		}
		asks, at = append(asks, group.Describe{Group: id}), append(at, i)
	}
	askGroups(h.d.Groups, r.Conn.Client(), asks, func(results []group.Description) {
		resp := req.ResponseKind().(*kmsg.DescribeGroupsResponse)
		for i := range results {
			if code := take(r, descriptionBytes(&results[i]), cluster.CoordinatorNotAvailable); code != cluster.None {
				results[i] = group.Description{Group: results[i].Group, Err: code}
			}
			out[at[i]] = h.describedGroup(r, req, &results[i])
		}
		resp.Groups = out
		r.Respond(resp, 0)
	})
}

// descriptionBytes returns the approximate size of a group in the answer.
func descriptionBytes(d *group.Description) int {
	n := len(d.ProtocolType) + len(d.Protocol)
	for _, m := range d.Members {
		n += 200 + len(m.MemberID) + len(m.InstanceID) + len(m.ClientID) + len(m.Metadata) + len(m.Assignment)
	}
	return n
}

func (h *Handlers) describedGroup(r *wire.Request, req *kmsg.DescribeGroupsRequest, d *group.Description) kmsg.DescribeGroupsResponseGroup {
	out := kmsg.NewDescribeGroupsResponseGroup()
	out.Group, out.ErrorCode, out.AuthorizedOperations = d.Group, int16(d.Err), operationsNotAsked
	if d.Err != cluster.None {
		return out
	}
	out.State, out.ProtocolType, out.Protocol = d.State, d.ProtocolType, d.Protocol
	if req.Version >= 6 && d.State == group.Dead.String() {
		out.ErrorCode, out.ErrorMessage = int16(cluster.GroupIDNotFound), new("Group "+d.Group+" not found.")
		if d.OtherKind {
			out.ErrorMessage = new("Group " + d.Group + " is not a classic group.")
		}
		return out
	}
	if req.IncludeAuthorizedOperations {
		out.AuthorizedOperations = h.operationsOn(r, acl.Group, d.Group)
	}
	for _, m := range d.Members {
		member := kmsg.NewDescribeGroupsResponseGroupMember()
		member.MemberID, member.InstanceID, member.ClientID, member.ClientHost = m.MemberID, nullable(m.InstanceID), m.ClientID, m.ClientHost
		member.ProtocolMetadata, member.MemberAssignment = m.Metadata, m.Assignment
		out.Members = append(out.Members, member)
	}
	return out
}
