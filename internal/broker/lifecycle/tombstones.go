package lifecycle

import (
	"context"
	"fmt"
	"slices"
	"time"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
	"klamm/internal/storage/retention"
)

// isrReadTimeout limits the wait of the cleaner for the store.
const isrReadTimeout = 3 * time.Second

// TombstoneHolds keeps the tombstones and transaction markers of a compacted log while an assigned replica is outside
// the ISR. The cleaner asks after it has chosen records below the high watermark, so each member of the ISR has them.
// This reads the store, because a follower's metadata can show a replica in the ISR long after it has left.
func TombstoneHolds(store coord.Store) commitlog.HoldSource {
	return func(ctx context.Context, logs []*commitlog.Log) func(*commitlog.Log) []retention.Hold {
		ctx, cancel := context.WithTimeout(ctx, isrReadTimeout)
		defer cancel()
		var reads coord.Reads
		topics := map[string]*coord.Found[coord.Topic]{}
		states := map[*commitlog.Log]*coord.Found[cluster.LeaderAndISR]{}
		for _, l := range logs {
			if !l.Config().Compact {
				continue
			}
			tp := l.TopicPartition()
			if topics[tp.Topic] == nil {
				topics[tp.Topic] = reads.Topic(tp.Topic)
			}
			states[l] = reads.PartitionState(tp)
		}
		err := reads.Do(ctx, store)
		return func(l *commitlog.Log) []retention.Hold {
			tp := l.TopicPartition()
			topic, state := topics[tp.Topic], states[l]
			if err != nil || state == nil || state.Err != nil || topic.Err != nil ||
				!l.TopicID().IsZero() && topic.Value.ID != l.TopicID() {
				return []retention.Hold{{Reason: retention.ReplicaBehind, Detail: "the ISR cannot be read"}}
			}
			var holds []retention.Hold
			for _, id := range topic.Value.Partitions[tp.Partition].Replicas {
				if !slices.Contains(state.Value.ISR, id) {
					detail := fmt.Sprintf("broker %d is not in the ISR", id)
					holds = append(holds, retention.Hold{Reason: retention.ReplicaBehind, Detail: detail})
				}
			}
			return holds
		}
	}
}
