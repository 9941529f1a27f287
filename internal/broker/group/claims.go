package group

import "klamm/internal/protocol/cluster"

// Claim identifies the memory of a Join or a Sync, which the runtime counts for as long as a group keeps it. The
// runtime chooses the number. State that was loaded from the log has the claim 0.
type Claim uint64

// holds returns None if a group keeps the memory of a claim, and UNKNOWN_MEMBER_ID otherwise.
func (c *Core) holds(e Holds) cluster.ErrorCode {
	g := c.groups[e.Group]
	if g == nil {
		return cluster.UnknownMemberID
	}
	_, isPending := g.pending[e.MemberID]
	m := g.members[e.MemberID]
	if isPending || m != nil && m.claim == e.Claim || g.replaced[e.Claim] || len(g.members) > 0 && g.assigned == e.Claim {
		return cluster.None
	}
	return cluster.UnknownMemberID
}
