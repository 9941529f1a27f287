package epochs

import (
	"iter"

	"klamm/internal/broker/group"
	"klamm/internal/protocol/cluster"
)

// A kind that embeds a Roster gets these parts of a reset of positions from it, and adds Revoke.

// FenceForReset returns the error for a member that may have more than its assignment, if a reset concerns its target.
//
// A member that waits for partitions gets them without a new epoch. If __consumer_offsets loses its end, the next
// coordinator can load it as still waiting, and its epoch does not show the loss. So a member that was loaded in that
// state may have a position in any partition of its target, until it reports nothing but its assignment or is stable.
// A revocation would not do, because a client does not acknowledge one for partitions that it lacks.
func (r *Roster[M]) FenceForReset() *cluster.APIError {
	return Refuse(cluster.FencedMemberEpoch, "The positions of the %s group were reset, and the group coordinator may "+
		"have lost this member's last assignment. The member must abandon all its partitions and rejoin.", r.groupType)
}

// CanRevoke implements group.Revoker.
func (r *Roster[M]) CanRevoke() bool { return true }

// Readers implements group.Revoker.
func (r *Roster[M]) Readers() iter.Seq[group.Reader] {
	return func(yield func(group.Reader) bool) {
		for _, m := range r.Members {
			if !yield(m.Reader()) {
				return
			}
		}
	}
}

// Proof implements group.Revoker.
func (r *Roster[M]) Proof(id string) group.ResetNumber {
	if m, ok := r.Members[id]; ok {
		return m.Reader().Proof
	}
	return 0
}

// Reset implements group.Membership. Revoke does all that is needed.
func (r *Roster[M]) Reset(_ group.Reset, stored func(cluster.ErrorCode)) { stored(cluster.None) }
