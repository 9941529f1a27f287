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

// SyncGroup, key 14, versions 0-5. It needs READ on the group. The leader sends the assignment. Every member gets its
// part once the assignment is stored.
//
//	v3  static members
//	v4  flexible
//	v5  protocol type and name, which must be given and fit the generation (KIP-559): else INCONSISTENT_GROUP_PROTOCOL
func (h *Handlers) handleSyncGroup(_ context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.SyncGroupRequest)
	answer := func(res group.SyncResult) {
		if code := takeForMember(r, len(res.Assignment)); code != cluster.None {
			res = group.SyncResult{Err: code}
		}
		resp := req.ResponseKind().(*kmsg.SyncGroupResponse)
		resp.ErrorCode = int16(res.Err)
		if res.Err == cluster.None {
			resp.ProtocolType, resp.Protocol, resp.MemberAssignment = nullable(res.ProtocolType), nullable(res.ProtocolName), res.Assignment
		}
		r.Respond(resp, 0)
	}
	if !h.allowed(r, acl.Read, acl.Group, req.Group) {
		answer(group.SyncResult{Err: cluster.GroupAuthorizationFailed})
		return
	}
	if req.Version >= 5 && (text(req.ProtocolType) == "" || text(req.Protocol) == "") {
		answer(group.SyncResult{Err: cluster.InconsistentGroupProtocol})
		return
	}
	e := group.Sync{
		Group: req.Group, MemberID: req.MemberID, InstanceID: text(req.InstanceID), Generation: req.Generation,
		ProtocolType: text(req.ProtocolType), ProtocolName: text(req.Protocol),
	}
	for _, a := range req.GroupAssignment {
		e.Assignments = append(e.Assignments, group.Assignment{MemberID: a.MemberID, Data: bytes.Clone(a.MemberAssignment)})
	}
	askGroup(h.d.Groups, r.Conn.Client(), e, answer)
}
