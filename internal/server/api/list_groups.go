package api

import (
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/group"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
)

// listedBytes is the approximate size of a group or transactional id in an answer that lists them, without its names.
const listedBytes = 150

// ListGroups, key 16, versions 0-5. It returns the groups that this broker coordinates; a client asks every broker.
// With DESCRIBE on the cluster it returns all of them, otherwise those that the client may DESCRIBE. While a partition
// is being loaded, the answer has COORDINATOR_LOAD_IN_PROGRESS and the groups of the other partitions.
//
//	v3  flexible
//	v4  states, to filter by and in the answer, compared without case (KIP-518)
//	v5  types likewise
func (h *Handlers) handleListGroups(_ context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.ListGroupsRequest)
	seesAll := h.allowedQuietly(r, acl.Describe, acl.Cluster, acl.ClusterName)
	wanted := map[group.Type]bool{}
	for _, t := range []group.Type{group.Classic, group.Consumer, group.Share, group.Streams} {
		isSame := func(name string) bool { return strings.EqualFold(name, string(t)) }
		wanted[t] = len(req.TypesFilter) == 0 || slices.ContainsFunc(req.TypesFilter, isSame)
	}
	h.d.Groups.List(knownStates(req.StatesFilter), func(res group.ListResult) {
		res.Groups = slices.DeleteFunc(res.Groups, func(g group.Overview) bool {
			return !wanted[g.Type] || !seesAll && !h.allowedQuietly(r, acl.Describe, acl.Group, g.Group)
		})
		size := 0
		for _, g := range res.Groups {
			size += listedBytes + len(g.Group) + len(g.ProtocolType)
		}
		if code := take(r, size, cluster.CoordinatorNotAvailable); code != cluster.None {
			res = group.ListResult{Err: code}
		}
		resp := req.ResponseKind().(*kmsg.ListGroupsResponse)
		resp.ErrorCode = int16(res.Err)
		for _, g := range res.Groups {
			out := kmsg.NewListGroupsResponseGroup()
			out.Group, out.ProtocolType, out.GroupState, out.GroupType = g.Group, g.ProtocolType, g.State, string(g.Type)
			resp.Groups = append(resp.Groups, out)
		}
		r.Respond(resp, 0)
	})
}

// knownStates returns the states that groups can be in. Each coordinator compares them with every group, and a client
// may name any number. If no state is known, it returns one unknown state, which matches no group.
func knownStates(names []string) []string {
	var known []string
	for _, s := range group.States() {
		if slices.ContainsFunc(names, func(name string) bool { return strings.EqualFold(name, s.String()) }) {
			known = append(known, s.String())
		}
	}
	if len(known) == 0 {
		return names[:min(len(names), 1)]
	}
	return known
}
