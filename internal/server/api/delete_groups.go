package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/group"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
)

// DeleteGroups, key 42, versions 0-3. It needs DELETE on each group. It deletes empty groups with their
// offsets. Others are answered with NON_EMPTY_GROUP, unknown ones with GROUP_ID_NOT_FOUND. A group that is named twice
// is answered once.
func (h *Handlers) handleDeleteGroups(ctx context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.DeleteGroupsRequest)
	var asks []group.Request
	seen := map[string]bool{}
	resp := req.ResponseKind().(*kmsg.DeleteGroupsResponse)
	add := func(id string, code cluster.ErrorCode) {
		out := kmsg.NewDeleteGroupsResponseGroup()
		out.Group, out.ErrorCode = id, int16(code)
		resp.Groups = append(resp.Groups, out)
	}
	for _, id := range req.Groups {
		if seen[id] {
			continue
		}
		seen[id] = true
		if !h.allowed(r, acl.Delete, acl.Group, id) {
			add(id, cluster.GroupAuthorizationFailed)
			continue
		}
		asks = append(asks, group.DeleteGroup{Group: id})
	}
	changeGroups(ctx, h, r, asks, func(results []group.ErrorResult) {
		for i, res := range results {
			add(asks[i].GroupID(), res.Err)
		}
		r.Respond(resp, 0)
	})
}
