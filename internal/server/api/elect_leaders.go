package api

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/metadata"
	"klamm/internal/controller"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
)

// ElectLeaders, key 43, versions 0-2 (KIP-460). It needs ALTER on the cluster.
//
// A null list of partitions asks for all that this broker knows; the answer then leaves out those that need no
// election. The answer comes when this broker's metadata shows the elected leaders. After the timeout, the missing ones
// are answered with REQUEST_TIMED_OUT, though they are elected. A partition that never had a leader is answered like
// the others (W3). A broker that is not the controller answers NOT_CONTROLLER for each partition. An unknown election
// type is INVALID_REQUEST.
//
//	v0  preferred elections only
//	v1  unclean elections
//	v2  flexible
func (h *Handlers) handleElectLeaders(_ context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.ElectLeadersRequest)
	asked := controller.ElectLeaders{Type: controller.PreferredElection}
	if req.Version >= 1 {
		asked.Type = controller.ElectionType(req.ElectionType)
	}
	if asked.Type != controller.PreferredElection && asked.Type != controller.UncleanElection {
		resp := req.ResponseKind().(*kmsg.ElectLeadersResponse)
		resp.ErrorCode = int16(cluster.InvalidRequest)
		r.Respond(resp, 0)
		return
	}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			asked.Partitions = append(asked.Partitions, cluster.TopicPartition{Topic: t.Topic, Partition: p})
		}
	}
	if !h.allowedOnCluster(r, acl.Alter) { // Kafka: the code is set for the request and for each partition
		resp := electLeadersResponse(req, failedElections(asked.Partitions, clusterDenied))
		resp.ErrorCode = int16(clusterDenied.Code)
		r.Respond(resp, 0)
		return
	}
	if req.Topics == nil {
		asked.Partitions = allPartitions(h.d.Cache.Image())
	}
	deadline := time.Now().Add(max(0, requestTimeout(req.TimeoutMillis)))
	askController(h, asked, func(result controller.ElectLeadersResult) {
		elections := result.Partitions
		if result.Err != cluster.None {
			elections = failedElections(asked.Partitions, cluster.APIError{Code: result.Err})
		}
		if !h.d.LikeKafka39 {
			wordLikeKafka4(elections, h.d.Cache.Image())
		}
		if req.Topics == nil {
			elections = slices.DeleteFunc(elections, func(e controller.PartitionElection) bool { return e.Err == cluster.ElectionNotNeeded })
		}
		h.awaitElected(elections, deadline, func() { r.Respond(electLeadersResponse(req, elections), 0) })
	})
}

// wordLikeKafka4 gives failed elections the messages of Kafka 4's ReplicationControlManager.
func wordLikeKafka4(elections []controller.PartitionElection, im *metadata.Image) {
	for i, e := range elections {
		switch _, exists := im.Topic(e.Topic); {
		case e.Err == cluster.UnknownTopicOrPartition && exists:
			elections[i].Message = "No such partition as " + e.TopicPartition.String()
		case e.Err == cluster.UnknownTopicOrPartition:
			elections[i].Message = "No such topic as " + e.Topic
		case e.Err == cluster.PreferredLeaderNotAvailable: // the controller's message can have the reason
			elections[i].Message = strings.TrimSpace("The preferred leader was not available. " + e.Message)
		}
	}
}

// failedElections returns the same error for each partition.
func failedElections(tps []cluster.TopicPartition, e cluster.APIError) []controller.PartitionElection {
	out := make([]controller.PartitionElection, len(tps))
	for i, tp := range tps {
		out[i] = controller.PartitionElection{TopicPartition: tp, Err: e.Code, Message: e.Message}
	}
	return out
}

// awaitElected calls done once this broker's metadata shows all elected leaders, or at the deadline (Kafka:
// DelayedElectLeader). It sets REQUEST_TIMED_OUT for those that are missing then.
func (h *Handlers) awaitElected(elections []controller.PartitionElection, deadline time.Time, done func()) {
	var topics []string
	for _, e := range elections {
		if e.Err == cluster.None {
			topics = append(topics, e.Topic)
		}
	}
	if len(topics) == 0 {
		done()
		return
	}
	isMissing := func(im *metadata.Image, e controller.PartitionElection) bool {
		p, ok := im.Partition(e.TopicPartition)
		return e.Err == cluster.None && (!ok || p.Leader != e.Leader)
	}
	slices.Sort(topics)
	h.d.Cache.Await(slices.Compact(topics), deadline, func(im *metadata.Image) bool {
		return !slices.ContainsFunc(elections, func(e controller.PartitionElection) bool { return isMissing(im, e) })
	}, func(ok bool) {
		im := h.d.Cache.Image()
		for i := range elections {
			if !ok && isMissing(im, elections[i]) {
				elections[i].Err = cluster.RequestTimedOut
			}
		}
		done()
	})
}

func allPartitions(im *metadata.Image) []cluster.TopicPartition {
	var out []cluster.TopicPartition
	for t := range im.Topics() {
		for _, p := range t.Partitions {
			out = append(out, cluster.TopicPartition{Topic: t.Name, Partition: p.Index})
		}
	}
	return out
}

func electLeadersResponse(req *kmsg.ElectLeadersRequest, elections []controller.PartitionElection) *kmsg.ElectLeadersResponse {
	resp := req.ResponseKind().(*kmsg.ElectLeadersResponse)
	for _, e := range elections {
		if n := len(resp.Topics); n == 0 || resp.Topics[n-1].Topic != e.Topic {
			t := kmsg.NewElectLeadersResponseTopic()
			t.Topic = e.Topic
			resp.Topics = append(resp.Topics, t)
		}
		p := kmsg.NewElectLeadersResponseTopicPartition()
		p.Partition, p.ErrorCode, p.ErrorMessage = e.Partition, int16(e.Err), nullable(e.Message)
		t := &resp.Topics[len(resp.Topics)-1]
		t.Partitions = append(t.Partitions, p)
	}
	return resp
}
