package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/config/topicrule"
	"klamm/internal/controller"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
)

// AlterPartitionReassignments, key 45, versions 0-1 (KIP-455). It needs ALTER on the cluster. The answer comes when the
// reassignments have begun; the timeout is ignored, as in Kafka. A broker that is not the controller answers
// NOT_CONTROLLER for the whole request.
//
//	v1  can forbid a change of the replication factor (KIP-860)
func (h *Handlers) handleAlterPartitionReassignments(ctx context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.AlterPartitionAssignmentsRequest)
	resp := req.ResponseKind().(*kmsg.AlterPartitionAssignmentsResponse)
	if !h.allowedOnCluster(r, acl.Alter) {
		resp.ErrorCode, resp.ErrorMessage = int16(clusterDenied.Code), nullable(clusterDenied.Message)
		r.Respond(resp, 0)
		return
	}
	resp.AllowReplicationFactorChange = req.Version < 1 || req.AllowReplicationFactorChange
	asked := controller.AlterPartitionReassignments{KeepsReplicationFactor: !resp.AllowReplicationFactorChange}
	stopped, err := h.topics.Stopped(ctx, h.d.Cache.Image().HasBroker)
	if e := coord.APIError(err); e.Failed() {
		resp.ErrorCode, resp.ErrorMessage = int16(e.Code), nullable(e.Message)
		r.Respond(resp, 0)
		return
	}
	for _, b := range stopped {
		asked.Stopped = append(asked.Stopped, b.ID)
	}
	for _, t := range req.Topics {
		least := h.d.Config.TopicRules().Of(t.Topic, topicrule.ReplicasMin)
		for _, p := range t.Partitions {
			one := controller.PartitionReassignment{TopicPartition: cluster.TopicPartition{Topic: t.Topic, Partition: p.Partition}}
			if p.Replicas != nil {
				one.Target, one.TooFew = brokerIDs(p.Replicas), least.Check(t.Topic, int64(len(p.Replicas)))
			}
			asked.Partitions = append(asked.Partitions, one)
		}
	}
	askController(h, asked, func(result controller.AlterPartitionReassignmentsResult) {
		resp.ErrorCode = int16(result.Err)
		for _, o := range result.Partitions {
			if n := len(resp.Topics); n == 0 || resp.Topics[n-1].Topic != o.Topic {
				t := kmsg.NewAlterPartitionAssignmentsResponseTopic()
				t.Topic = o.Topic
				resp.Topics = append(resp.Topics, t)
			}
			p := kmsg.NewAlterPartitionAssignmentsResponseTopicPartition()
			p.Partition, p.ErrorCode, p.ErrorMessage = o.Partition, int16(o.Err), nullable(o.Message)
			t := &resp.Topics[len(resp.Topics)-1]
			t.Partitions = append(t.Partitions, p)
		}
		r.Respond(resp, 0)
	})
}

// ListPartitionReassignments, key 46, version 0 (KIP-455). It needs DESCRIBE on the cluster. A null list of topics asks
// for all. The answer leaves out unknown partitions and those without a reassignment.
func (h *Handlers) handleListPartitionReassignments(_ context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.ListPartitionReassignmentsRequest)
	resp := req.ResponseKind().(*kmsg.ListPartitionReassignmentsResponse)
	if !h.allowedOnCluster(r, acl.Describe) {
		resp.ErrorCode, resp.ErrorMessage = int16(clusterDenied.Code), nullable(clusterDenied.Message)
		r.Respond(resp, 0)
		return
	}
	asked := controller.ListPartitionReassignments{All: req.Topics == nil}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			asked.Partitions = append(asked.Partitions, cluster.TopicPartition{Topic: t.Topic, Partition: p})
		}
	}
	askController(h, asked, func(result controller.ListPartitionReassignmentsResult) {
		resp.ErrorCode = int16(result.Err)
		for _, o := range result.Partitions {
			if n := len(resp.Topics); n == 0 || resp.Topics[n-1].Topic != o.Topic {
				t := kmsg.NewListPartitionReassignmentsResponseTopic()
				t.Topic = o.Topic
				resp.Topics = append(resp.Topics, t)
			}
			t := &resp.Topics[len(resp.Topics)-1]
			t.Partitions = append(t.Partitions, kmsg.ListPartitionReassignmentsResponseTopicPartition{
				Partition: o.Partition, Replicas: wireIDs(o.Assignment.Replicas),
				AddingReplicas: wireIDs(o.Assignment.Adding), RemovingReplicas: wireIDs(o.Assignment.Removing),
			})
		}
		r.Respond(resp, 0)
	})
}
