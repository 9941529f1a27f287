package api

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/replica"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
)

// DeleteRecords, key 21, versions 0-2. It needs DELETE on each topic, and for internal topics the same as Produce. It
// moves the log start offset of partitions that this broker leads to a given offset, or for -1 to the high watermark.
// The answer comes when all in-sync replicas have done the same, or after the timeout.
func (h *Handlers) handleDeleteRecords(ctx context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.DeleteRecordsRequest)
	resp := req.ResponseKind().(*kmsg.DeleteRecordsResponse)
	im := h.d.Cache.Image()
	var ask []replica.DeleteRecordsPartition
	var where []*kmsg.DeleteRecordsResponseTopicPartition
	resp.Topics = make([]kmsg.DeleteRecordsResponseTopic, len(req.Topics))
	for ti, t := range req.Topics {
		out := &resp.Topics[ti]
		out.Topic = t.Topic
		mayDelete := h.allowed(r, acl.Delete, acl.Topic, t.Topic)
		out.Partitions = make([]kmsg.DeleteRecordsResponseTopicPartition, len(t.Partitions))
		for pi, p := range t.Partitions {
			o := &out.Partitions[pi]
			o.Partition, o.LowWatermark = p.Partition, -1
			tp := cluster.TopicPartition{Topic: t.Topic, Partition: p.Partition}
			if !mayDelete {
				o.ErrorCode = int16(cluster.TopicAuthorizationFailed)
				continue
			}
			if !h.d.Replicas.Exists(im, tp) {
				o.ErrorCode = int16(cluster.UnknownTopicOrPartition)
				continue
			}
			ask = append(ask, replica.DeleteRecordsPartition{TP: tp, Offset: p.Offset})
			where = append(where, o)
		}
	}
	timeout := time.Duration(req.TimeoutMillis) * time.Millisecond
	proceed := func(codes []cluster.ErrorCode) {
		n := 0
		for i, code := range codes {
			if where[i].ErrorCode = int16(code); code == cluster.None {
				ask[n], where[n], n = ask[i], where[i], n+1
			}
		}
		h.d.Replicas.DeleteRecords(timeout, h.mayChangeInternalTopics(r), ask[:n], func(results []replica.DeleteRecordsResult) {
			for i, res := range results {
				where[i].ErrorCode, where[i].LowWatermark = int16(res.Err), res.LowWatermark
			}
			r.Respond(resp, 0)
		})
	}
	h.withUndo(ctx, r, func(ctx context.Context) { h.d.Undo.DeleteRecords(ctx, ask, proceed) })
}
