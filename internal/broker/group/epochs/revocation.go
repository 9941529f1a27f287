package epochs

import (
	"iter"

	"klamm/internal/broker/group"
	"klamm/internal/protocol/cluster"
)

// A kind that embeds a Roster gets these parts of a reset of positions from it, and adds Revoke.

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
