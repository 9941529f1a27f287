package api

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/topics"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
)

// CreatePartitions, key 37, versions 0-3.
//
// Only the active controller's broker serves it; others forward it, or answer NOT_CONTROLLER. It needs ALTER on each
// topic. topics.Manager checks the additions, in Kafka's order and with its texts. The answer comes, as for
// CreateTopics, when all partitions of the topics have leaders. Kafka fails the whole request if one topic meets an
// unexpected error; here only that topic is answered with UNKNOWN_SERVER_ERROR.
//
//	v3  mutation quota is strict
func (h *Handlers) handleCreatePartitions(ctx context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.CreatePartitionsRequest)
	items := make([]*topics.Addition, len(req.Topics))
	times := map[string]int{}
	for i, t := range req.Topics {
		items[i] = &topics.Addition{Topic: t.Topic, Count: int(t.Count)}
		if t.Assignment != nil {
			items[i].Assignment = make([][]cluster.BrokerID, len(t.Assignment))
		}
		for n, a := range t.Assignment {
			items[i].Assignment[n] = brokerIDs(a.Replicas)
		}
		times[t.Topic]++
	}
	mutations := h.mutationQuota(r, 3)
	isActive := h.d.Controller.IsActive()
	for _, p := range items {
		switch {
		case !isActive:
			p.Err = cluster.APIError{Code: cluster.NotController}
		case times[p.Topic] > 1:
			p.Err = cluster.Errorf(cluster.InvalidRequest, "Duplicate topic in request.")
		case !h.allowed(r, acl.Alter, acl.Topic, p.Topic):
			p.Err = cluster.Errorf(cluster.TopicAuthorizationFailed, "The topic authorization is failed.")
		case h.d.Controller.IsTopicQueuedForDeletion(p.Topic):
			p.Err = topics.QueuedForDeletion
		}
	}
	if isActive {
		h.topics.AddPartitions(ctx, items, req.ValidateOnly, charging(mutations))
	}
	answer := func() { r.Respond(createPartitionsResponse(req, items), mutations.Throttle(time.Now())) }
	timeout, added := requestTimeout(req.TimeoutMillis), topics.Added(items)
	switch {
	case req.ValidateOnly || len(added) == 0:
		answer()
	case timeout <= 0:
		for _, p := range items {
			timedOut(&p.Err)
		}
		answer()
	default:
		h.topics.AwaitLeaders(added, timeout, answer)
	}
}

// createPartitionsResponse names each topic once, also one that the request has twice, as Kafka does.
func createPartitionsResponse(req *kmsg.CreatePartitionsRequest, items []*topics.Addition) *kmsg.CreatePartitionsResponse {
	resp := req.ResponseKind().(*kmsg.CreatePartitionsResponse)
	named := map[string]bool{}
	for _, p := range items {
		if named[p.Topic] {
			continue
		}
		named[p.Topic] = true
		t := kmsg.NewCreatePartitionsResponseTopic()
		t.Topic, t.ErrorCode, t.ErrorMessage = p.Topic, int16(p.Err.Code), nullable(p.Err.Message)
		resp.Topics = append(resp.Topics, t)
	}
	return resp
}
