package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/shard"
	"klamm/internal/broker/share/state"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
)

// Kinds of coordinators in FindCoordinator.
const (
	coordinatorOfGroup       = 0
	coordinatorOfTransaction = 1
	coordinatorOfShare       = 2
)

// FindCoordinator, key 10, versions 0-6. It needs DESCRIBE on the group or transactional id. Any broker answers: the
// coordinator is the leader of the partition of __consumer_offsets or __transaction_state that holds the name. The
// address is that of the request's listener. The first request that needs the topic creates it, even with
// auto.create.topics.enable=false. While the topic has no leader, the answer is COORDINATOR_NOT_AVAILABLE.
//
//	v0  groups only
//	v1  kinds: 0 group, 1 transaction; error message, "NONE" without an error as in Kafka
//	v3  flexible
//	v4  several keys at once, errors per key
//	v6  kind 2, share groups' state, by group:topicId:partition, with CLUSTER_ACTION. While share groups are not
//	    offered, it gets COORDINATOR_NOT_AVAILABLE, as from Kafka 3.9; INVALID_REQUEST before v6
func (h *Handlers) handleFindCoordinator(_ context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.FindCoordinatorRequest)
	kind, isServed := coordinatorKinds[req.CoordinatorType]
	mayCreate := isServed && h.mayDescribeAny(r, req, kind.resource)
	if h.findsShareCoordinator(req) {
		kind.topic, mayCreate = cluster.ShareStateTopic, h.allowedQuietly(r, acl.ClusterAction, acl.Cluster, acl.ClusterName)
	}
	if _, exists := h.d.Cache.Image().Topic(kind.topic); exists || !mayCreate {
		h.answerFindCoordinator(r, req)
		return
	}
	h.queue(r, func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, storeTimeout)
		defer cancel()
		h.autoCreate(ctx, r, []string{kind.topic}, func(map[string]cluster.ErrorCode) {
			h.answerFindCoordinator(r, req)
		})
	})
}

// coordinatorKind is a kind of coordinator that brokers have.
type coordinatorKind struct {
	topic    string // holds its records
	resource acl.ResourceType
	denied   cluster.ErrorCode
}

var coordinatorKinds = map[int8]coordinatorKind{
	coordinatorOfGroup:       {cluster.GroupOffsetsTopic, acl.Group, cluster.GroupAuthorizationFailed},
	coordinatorOfTransaction: {cluster.TransactionStateTopic, acl.TransactionalID, cluster.TransactionalIDAuthorizationFailed},
}

// mayDescribeAny reports whether the client may DESCRIBE at least one of the names. For other clients the topic is not
// created.
func (h *Handlers) mayDescribeAny(r *wire.Request, req *kmsg.FindCoordinatorRequest, t acl.ResourceType) bool {
	for _, key := range coordinatorKeys(req) {
		if h.allowedQuietly(r, acl.Describe, t, key) {
			return true
		}
	}
	return false
}

func coordinatorKeys(req *kmsg.FindCoordinatorRequest) []string {
	if req.Version < 4 {
		return []string{req.CoordinatorKey}
	}
	return once(req.CoordinatorKeys)
}

func (h *Handlers) answerFindCoordinator(r *wire.Request, req *kmsg.FindCoordinatorRequest) {
	resp := req.ResponseKind().(*kmsg.FindCoordinatorResponse)
	for _, key := range coordinatorKeys(req) {
		c := kmsg.NewFindCoordinatorResponseCoordinator()
		node, host, port, code := h.findCoordinator(r, req, key)
		c.Key, c.NodeID, c.Host, c.Port, c.ErrorCode = key, int32(node), host, port, int16(code)
		message := coordinatorMessages[code]
		c.ErrorMessage = &message
		resp.Coordinators = append(resp.Coordinators, c)
	}
	if req.Version < 4 {
		c := resp.Coordinators[0]
		resp.NodeID, resp.Host, resp.Port, resp.ErrorCode, resp.ErrorMessage = c.NodeID, c.Host, c.Port, c.ErrorCode, c.ErrorMessage
		if c.ErrorCode == 0 {
			none := "NONE"
			resp.ErrorMessage = &none
		}
	}
	r.Respond(resp, 0)
}

var coordinatorMessages = map[cluster.ErrorCode]string{
	cluster.CoordinatorNotAvailable:            "The coordinator is not available.",
	cluster.InvalidRequest:                     "This kind of coordinator is not known in this version of the request, or its key is malformed.",
	cluster.ClusterAuthorizationFailed:         clusterDenied.Message,
	cluster.GroupAuthorizationFailed:           groupDenied.Message,
	cluster.TransactionalIDAuthorizationFailed: "Transactional Id authorization failed.",
}

func (h *Handlers) findCoordinator(r *wire.Request, req *kmsg.FindCoordinatorRequest, key string) (node cluster.BrokerID, host string, port int32, code cluster.ErrorCode) {
	kind, isServed := coordinatorKinds[req.CoordinatorType]
	switch {
	case h.findsShareCoordinator(req):
		return h.findShareCoordinator(r, key)
	case req.CoordinatorType == coordinatorOfShare && req.Version >= 6:
		return cluster.NoBroker, "", -1, cluster.CoordinatorNotAvailable
	case !isServed:
		return cluster.NoBroker, "", -1, cluster.InvalidRequest
	case !h.allowed(r, acl.Describe, kind.resource, key):
		return cluster.NoBroker, "", -1, kind.denied
	}
	return h.leaderOf(r, kind.topic, func(partitions int) int32 { return shard.PartitionOf(key, partitions) })
}

func (h *Handlers) findsShareCoordinator(req *kmsg.FindCoordinatorRequest) bool {
	return req.CoordinatorType == coordinatorOfShare && req.Version >= 6 && h.d.NewGroups().Has(wire.ShareGroups)
}

func (h *Handlers) findShareCoordinator(r *wire.Request, text string) (node cluster.BrokerID, host string, port int32, code cluster.ErrorCode) {
	key, isValid := state.ParseKey(text)
	switch {
	case !h.allowedOnCluster(r, acl.ClusterAction):
		return cluster.NoBroker, "", -1, cluster.ClusterAuthorizationFailed
	case !isValid:
		return cluster.NoBroker, "", -1, cluster.InvalidRequest
	}
	return h.leaderOf(r, cluster.ShareStateTopic, func(partitions int) int32 { return shard.PartitionOf(key.String(), partitions) })
}

// leaderOf returns the leader of a partition of an internal topic, on the listener of the request.
func (h *Handlers) leaderOf(r *wire.Request, topic string, partition func(partitions int) int32) (node cluster.BrokerID, host string, port int32, code cluster.ErrorCode) {
	im := h.d.Cache.Image()
	if t, ok := im.Topic(topic); ok {
		if p, ok := t.Partition(partition(len(t.Partitions))); ok && p.Leader >= 0 {
			if e, ok := im.Endpoint(p.Leader, r.Conn.Listener()); ok {
				return p.Leader, e.Host, e.Port, cluster.None
			}
		}
	}
	return cluster.NoBroker, "", -1, cluster.CoordinatorNotAvailable
}
