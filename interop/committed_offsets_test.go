//go:build interop

package interop

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// committedOffsets returns a group's offsets in a topic, by partition. ok is false if the coordinator is moving, or if
// stable is set and a transaction is open.
//
// While a Kafka broker unloads a group, it can answer with no offsets and no error: GroupMetadataManager.getOffsets of
// 3.9.1 does so for a group that is dead or gone since the check of the coordinator. So an empty answer only counts
// if it comes from klamm.
func (c *trio) committedOffsets(ctx context.Context, cl *kgo.Client, group, topic string, stable bool) (offsets map[int32]int64, ok bool) {
	req := kmsg.NewPtrOffsetFetchRequest()
	req.Groups, req.RequireStable = []kmsg.OffsetFetchRequestGroup{{Group: group, MemberEpoch: -1}}, stable
	shard := cl.RequestSharded(ctx, req)[0]
	if shard.Err != nil {
		return nil, false
	}
	answer := shard.Resp.(*kmsg.OffsetFetchResponse).Groups[0]
	offsets, ok = map[int32]int64{}, answer.ErrorCode == 0
	for _, t := range answer.Topics {
		for _, p := range t.Partitions {
			if ok = ok && p.ErrorCode == 0; t.Topic == topic || t.Topic == "" { // new versions only have the topic's id
				offsets[p.Partition] = max(0, p.Offset)
			}
		}
	}
	return offsets, ok && (len(answer.Topics) > 0 || !c.brokers[shard.Meta.NodeID-1].runsKafka.Load())
}
