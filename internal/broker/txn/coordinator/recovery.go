package coordinator

import (
	"context"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// Recovery is all that the transaction coordinator asks of the packages in internal/recovery. A nil function answers as
// in a cluster without any accident.
type Recovery struct {
	// KeepMarker is called when a transaction ends whose topic is deleted. It saves the marker if the topic can be
	// restored, and reports whether the transaction may complete. state and epoch identify the coordinator. It may block.
	KeepMarker func(ctx context.Context, topic string, id cluster.TopicID, m coord.TrashedMarker,
		state cluster.TopicPartition, epoch cluster.LeaderEpoch) (bool, error)

	// HasLostEnd is asked when a partition of __transaction_state is loaded, and again while it serves or waits. It
	// reports whether the partition still needs a txn.Reconcile for its own log. It must not block.
	HasLostEnd func(partition int32) bool
}

// complete returns r without nil functions.
func (r Recovery) complete() Recovery {
	if r.KeepMarker == nil {
		r.KeepMarker = func(context.Context, string, cluster.TopicID, coord.TrashedMarker, cluster.TopicPartition,
			cluster.LeaderEpoch) (bool, error) {
			return true, nil
		}
	}
	if r.HasLostEnd == nil {
		r.HasLostEnd = func(int32) bool { return false }
	}
	return r
}
