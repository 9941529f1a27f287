package driver

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/controller"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
)

// reply maps the topic ids of version 5 and later to the names in the request. It leaves out unknown ids (Kafka skips
// ids that are no longer in the context).
func (r *leaderAndISR) reply(resp kmsg.Response) controller.Event {
	answer := resp.(*kmsg.LeaderAndISRResponse)
	ev := controller.LeaderAndISRReply{Request: r.effect, Err: cluster.ErrorCode(answer.ErrorCode)}
	add := func(topic string, p kmsg.LeaderAndISRResponseTopicPartition) {
		tp := cluster.TopicPartition{Topic: topic, Partition: p.Partition}
		ev.Partitions = append(ev.Partitions, controller.PartitionError{TopicPartition: tp, Err: cluster.ErrorCode(p.ErrorCode), Log: replicaLog(&p),
			ISRIsBehind: wire.HasHandover(&p.UnknownTags)})
	}
	if answer.Version < 5 {
		for _, p := range answer.Partitions {
			add(p.Topic, p)
		}
		return ev
	}
	names := make(map[cluster.TopicID]string, len(r.effect.Topics))
	for _, t := range r.effect.Topics {
		names[t.ID] = t.Name
	}
	for _, t := range answer.Topics {
		if name, ok := names[t.TopicID]; ok {
			for _, p := range t.Partitions {
				add(name, p)
			}
		}
	}
	return ev
}

func (r *updateMetadata) reply(resp kmsg.Response) controller.Event {
	answer := resp.(*kmsg.UpdateMetadataResponse)
	ev := controller.UpdateMetadataReply{Request: r.effect, Err: cluster.ErrorCode(answer.ErrorCode)}
	answer.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == cluster.SilentLeadersTag {
			ev.SilentLeaders = cluster.DecodeBrokerIDs(value)
		}
	})
	return ev
}

func (r *stopReplica) reply(resp kmsg.Response) controller.Event {
	answer := resp.(*kmsg.StopReplicaResponse)
	ev := controller.StopReplicaReply{Request: r.effect, Err: cluster.ErrorCode(answer.ErrorCode)}
	for _, p := range answer.Partitions {
		tp := cluster.TopicPartition{Topic: p.Topic, Partition: p.Partition}
		ev.Partitions = append(ev.Partitions, controller.PartitionError{TopicPartition: tp, Err: cluster.ErrorCode(p.ErrorCode)})
	}
	return ev
}

// replicaLog returns the log report that a klamm broker adds to its answer for a partition, or nil if there is none.
func replicaLog(p *kmsg.LeaderAndISRResponseTopicPartition) *cluster.ReplicaLog {
	var out *cluster.ReplicaLog
	var proof []byte
	p.UnknownTags.Each(func(tag uint32, value []byte) {
		if l, ok := cluster.DecodeReplicaLog(value); ok && tag == cluster.ReplicaLogTag {
			out = &l
		} else if tag == cluster.ReplicaProofTag {
			proof = value
		}
	})
	if out != nil {
		out.DecodeProof(proof)
	}
	return out
}
