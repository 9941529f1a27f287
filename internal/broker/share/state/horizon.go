package state

import (
	"encoding/binary"

	"klamm/internal/protocol/cluster"
)

// Horizon is the first leader epoch of whose records a state knows nothing. If such records are at offsets that the
// state describes, the log has lost its end since. It is 0 if unknown, as after a write by Kafka or by klamm 0.3.0.
//
// The stored leader epoch cannot serve: a read replaces it, and a leader that stays keeps using its first one.
type Horizon int32

// HorizonAfter returns the horizon of a state that is written during a leader epoch.
func HorizonAfter(e cluster.LeaderEpoch) Horizon { return Horizon(e + 1) }

// Last returns the last leader epoch whose records the state may describe, or cluster.NoLeaderEpoch.
func (h Horizon) Last() cluster.LeaderEpoch { return cluster.LeaderEpoch(h - 1) }

// Encode returns the value of a header or of a tagged field.
func (h Horizon) Encode() []byte { return binary.BigEndian.AppendUint32(nil, uint32(h)) }

// DecodeHorizon is the reverse of Encode. It ignores further bytes, and returns 0 if some are missing.
func DecodeHorizon(b []byte) Horizon {
	if len(b) < 4 {
		return 0
	}
	return max(Horizon(binary.BigEndian.Uint32(b)), 0)
}
