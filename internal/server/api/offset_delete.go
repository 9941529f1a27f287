package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/group"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
)

// OffsetDelete, key 47, version 0 (KIP-496). It needs DELETE on the group and READ on each topic. It deletes committed
// offsets, except those of topics that the group's members subscribe to: GROUP_SUBSCRIBED_TO_TOPIC. Unknown partitions
// are UNKNOWN_TOPIC_OR_PARTITION.
func (h *Handlers) handleOffsetDelete(ctx context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.OffsetDeleteRequest)
	if !h.allowed(r, acl.Delete, acl.Group, req.Group) {
		resp := req.ResponseKind().(*kmsg.OffsetDeleteResponse)
		resp.ErrorCode = int16(cluster.GroupAuthorizationFailed)
		r.Respond(resp, 0)
		return
	}
	topics := make([]kmsg.OffsetDeleteResponseTopic, len(req.Topics))
	e := group.DeleteOffsets{Group: req.Group}
	var where []*kmsg.OffsetDeleteResponseTopicPartition // of e.Partitions
	for i, t := range req.Topics {
		topics[i].Topic, topics[i].Partitions = t.Topic, make([]kmsg.OffsetDeleteResponseTopicPartition, len(t.Partitions))
		refused := cluster.None
		if !h.allowed(r, acl.Read, acl.Topic, t.Topic) {
			refused = cluster.TopicAuthorizationFailed
		}
		for j, p := range t.Partitions {
			out := &topics[i].Partitions[j]
			out.Partition = p.Partition
			tp := cluster.TopicPartition{Topic: t.Topic, Partition: p.Partition}
			if code := h.checkExists(tp, refused); code != cluster.None {
				out.ErrorCode = int16(code)
				continue
			}
			e.Partitions = append(e.Partitions, tp)
			where = append(where, out)
		}
	}
	changeGroup(ctx, h, r, e, func(res group.DeleteOffsetsResult) {
		resp := req.ResponseKind().(*kmsg.OffsetDeleteResponse)
		if resp.ErrorCode = int16(res.Err); res.Err == cluster.None {
			for i, code := range res.Errs {
				where[i].ErrorCode = int16(code)
			}
			resp.Topics = topics
		}
		r.Respond(resp, 0)
	})
}
