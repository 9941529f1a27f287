package api

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/quota"
	"klamm/internal/broker/topics"
	"klamm/internal/config"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
	"klamm/internal/server/api/auditing"
)

// CreateTopics, key 19, versions 0-7.
//
// Only the active controller's broker serves it; others forward it, or answer NOT_CONTROLLER. It needs CREATE on the
// cluster or on each topic. topics.Manager checks the topics, in Kafka's order and with its texts.
//
// The answer comes when every partition of the new topics has a leader in this broker's metadata, so that a client can
// use the topic at once. If the name is still being deleted, the creation waits for that. After the timeout the
// unfinished topics are answered with REQUEST_TIMED_OUT and are still created. A timeout of 0 or less answers at once,
// with REQUEST_TIMED_OUT for successes, as Kafka does.
//
// The setting trash.restore restores a deleted topic, see topics/restoration.go.
//
//	v1  validate only, error messages
//	v4  -1 for partitions and replication factor (served in any version)
//	v5  partitions, replication factor and configs in the answer, if the client has DESCRIBE_CONFIGS
//	v6  mutation quota is strict
//	v7  topic id
func (h *Handlers) handleCreateTopics(ctx context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.CreateTopicsRequest)
	if !h.d.Controller.IsActive() {
		resp := req.ResponseKind().(*kmsg.CreateTopicsResponse)
		for _, t := range req.Topics {
			resp.Topics = append(resp.Topics, createTopicError(t.Topic, cluster.APIError{Code: cluster.NotController}))
		}
		r.Respond(resp, 0)
		return
	}
	times := map[string]int{}
	for _, t := range req.Topics {
		times[t.Topic]++
	}
	mayCreate := h.allowedQuietly(r, acl.Create, acl.Cluster, acl.ClusterName)
	may := func(op acl.Operation) func(string) bool {
		return func(topic string) bool { return h.allowed(r, op, acl.Topic, topic) }
	}
	rights := topics.Rights{Read: may(acl.Read), Write: may(acl.Write), Delete: may(acl.Delete), AlterConfigs: may(acl.AlterConfigs),
		Principal:     r.Conn.Principal(),
		DescribeGroup: func(group string) bool { return h.allowedQuietly(r, acl.Describe, acl.Group, group) }}
	c := &createTopics{mutations: h.mutationQuota(r, 6)}
	c.Timeout, c.ValidateOnly, c.Began, c.Charge = requestTimeout(req.TimeoutMillis), req.ValidateOnly, time.Now(), charging(c.mutations)
	for _, t := range req.Topics {
		item := &topics.Creation{NewTopic: newTopicAsked(&t), Rights: rights, Author: auditing.AuthorOf(r)}
		switch {
		case t.Topic == clusterMetadataTopic:
			item.Err = cluster.Errorf(cluster.InvalidRequest, "Creation of internal topic %s is prohibited.", clusterMetadataTopic)
		case times[t.Topic] > 1:
			item.Err = cluster.Errorf(cluster.InvalidRequest, "Found multiple entries for this topic.")
		case !mayCreate && !h.allowed(r, acl.Create, acl.Topic, t.Topic):
			item.Err = cluster.Errorf(cluster.TopicAuthorizationFailed, "Authorization failed.")
		}
		c.Items = append(c.Items, item)
		c.hideConfigs = append(c.hideConfigs, !h.allowedQuietly(r, acl.DescribeConfigs, acl.Topic, t.Topic))
	}
	h.createAndAnswer(ctx, r, c)
}

// clusterMetadataTopic is the name of KRaft's log, which no client may create.
const clusterMetadataTopic = "__cluster_metadata"

// createTopics is a CreateTopics request that is being served.
type createTopics struct {
	topics.CreateRequest
	hideConfigs []bool // for each item: the client may not describe the topic's configs
	mutations   *quota.Mutation
}

// createAndAnswer creates the topics and answers. It retries while names are marked for deletion.
func (h *Handlers) createAndAnswer(ctx context.Context, r *wire.Request, c *createTopics) {
	if pause := h.topics.TryCreate(ctx, &c.CreateRequest); pause > 0 {
		retry := func(ctx context.Context, r *wire.Request) { h.createAndAnswer(ctx, r, c) }
		h.deferral.after(pause, r, h.bounded(retry, r))
		return
	}
	answer := func() {
		r.Respond(h.createTopicsResponse(r, c), c.mutations.Throttle(time.Now()))
	}
	created := topics.Created(c.Items)
	switch {
	case c.ValidateOnly || len(created) == 0:
		answer()
	case c.Timeout <= 0:
		for _, item := range c.Items {
			timedOut(&item.Err)
		}
		answer()
	default:
		h.topics.AwaitLeaders(created, c.Timeout-time.Since(c.Began), answer)
	}
}

// timeoutMax limits the time that a request waits for its effect, because it waits even if the client has gone.
const timeoutMax = 5 * time.Minute

// requestTimeout returns the time that a client waits; 0 or less does not wait.
func requestTimeout(timeoutMs int32) time.Duration {
	return min(time.Duration(timeoutMs)*time.Millisecond, timeoutMax)
}

// timedOut answers a success with REQUEST_TIMED_OUT, as Kafka does if the client does not wait.
func timedOut(e *cluster.APIError) {
	if !e.Failed() {
		*e = cluster.APIError{Code: cluster.RequestTimedOut}
	}
}

func newTopicAsked(t *kmsg.CreateTopicsRequestTopic) topics.NewTopic {
	out := topics.NewTopic{Name: t.Topic, Partitions: t.NumPartitions, ReplicationFactor: t.ReplicationFactor}
	if len(t.ReplicaAssignment) > 0 {
		out.Assignment = map[int32][]cluster.BrokerID{}
	}
	for _, p := range t.ReplicaAssignment {
		out.Assignment[p.Partition] = brokerIDs(p.Replicas)
	}
	for _, c := range t.Configs {
		out.Settings = append(out.Settings, topics.Setting{Name: c.Name, Value: c.Value})
	}
	return out
}

func brokerIDs(ids []int32) []cluster.BrokerID {
	out := make([]cluster.BrokerID, len(ids))
	for i, id := range ids {
		out[i] = cluster.BrokerID(id)
	}
	return out
}

// createdConfigBytes is the approximate size of a setting in the answer.
const createdConfigBytes = 150

// createTopicsResponse returns the answer. The settings of a new topic take several kilobytes, a hundred times as much
// as its name in the request. If the client may not use that memory, the answer has an error in their place.
// DescribeConfigs returns them later.
func (h *Handlers) createTopicsResponse(r *wire.Request, request *createTopics) *kmsg.CreateTopicsResponse {
	req := r.Msg.(*kmsg.CreateTopicsRequest)
	resp := req.ResponseKind().(*kmsg.CreateTopicsResponse)
	resp.Topics = make([]kmsg.CreateTopicsResponseTopic, 0, len(request.Items))
	for i, c := range request.Items {
		configError := cluster.None
		if request.hideConfigs[i] {
			configError = cluster.TopicAuthorizationFailed
		}
		if c.Err.Failed() {
			t := createTopicError(c.Name, c.Err)
			t.ConfigErrorCode = int16(configError)
			t.TopicID = c.ID // Kafka: set beside the error if the topic was written and only the wait timed out
			resp.Topics = append(resp.Topics, t)
			continue
		}
		t := kmsg.NewCreateTopicsResponseTopic()
		t.Topic, t.TopicID, t.ErrorMessage = c.Name, c.ID, nullable(c.Note)
		t.NumPartitions, t.ReplicationFactor = int32(len(c.Replicas)), int16(len(c.Replicas[0]))
		if request.hideConfigs[i] {
			t.NumPartitions, t.ReplicationFactor, t.ConfigErrorCode = -1, -1, int16(configError)
			t.Configs = []kmsg.CreateTopicsResponseTopicConfig{}
		} else if req.Version >= 5 {
			entries := h.d.Config.DescribeTopicWith(c.Name, c.Own, nil)
			h.d.Config.DescribeReplication(entries, int(t.ReplicationFactor))
			t.Configs = createdConfigs(shownTo(r, entries, c.Own))
			if code := take(r, len(t.Configs)*createdConfigBytes, cluster.RequestTimedOut); code != cluster.None {
				t.ConfigErrorCode, t.Configs = int16(code), []kmsg.CreateTopicsResponseTopicConfig{}
			}
		}
		resp.Topics = append(resp.Topics, t)
	}
	return resp
}

func createTopicError(topic string, e cluster.APIError) kmsg.CreateTopicsResponseTopic {
	t := kmsg.NewCreateTopicsResponseTopic()
	t.Topic, t.ErrorCode, t.ErrorMessage = topic, int16(e.Code), nullable(e.Message)
	t.NumPartitions, t.ReplicationFactor = -1, -1
	t.Configs = []kmsg.CreateTopicsResponseTopicConfig{}
	return t
}

func createdConfigs(entries []config.Entry) []kmsg.CreateTopicsResponseTopicConfig {
	out := make([]kmsg.CreateTopicsResponseTopicConfig, 0, len(entries))
	for _, e := range entries {
		c := kmsg.NewCreateTopicsResponseTopicConfig()
		c.Name, c.Value, c.ReadOnly, c.Source, c.IsSensitive = e.Name, e.Value, e.ReadOnly, int8(e.Source), e.Sensitive
		out = append(out, c)
	}
	return out
}

// CreateTopic makes one attempt of a creation for the broker itself, without ACLs and quotas.
func (h *Handlers) CreateTopic(ctx context.Context, c *topics.Creation, validateOnly bool) {
	h.topics.Create(ctx, []*topics.Creation{c}, validateOnly, nil)
}

// CreateOwnTopic creates a topic that the brokers themselves write to, if it does not exist. It returns once the topic
// is in the store.
func (h *Handlers) CreateOwnTopic(ctx context.Context, topic topics.NewTopic) error {
	item := &topics.Creation{NewTopic: topic}
	h.CreateTopic(ctx, item, false)
	if item.Err.Failed() && item.Err.Code != cluster.TopicAlreadyExists {
		return fmt.Errorf("create topic %s: %s %s", topic.Name, item.Err.Code, item.Err.Message)
	}
	return nil
}
