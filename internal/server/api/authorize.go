package api

import (
	"context"
	"log/slog"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/loglevel"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
	"klamm/internal/server/clients"
)

// Authorization follows Kafka's AuthHelper: each handler checks the operation on the resource of its request. Without
// an authorizer everything is allowed. A check allocates nothing.

// allowed reports whether the client of a request may do an operation on a resource, and logs a refusal.
func (h *Handlers) allowed(r *wire.Request, op acl.Operation, t acl.ResourceType, name string) bool {
	if h.allowedQuietly(r, op, t, name) {
		return true
	}
	h.denials.note(r, op, t, name)
	return false
}

// allowedQuietly is allowed without the log line, for checks that often fail: those that filter a list, and those where
// another permission is enough.
func (h *Handlers) allowedQuietly(r *wire.Request, op acl.Operation, t acl.ResourceType, name string) bool {
	a := h.d.Authorizer
	return a == nil || a.Allows(r.Conn.Principal(), r.Conn.RemoteHost(), op, t, name) ||
		t == acl.Topic && keepsAuditLog(r, name)
}

// keepsAuditLog reports whether a request for a topic is that of a broker for the audit log. Brokers write and read it
// like clients, but need no ACLs for it.
func keepsAuditLog(r *wire.Request, topic string) bool {
	return topic == cluster.AuditTopic && r.Conn.FromBroker()
}

// allowedOnCluster is allowed for the cluster resource.
func (h *Handlers) allowedOnCluster(r *wire.Request, op acl.Operation) bool {
	return h.allowed(r, op, acl.Cluster, acl.ClusterName)
}

// operationsOn returns a bit for each operation that the resource type has and the client may do.
func (h *Handlers) operationsOn(r *wire.Request, t acl.ResourceType, name string) int32 {
	granted := int32(0)
	for _, op := range t.Operations() {
		if h.d.LikeKafka39 && t.IsOfKafka4(op) {
			continue
		}
		if h.d.Authorizer == nil || h.allowedQuietly(r, op, t, name) {
			granted |= 1 << op
		}
	}
	return granted
}

// clusterOperationsFor returns the bits for the cluster resource, or 0 if the client may not describe it.
func (h *Handlers) clusterOperationsFor(r *wire.Request) int32 {
	if !h.allowedOnCluster(r, acl.Describe) {
		return 0
	}
	return h.operationsOn(r, acl.Cluster, acl.ClusterName)
}

// operationsNotAsked is the protocol's default for a field of authorized operations that was not requested.
const operationsNotAsked = -1 << 31

// The messages of Kafka's answers.
var (
	topicDenied   = cluster.APIError{Code: cluster.TopicAuthorizationFailed, Message: "Topic authorization failed."}
	groupDenied   = cluster.APIError{Code: cluster.GroupAuthorizationFailed, Message: "Group authorization failed."}
	clusterDenied = cluster.APIError{Code: cluster.ClusterAuthorizationFailed, Message: "Cluster authorization failed."}
)

// betweenBrokers serves requests of brokers and controllers, which need CLUSTER_ACTION (CVE-2018-1288). Package wire
// accepts them on inter-broker listeners only, except for those that handleShareState refuses itself.
func (h *Handlers) betweenBrokers(handle func(ctx context.Context, r *wire.Request)) func(context.Context, *wire.Request) {
	return func(ctx context.Context, r *wire.Request) {
		allowed := h.allowedOnCluster(r, acl.ClusterAction)
		h.noteController(r, allowed)
		if allowed {
			handle(ctx, r)
			return
		}
		r.Respond(refusedBetweenBrokers(r.Msg), 0)
	}
}

// refusedBetweenBrokers returns the answer CLUSTER_AUTHORIZATION_FAILED to a request between brokers.
func refusedBetweenBrokers(req kmsg.Request) kmsg.Response {
	const code = int16(cluster.ClusterAuthorizationFailed)
	if key := kmsg.Key(req.Key()); key >= kmsg.InitializeShareGroupState && key <= kmsg.ReadShareGroupStateSummary {
		return refusedShareState(req, cluster.ClusterAuthorizationFailed)
	}
	resp := req.ResponseKind()
	switch resp := resp.(type) {
	case *kmsg.LeaderAndISRResponse:
		resp.ErrorCode = code
	case *kmsg.StopReplicaResponse:
		resp.ErrorCode = code
	case *kmsg.UpdateMetadataResponse:
		resp.ErrorCode = code
	case *kmsg.ControlledShutdownResponse:
		resp.ErrorCode = code
	case *kmsg.AlterPartitionResponse:
		resp.ErrorCode = code
	case *kmsg.AllocateProducerIDsResponse:
		resp.ErrorCode = code
	default:
		panic("api: no refusal for " + wire.APIName(req.Key()))
	}
	return resp
}

// newRefusalLimiter limits the log lines about a client, because one without permission often retries in a loop.
func newRefusalLimiter() *loglevel.Limiter[string] {
	return &loglevel.Limiter[string]{Burst: denialsAtOnce, Every: time.Second}
}

const denialsAtOnce = 10

// denialLog logs refusals at a limited rate.
type denialLog struct {
	log   *slog.Logger
	lines *loglevel.Limiter[string]
}

func (d *denialLog) note(r *wire.Request, op acl.Operation, t acl.ResourceType, name string) {
	clients.NoteDenial(r, op, t, name)
	if more, ok := d.lines.Allow(r.Conn.Client(), time.Now()); ok {
		d.log.Info("access denied", append([]any{"principal", r.Conn.Principal(), "operation", op.String(), "remote", r.Conn.RemoteHost(),
			"resource", t.String(), "name", name, "api", wire.APIName(r.Key)}, more...)...)
	}
}
