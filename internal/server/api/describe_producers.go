package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
)

// DescribeProducers, key 61, version 0 (KIP-664). It needs READ on each topic. It returns the idempotent producers that
// a partition remembers, for partitions with a replica on this broker. `kafka-transactions describe-producers` shows
// them. A partition that is named twice is answered once.
func (h *Handlers) handleDescribeProducers(_ context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.DescribeProducersRequest)
	resp := req.ResponseKind().(*kmsg.DescribeProducersResponse)
	described := map[cluster.TopicPartition]bool{}
	for _, t := range req.Topics {
		out := kmsg.NewDescribeProducersResponseTopic()
		out.Topic = t.Topic
		mayRead := h.allowed(r, acl.Read, acl.Topic, t.Topic)
		for _, p := range t.Partitions {
			if !mayRead {
				denied := kmsg.NewDescribeProducersResponseTopicPartition()
				denied.Partition, denied.ErrorCode = p, int16(cluster.TopicAuthorizationFailed)
				out.Partitions = append(out.Partitions, denied)
				continue
			}
			tp := cluster.TopicPartition{Topic: t.Topic, Partition: p}
			if described[tp] {
				continue
			}
			described[tp] = true
			part := h.describeProducers(tp)
			if code := take(r, len(part.ActiveProducers)*activeProducerBytes, cluster.RequestTimedOut); code != cluster.None {
				part.ActiveProducers, part.ErrorCode = nil, int16(code)
			}
			out.Partitions = append(out.Partitions, part)
		}
		resp.Topics = append(resp.Topics, out)
	}
	r.Respond(resp, 0)
}

// activeProducerBytes is the approximate size of a producer in the answer.
const activeProducerBytes = 120

func (h *Handlers) describeProducers(tp cluster.TopicPartition) kmsg.DescribeProducersResponseTopicPartition {
	out := kmsg.NewDescribeProducersResponseTopicPartition()
	out.Partition = tp.Partition
	producers, code := h.d.Replicas.DescribeProducers(tp)
	out.ErrorCode = int16(code)
	for _, p := range producers {
		out.ActiveProducers = append(out.ActiveProducers, kmsg.DescribeProducersResponseTopicPartitionActiveProducer{
			ProducerID: p.ProducerID, ProducerEpoch: int32(p.ProducerEpoch), LastSequence: p.LastSequence, LastTimestamp: p.LastTimestamp,
			CoordinatorEpoch: p.CoordinatorEpoch, CurrentTxnStartOffset: p.CurrentTxnStartOffset,
		})
	}
	return out
}
