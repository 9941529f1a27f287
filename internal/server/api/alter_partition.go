package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/controller"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
)

// AlterPartition, key 56, versions 0-3 (KIP-497). A leader asks the controller to change the ISR of its partitions.
// Only brokers may send it.
//
//	v1  leader recovery state
//	v2  topics by id
//	v3  broker epochs of the ISR's members
func (h *Handlers) handleAlterPartition(_ context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.AlterPartitionRequest)
	asked := alterPartitionAsked(req)
	asked.Conn = uint64(r.Conn.ID())
	askController(h, asked, func(result controller.AlterPartitionResult) {
		if result.Err == cluster.NetworkException {
			r.Close("the leader has a newer connection", nil) // if it still uses this one, it connects again
			return
		}
		r.Respond(alterPartitionResponse(req, result), 0)
	})
}

func alterPartitionAsked(req *kmsg.AlterPartitionRequest) controller.AlterPartition {
	out := controller.AlterPartition{Broker: cluster.BrokerID(req.BrokerID), BrokerEpoch: cluster.BrokerEpoch(req.BrokerEpoch), Version: req.Version}
	for i := range req.Topics {
		t := &req.Topics[i]
		topic := controller.AlterPartitionTopic{Name: t.Topic, ID: t.TopicID}
		for j := range t.Partitions {
			p := &t.Partitions[j]
			isr, epochs := requestedISR(req.Version, p)
			topic.Partitions = append(topic.Partitions, controller.AlterPartitionPartition{
				Partition:      p.Partition,
				LeaderEpoch:    cluster.LeaderEpoch(p.LeaderEpoch),
				ISR:            isr,
				BrokerEpochs:   epochs,
				Recovery:       cluster.LeaderRecoveryState(p.LeaderRecoveryState),
				PartitionEpoch: cluster.PartitionEpoch(p.PartitionEpoch),
				Eligible:       wire.Eligible(&p.UnknownTags),
			})
		}
		out.Topics = append(out.Topics, topic)
	}
	return out
}

// requestedISR returns the ISR of a request, and from version 3 on the broker epochs of its members.
func requestedISR(version int16, p *kmsg.AlterPartitionRequestTopicPartition) (isr []cluster.BrokerID, epochs []cluster.BrokerEpoch) {
	if version < 3 {
		return brokerIDs(p.NewISR), nil
	}
	for _, m := range p.NewEpochISR {
		isr, epochs = append(isr, cluster.BrokerID(m.BrokerID)), append(epochs, cluster.BrokerEpoch(m.BrokerEpoch))
	}
	return isr, epochs
}

func alterPartitionResponse(req *kmsg.AlterPartitionRequest, result controller.AlterPartitionResult) *kmsg.AlterPartitionResponse {
	resp := req.ResponseKind().(*kmsg.AlterPartitionResponse)
	resp.ErrorCode = int16(result.Err)
	for _, t := range result.Topics {
		topic := kmsg.NewAlterPartitionResponseTopic()
		topic.Topic, topic.TopidID = t.Name, t.ID
		for _, p := range t.Partitions {
			out := kmsg.NewAlterPartitionResponseTopicPartition()
			out.Partition, out.ErrorCode = p.Partition, int16(p.Err)
			if p.Err == cluster.None {
				out.LeaderID, out.LeaderEpoch = int32(p.State.Leader), int32(p.State.LeaderEpoch)
				out.LeaderRecoveryState, out.PartitionEpoch = int8(p.State.Recovery), int32(p.State.PartitionEpoch)
				out.ISR = wireIDs(p.State.ISR)
				wire.SetEligible(&out.UnknownTags, p.State.Eligible)
			}
			topic.Partitions = append(topic.Partitions, out)
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return resp
}
