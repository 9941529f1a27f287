package api

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/clock"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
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
	return a == nil || a.Allows(r.Conn.Principal(), r.Conn.RemoteHost(), op, t, name)
}

// allowedOnCluster is allowed for the cluster resource.
func (h *Handlers) allowedOnCluster(r *wire.Request, op acl.Operation) bool {
	return h.allowed(r, op, acl.Cluster, acl.ClusterName)
}

// operationsOn returns a bit for each operation that the resource type has and the client may do.
func (h *Handlers) operationsOn(r *wire.Request, t acl.ResourceType, name string) int32 {
	granted := int32(0)
	for _, op := range t.Operations() {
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
// accepts them on inter-broker listeners only.
func (h *Handlers) betweenBrokers(handle func(ctx context.Context, r *wire.Request)) func(context.Context, *wire.Request) {
	return func(ctx context.Context, r *wire.Request) {
		if h.allowedOnCluster(r, acl.ClusterAction) {
			handle(ctx, r)
			return
		}
		r.SpendAsClient()
		r.Respond(refusedBetweenBrokers(r.Msg), 0)
	}
}

// refusedBetweenBrokers returns the answer CLUSTER_AUTHORIZATION_FAILED to a request between brokers.
func refusedBetweenBrokers(req kmsg.Request) kmsg.Response {
	const code = int16(cluster.ClusterAuthorizationFailed)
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

// denialLog logs refusals at a limited rate, because a client without permission often retries in a loop.
type denialLog struct {
	log    *slog.Logger
	budget logBudget
}

const (
	denialsPerSecond       = 10
	deniedClientsPerSecond = 100
)

func (d *denialLog) note(r *wire.Request, op acl.Operation, t acl.ResourceType, name string) {
	suppressed, write := d.budget.take(r.Conn.Client(), time.Now())
	if !write {
		return
	}
	args := []any{"principal", r.Conn.Principal(), "operation", op.String(), "remote", r.Conn.RemoteHost(),
		"resource", t.String(), "name", name, "api", wire.APIName(r.Key)}
	if suppressed > 0 {
		args = append(args, "suppressed", suppressed)
	}
	d.log.Info("access denied", args...)
}

// logBudget allows denialsPerSecond log lines each second, and then one for each further client. So the refusals of
// one client do not hide those of another. It is safe for concurrent use.
type logBudget struct {
	mu struct {
		sync.Mutex
		second     int64 // by clock.NanosAt
		suppressed int
		clients    []string // of the lines of this second
	}
}

// take reports whether a line may be logged now, and how many were suppressed since the last one.
func (b *logBudget) take(client string, now time.Time) (suppressed int, write bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if second := clock.NanosAt(now) / int64(time.Second); b.mu.second != second {
		b.mu.second, b.mu.clients = second, nil
	}
	suppressed = b.mu.suppressed
	if n := len(b.mu.clients); n >= deniedClientsPerSecond || n >= denialsPerSecond && slices.Contains(b.mu.clients, client) {
		b.mu.suppressed++
		return suppressed, false
	}
	b.mu.suppressed, b.mu.clients = 0, append(b.mu.clients, client)
	return suppressed, true
}
