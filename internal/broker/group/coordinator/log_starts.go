package coordinator

import (
	"context"
	"time"

	"klamm/internal/broker/group"
	"klamm/internal/protocol/cluster"
)

// startsTimeout limits the wait for the leaders. Without their answer, a member gets the stored offset.
const startsTimeout = 2 * time.Second

// raisingOffsets returns a function that passes a group.FetchOffsetsResult to done, with its offsets that may be behind
// raised to the log start offsets.
//
// A reset acknowledges commits that it discards. If records are then deleted beyond the stored offset, that is out of
// range although the member has committed a later one. With auto.offset.reset=latest it would skip all that it has not
// read. Only the leaders know the starts, so this is not in the core.
func (c *Coordinator) raisingOffsets(done func(any)) func(any) {
	return func(v any) {
		result := v.(group.FetchOffsetsResult)
		var partitions []cluster.TopicPartition
		for _, o := range result.Offsets {
			if o.MayBeBehind {
				partitions = append(partitions, o.TopicPartition)
			}
		}
		if len(partitions) == 0 {
			done(v)
			return
		}
		go func() {
			ctx, cancel := context.WithTimeout(context.Background(), startsTimeout)
			defer cancel()
			starts := c.o.Recovery.Starts(ctx, partitions)
			for i := range result.Offsets {
				if o := &result.Offsets[i]; o.MayBeBehind && o.Offset < starts[o.TopicPartition] {
					o.Offset, o.LeaderEpoch = starts[o.TopicPartition], int32(cluster.NoLeaderEpoch)
				}
			}
			done(result)
		}()
	}
}
