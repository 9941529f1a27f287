package api

import (
	"bytes"
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/group"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
)

// JoinGroup, key 11, versions 0-9. It needs READ on the group. The answer comes with the group's next generation; the
// leader gets the metadata of all members.
//
// A member with more than protocolsMax protocols is refused with INCONSISTENT_GROUP_PROTOCOL, and one whose
// metadata does not fit into its group with GROUP_MAX_SIZE_REACHED; see group.SizeLimit.
//
//	v0  no rebalance timeout: the session timeout stands for it
//	v4  a first join without an id gets MEMBER_ID_REQUIRED with the id to use (KIP-394)
//	v5  static members (KIP-345)
//	v6  flexible
//	v7  the protocol type in the answer; null instead of "" for no protocol
//	v8  a reason, for the log
//	v9  a returning static leader is told to skip the assignment (KIP-814)
func (h *Handlers) handleJoinGroup(_ context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.JoinGroupRequest)
	if !h.allowed(r, acl.Read, acl.Group, req.Group) {
		r.Respond(joinAnswer(req, &group.JoinResult{Err: cluster.GroupAuthorizationFailed, Generation: -1, MemberID: req.MemberID}), 0)
		return
	}
	if len(req.Protocols) > protocolsMax {
		r.Respond(joinAnswer(req, &group.JoinResult{Err: cluster.InconsistentGroupProtocol, Generation: -1, MemberID: req.MemberID}), 0)
		return
	}
	instance := text(req.InstanceID)
	var protocols []group.Protocol
	for _, p := range req.Protocols {
		// Without a copy, the group would keep all bytes of the request.
		protocols = append(protocols, group.Protocol{Name: p.Name, Metadata: bytes.Clone(p.Metadata)})
	}
	e := group.Join{
		Group: req.Group, MemberID: req.MemberID, InstanceID: instance, ClientID: r.ClientID, ClientHost: "/" + r.Conn.RemoteHost(),
		NewMemberID: newMemberID(r.ClientID, instance), SessionTimeoutMs: int64(req.SessionTimeoutMillis),
		RebalanceTimeoutMs: int64(req.RebalanceTimeoutMillis), ProtocolType: req.ProtocolType, Protocols: protocols,
		Reason: reason(req.Reason), RequireKnownMember: req.Version >= 4 && instance == "", SupportsSkippingAssignment: req.Version >= 9,
	}
	if req.Version == 0 {
		e.RebalanceTimeoutMs = e.SessionTimeoutMs
	}
	askGroup(h.d.Groups, r.Conn.Client(), e, func(res group.JoinResult) {
		if code := takeForMember(r, joinedBytes(&res)); code != cluster.None {
			res = group.JoinResult{Err: code, Generation: -1, MemberID: req.MemberID}
		}
		r.Respond(joinAnswer(req, &res), 0)
	})
}

// protocolsMax is the number of protocols that a member may support. Consumers have one for each of their assignors.
// The coordinator compares the protocols of all members for each generation.
const protocolsMax = 100

// joinedBytes returns the approximate size of the members in the answer to a leader.
func joinedBytes(res *group.JoinResult) (n int) {
	for _, m := range res.Members {
		n += listedBytes + len(m.MemberID) + len(m.InstanceID) + len(m.Metadata)
	}
	return n
}

func joinAnswer(req *kmsg.JoinGroupRequest, res *group.JoinResult) *kmsg.JoinGroupResponse {
	resp := req.ResponseKind().(*kmsg.JoinGroupResponse)
	resp.ErrorCode, resp.Generation, resp.MemberID = int16(res.Err), res.Generation, res.MemberID
	if res.Err != cluster.None {
		return resp
	}
	resp.ProtocolType, resp.Protocol = nullable(res.ProtocolType), nullable(res.ProtocolName)
	resp.LeaderID, resp.SkipAssignment = res.Leader, res.SkipAssignment
	for _, m := range res.Members {
		out := kmsg.NewJoinGroupResponseMember()
		out.MemberID, out.InstanceID, out.ProtocolMetadata = m.MemberID, nullable(m.InstanceID), m.Metadata
		resp.Members = append(resp.Members, out)
	}
	return resp
}
