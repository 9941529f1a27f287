package coordinator

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/share/state"
	"klamm/internal/protocol/cluster"
)

// This file translates between the requests of package state and the five of the protocol, in both directions.

// encodeRequest returns the message for requests of one kind and group. Each partition has a topic entry of its own.
func encodeRequest(all []state.Request) kmsg.Request {
	switch all[0].Op {
	case state.Initialize:
		req := &kmsg.InitializeShareGroupStateRequest{GroupID: all[0].Group}
		for _, r := range all {
			p := kmsg.InitializeShareGroupStateRequestTopicPartition{Partition: r.Partition.Partition, StateEpoch: r.StateEpoch, StartOffset: r.StartOffset}
			req.Topics = append(req.Topics, kmsg.InitializeShareGroupStateRequestTopic{TopicID: r.TopicID, Partitions: one(p)})
		}
		return req
	case state.Read:
		req := &kmsg.ReadShareGroupStateRequest{GroupID: all[0].Group}
		for _, r := range all {
			p := kmsg.ReadShareGroupStateRequestTopicPartition{Partition: r.Partition.Partition, LeaderEpoch: int32(r.LeaderEpoch)}
			req.Topics = append(req.Topics, kmsg.ReadShareGroupStateRequestTopic{TopicID: r.TopicID, Partitions: one(p)})
		}
		return req
	case state.Write:
		req := &kmsg.WriteShareGroupStateRequest{Version: 1, GroupID: all[0].Group}
		for _, r := range all {
			p := kmsg.WriteShareGroupStateRequestTopicPartition{Partition: r.Partition.Partition, StateEpoch: r.StateEpoch, LeaderEpoch: int32(r.LeaderEpoch),
				StartOffset: r.StartOffset, DeliveryCompleteCount: -1, StateBatches: toBatches[kmsg.WriteShareGroupStateRequestTopicPartitionStateBatch](r.Ranges),
				UnknownTags: encodeTag(r.Horizon, r.Rewinds)}
			req.Topics = append(req.Topics, kmsg.WriteShareGroupStateRequestTopic{TopicID: r.TopicID, Partitions: one(p)})
		}
		return req
	case state.Delete:
		req := &kmsg.DeleteShareGroupStateRequest{GroupID: all[0].Group}
		for _, r := range all {
			p := kmsg.DeleteShareGroupStateRequestTopicPartition{Partition: r.Partition.Partition}
			req.Topics = append(req.Topics, kmsg.DeleteShareGroupStateRequestTopic{TopicID: r.TopicID, Partitions: one(p)})
		}
		return req
	default:
		req := &kmsg.ReadShareGroupStateSummaryRequest{Version: 1, GroupID: all[0].Group}
		for _, r := range all {
			p := kmsg.ReadShareGroupStateSummaryRequestTopicPartition{Partition: r.Partition.Partition, LeaderEpoch: -1}
			req.Topics = append(req.Topics, kmsg.ReadShareGroupStateSummaryRequestTopic{TopicID: r.TopicID, Partitions: one(p)})
		}
		return req
	}
}

func one[T any](v T) []T { return []T{v} }

// DecodeRequest returns the requests in a message to a share coordinator, in order.
func DecodeRequest(msg kmsg.Request) (all []state.Request) {
	key := func(group string, id [16]byte, partition int32) state.Key {
		return state.Key{Group: group, Partition: state.Partition{TopicID: id, Partition: partition}}
	}
	switch req := msg.(type) {
	case *kmsg.InitializeShareGroupStateRequest:
		for _, t := range req.Topics {
			for _, p := range t.Partitions {
				all = append(all, state.Request{Op: state.Initialize, Key: key(req.GroupID, t.TopicID, p.Partition), StateEpoch: p.StateEpoch, StartOffset: p.StartOffset})
			}
		}
	case *kmsg.ReadShareGroupStateRequest:
		for _, t := range req.Topics {
			for _, p := range t.Partitions {
				all = append(all, state.Request{Op: state.Read, Key: key(req.GroupID, t.TopicID, p.Partition), LeaderEpoch: cluster.LeaderEpoch(p.LeaderEpoch)})
			}
		}
	case *kmsg.WriteShareGroupStateRequest:
		for _, t := range req.Topics {
			for _, p := range t.Partitions {
				horizon, rewinds := decodeTag(p.UnknownTags)
				all = append(all, state.Request{Op: state.Write, Key: key(req.GroupID, t.TopicID, p.Partition), StateEpoch: p.StateEpoch,
					LeaderEpoch: cluster.LeaderEpoch(p.LeaderEpoch), StartOffset: p.StartOffset, Ranges: fromBatches(p.StateBatches),
					Horizon: horizon, Rewinds: rewinds})
			}
		}
	case *kmsg.DeleteShareGroupStateRequest:
		for _, t := range req.Topics {
			for _, p := range t.Partitions {
				all = append(all, state.Request{Op: state.Delete, Key: key(req.GroupID, t.TopicID, p.Partition)})
			}
		}
	case *kmsg.ReadShareGroupStateSummaryRequest:
		for _, t := range req.Topics {
			for _, p := range t.Partitions {
				all = append(all, state.Request{Op: state.Summarize, Key: key(req.GroupID, t.TopicID, p.Partition)})
			}
		}
	}
	return all
}

// EncodeResponse returns the answer to a message, from the results of its requests in order.
func EncodeResponse(msg kmsg.Request, results []state.Result) kmsg.Response {
	next := func() (r state.Result) {
		r, results = results[0], results[1:]
		return r
	}
	answer := msg.ResponseKind()
	switch req := msg.(type) {
	case *kmsg.InitializeShareGroupStateRequest:
		resp := answer.(*kmsg.InitializeShareGroupStateResponse)
		for _, t := range req.Topics {
			out := kmsg.InitializeShareGroupStateResponseTopic{TopicID: t.TopicID}
			for _, p := range t.Partitions {
				out.Partitions = append(out.Partitions, kmsg.InitializeShareGroupStateResponseTopicPartition{Partition: p.Partition, ErrorCode: int16(next().Err)})
			}
			resp.Topics = append(resp.Topics, out)
		}
	case *kmsg.ReadShareGroupStateRequest:
		resp := answer.(*kmsg.ReadShareGroupStateResponse)
		for _, t := range req.Topics {
			out := kmsg.ReadShareGroupStateResponseTopic{TopicID: t.TopicID}
			for _, p := range t.Partitions {
				r := next()
				out.Partitions = append(out.Partitions, kmsg.ReadShareGroupStateResponseTopicPartition{Partition: p.Partition, ErrorCode: int16(r.Err), StateEpoch: r.StateEpoch,
					StartOffset: r.StartOffset, StateBatches: toBatches[kmsg.ReadShareGroupStateResponseTopicPartitionStateBatch](r.Ranges),
					UnknownTags: encodeTag(r.Horizon, false)})
			}
			resp.Topics = append(resp.Topics, out)
		}
	case *kmsg.WriteShareGroupStateRequest:
		resp := answer.(*kmsg.WriteShareGroupStateResponse)
		for _, t := range req.Topics {
			out := kmsg.WriteShareGroupStateResponseTopic{TopicID: t.TopicID}
			for _, p := range t.Partitions {
				out.Partitions = append(out.Partitions, kmsg.WriteShareGroupStateResponseTopicPartition{Partition: p.Partition, ErrorCode: int16(next().Err)})
			}
			resp.Topics = append(resp.Topics, out)
		}
	case *kmsg.DeleteShareGroupStateRequest:
		resp := answer.(*kmsg.DeleteShareGroupStateResponse)
		for _, t := range req.Topics {
			out := kmsg.DeleteShareGroupStateResponseTopic{TopicID: t.TopicID}
			for _, p := range t.Partitions {
				out.Partitions = append(out.Partitions, kmsg.DeleteShareGroupStateResponseTopicPartition{Partition: p.Partition, ErrorCode: int16(next().Err)})
			}
			resp.Topics = append(resp.Topics, out)
		}
	case *kmsg.ReadShareGroupStateSummaryRequest:
		resp := answer.(*kmsg.ReadShareGroupStateSummaryResponse)
		for _, t := range req.Topics {
			out := kmsg.ReadShareGroupStateSummaryResponseTopic{TopicID: t.TopicID}
			for _, p := range t.Partitions {
				r := next()
				out.Partitions = append(out.Partitions, kmsg.ReadShareGroupStateSummaryResponseTopicPartition{Partition: p.Partition, ErrorCode: int16(r.Err), StateEpoch: r.StateEpoch,
					LeaderEpoch: int32(r.LeaderEpoch), StartOffset: r.StartOffset, DeliveryCompleteCount: r.Finished})
			}
			resp.Topics = append(resp.Topics, out)
		}
	}
	return answer
}

// decodeResponse returns the results in an answer, in order.
func decodeResponse(msg kmsg.Response) (all []state.Result) {
	switch resp := msg.(type) {
	case *kmsg.InitializeShareGroupStateResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				all = append(all, state.Refusal(cluster.ErrorCode(p.ErrorCode)))
			}
		}
	case *kmsg.ReadShareGroupStateResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				horizon, _ := decodeTag(p.UnknownTags)
				all = append(all, state.Result{Err: cluster.ErrorCode(p.ErrorCode), StateEpoch: p.StateEpoch, StartOffset: p.StartOffset,
					Ranges: fromBatches(p.StateBatches), Horizon: horizon})
			}
		}
	case *kmsg.WriteShareGroupStateResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				all = append(all, state.Refusal(cluster.ErrorCode(p.ErrorCode)))
			}
		}
	case *kmsg.DeleteShareGroupStateResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				all = append(all, state.Refusal(cluster.ErrorCode(p.ErrorCode)))
			}
		}
	case *kmsg.ReadShareGroupStateSummaryResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				all = append(all, state.Result{Err: cluster.ErrorCode(p.ErrorCode), StateEpoch: p.StateEpoch, LeaderEpoch: cluster.LeaderEpoch(p.LeaderEpoch),
					StartOffset: p.StartOffset, Finished: p.DeliveryCompleteCount})
			}
		}
	}
	return all
}

// horizonTag is a tagged field of a partition that Kafka does not use. It has the horizon, and a byte for Rewinds.
const horizonTag = 0x6b6c

func encodeTag(h state.Horizon, rewinds bool) (tags kmsg.Tags) {
	value := append(h.Encode(), 0)
	if rewinds {
		value[4] = 1
	}
	tags.Set(horizonTag, value)
	return tags
}

func decodeTag(tags kmsg.Tags) (h state.Horizon, rewinds bool) {
	tags.Each(func(tag uint32, value []byte) {
		if tag == horizonTag && len(value) > 4 {
			h, rewinds = state.DecodeHorizon(value), value[4] == 1
		}
	})
	return h, rewinds
}

// stateBatch is a range in a message. Both types have the same fields.
type stateBatch interface {
	kmsg.ReadShareGroupStateResponseTopicPartitionStateBatch | kmsg.WriteShareGroupStateRequestTopicPartitionStateBatch
}

func toBatches[B stateBatch](ranges []state.Range) []B {
	out := make([]B, len(ranges))
	for i, r := range ranges {
		out[i] = B(kmsg.ReadShareGroupStateResponseTopicPartitionStateBatch{FirstOffset: r.First, LastOffset: r.Last, DeliveryState: int8(r.State), DeliveryCount: r.Count})
	}
	return out
}

func fromBatches[B stateBatch](batches []B) []state.Range {
	out := make([]state.Range, len(batches))
	for i := range batches {
		b := kmsg.ReadShareGroupStateResponseTopicPartitionStateBatch(batches[i])
		out[i] = state.Range{First: b.FirstOffset, Last: b.LastOffset, State: state.Delivery(b.DeliveryState), Count: b.DeliveryCount}
	}
	return out
}
