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

// DeleteTopics, key 20, versions 0-6.
//
// Only the active controller's broker serves it; others forward it, or answer NOT_CONTROLLER. It needs DELETE on each
// topic, but DESCRIBE is enough to learn that one does not exist. For a topic that is named by its id, the answer
// contains the name only if the client has DESCRIBE.
//
// The answer comes when the topics have left this broker's metadata, which is before their data is deleted. After the
// timeout the others are answered with REQUEST_TIMED_OUT, and their deletion continues. A timeout of 0 or less answers
// at once, with REQUEST_TIMED_OUT for successes. A topic that another request is deleting is a success.
//
// If delete.topic.enable is switched off after the request was accepted, the controller may refuse the deletion. The
// answer is then the same as for a new request. Messages (v5+) are null, as in Kafka, except for protected topics: they
// are answered with POLICY_VIOLATION and a text that names the setting and the way to delete the topic.
//
// A topic id is resolved in the controller's context or the metadata, and compared with the topic in the store. So a
// request by id never deletes a later topic of the same name. Kafka only looks up the name.
//
//	v3  TOPIC_DELETION_DISABLED instead of INVALID_REQUEST while delete.topic.enable=false
//	v5  mutation quota is strict
//	v6  by name or id; both given is INVALID_REQUEST for the whole request
func (h *Handlers) handleDeleteTopics(ctx context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.DeleteTopicsRequest)
	resp := req.ResponseKind().(*kmsg.DeleteTopicsResponse)
	asked := deleteTopicsAsked(req)
	if code := h.deleteTopicsRefusal(req, asked); code != cluster.None {
		for _, t := range asked {
			resp.Topics = append(resp.Topics, deleteTopicResult(t.Topic, t.TopicID, code))
		}
		r.Respond(resp, 0)
		return
	}
	// Two entries for one topic share one deletion and its outcome.
	byName := map[string]*topics.Deletion{}
	var items []*topics.Deletion
	of := make([]*topics.Deletion, len(asked))
	for i, t := range asked {
		d := h.deletionOf(r, t)
		if d.Err.Failed() {
			of[i] = d
			continue
		}
		if first := byName[d.Name]; first != nil && (first.ID == d.ID || d.ID.IsZero()) {
			of[i] = first
			continue
		}
		byName[d.Name] = d
		items = append(items, d)
		of[i] = d
	}
	if len(items) > 0 {
		h.followProtection(ctx)
	}
	mutations := h.mutationQuota(r, 5)
	refused := h.topics.ListenForRefusals()
	h.topics.Delete(ctx, items, charging(mutations))

	timeout := requestTimeout(req.TimeoutMillis)
	succeeded := 0
	for _, d := range items {
		if !d.Err.Failed() {
			h.hintAtRules(d.Name)
			succeeded++
			if timeout <= 0 {
				timedOut(&d.Err)
			}
		}
	}
	answer := func() {
		refused.Stop()
		for i, t := range asked {
			name := t.Topic
			if of[i].Name != "" && of[i].Err.Code != cluster.UnknownTopicID {
				name = &of[i].Name
			}
			result := deleteTopicResult(name, t.TopicID, of[i].Err.Code)
			if of[i].Err.Code == cluster.PolicyViolation {
				result.ErrorMessage = nullable(of[i].Err.Message)
			}
			resp.Topics = append(resp.Topics, result)
		}
		r.Respond(resp, mutations.Throttle(time.Now()))
	}
	if timeout <= 0 || succeeded == 0 {
		answer()
		return
	}
	h.topics.AwaitGone(items, timeout, refused, cluster.APIError{Code: deletionDisabled(req.Version)}, answer)
}

// followProtection reads the brokers' settings, so that a change of deletion.protection.topics applies to every
// deletion after its answer.
func (h *Handlers) followProtection(ctx context.Context) {
	if err := h.d.Settings.ReadBroker(ctx); err != nil {
		h.d.Log.Warn("cannot read the brokers' settings before a deletion, using the last known ones", "err", err)
	}
}

// hintAtRules logs that a deleted topic still has ACLs, which will apply to the next topic of that name (KAFKA-2700).
func (h *Handlers) hintAtRules(topic string) {
	if h.d.Authorizer == nil {
		return
	}
	if n := h.d.Authorizer.PatternsNaming(acl.Topic, topic); n > 0 {
		h.d.Log.Info("a deleted topic still has ACLs, which will apply to the next topic of that name; remove them with kafka-acls", "topic", topic, "rules", n)
	}
}

// deleteTopicsAsked returns the topics of a request of any version in the form of v6.
func deleteTopicsAsked(req *kmsg.DeleteTopicsRequest) []kmsg.DeleteTopicsRequestTopic {
	if req.Version >= 6 {
		return req.Topics
	}
	out := make([]kmsg.DeleteTopicsRequestTopic, len(req.TopicNames))
	for i := range req.TopicNames {
		out[i].Topic = &req.TopicNames[i]
	}
	return out
}

// deleteTopicsRefusal returns the code that refuses the whole request, or None.
func (h *Handlers) deleteTopicsRefusal(req *kmsg.DeleteTopicsRequest, asked []kmsg.DeleteTopicsRequestTopic) cluster.ErrorCode {
	switch {
	case !h.d.Controller.IsActive():
		return cluster.NotController
	case !h.d.Config.Broker().DeleteTopicEnable:
		return deletionDisabled(req.Version)
	}
	for _, t := range asked {
		if t.Topic != nil && t.TopicID != [16]byte{} {
			return cluster.InvalidRequest
		}
	}
	return cluster.None
}

// deletionDisabled returns the code for delete.topic.enable=false.
func deletionDisabled(version int16) cluster.ErrorCode {
	if version < 3 {
		return cluster.InvalidRequest
	}
	return cluster.TopicDeletionDisabled
}

func (h *Handlers) deletionOf(r *wire.Request, t kmsg.DeleteTopicsRequestTopic) *topics.Deletion {
	d := h.resolveDeletion(t)
	d.By = r.Conn.Principal()
	byID := !d.ID.IsZero()
	switch {
	case d.Err.Failed():
	case byID && !h.allowed(r, acl.Describe, acl.Topic, d.Name):
		// A topic id is not secret, but the name behind it is (KIP-516).
		d.Name, d.Err = "", cluster.APIError{Code: cluster.TopicAuthorizationFailed}
	case !h.allowed(r, acl.Delete, acl.Topic, d.Name):
		d.Err = cluster.APIError{Code: cluster.TopicAuthorizationFailed}
		if !byID && h.mayLearnAbsence(r, d.Name) {
			d.Err.Code = cluster.UnknownTopicOrPartition
		}
	}
	return d
}

// mayLearnAbsence reports whether a topic does not exist, and a client that may not delete it is told so (Kafka:
// ControllerApis.deleteTopics). Kafka on ZooKeeper does not tell.
func (h *Handlers) mayLearnAbsence(r *wire.Request, topic string) bool {
	_, exists := h.d.Cache.Image().Topic(topic)
	return !exists && !h.d.LikeKafka39 && h.allowedQuietly(r, acl.Describe, acl.Topic, topic)
}

func (h *Handlers) resolveDeletion(t kmsg.DeleteTopicsRequestTopic) *topics.Deletion {
	id := cluster.TopicID(t.TopicID)
	switch {
	case id.IsZero() && t.Topic == nil:
		return &topics.Deletion{Err: cluster.APIError{Code: cluster.UnknownTopicOrPartition}}
	case id.IsZero():
		return &topics.Deletion{Name: *t.Topic}
	}
	name, ok := h.d.Controller.TopicName(id)
	if !ok { // a new controller is active before it has read the topics
		name, ok = h.d.Cache.Image().TopicName(id)
	}
	if !ok {
		return &topics.Deletion{Err: cluster.APIError{Code: cluster.UnknownTopicID}}
	}
	return &topics.Deletion{Name: name, ID: id}
}

func deleteTopicResult(name *string, id [16]byte, code cluster.ErrorCode) kmsg.DeleteTopicsResponseTopic {
	t := kmsg.NewDeleteTopicsResponseTopic()
	t.Topic, t.TopicID, t.ErrorCode = name, id, int16(code)
	return t
}
