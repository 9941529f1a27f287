package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
)

// UnregisterBroker, key 64, version 0. It needs ALTER on the cluster. The broker is no member afterwards, until it
// starts again. It keeps its replicas and its etcd member. Unlike Kafka, klamm refuses a broker that is running.
func (h *Handlers) handleUnregisterBroker(ctx context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.UnregisterBrokerRequest)
	e := clusterDenied
	if h.allowedOnCluster(r, acl.Alter) {
		e = h.unregister(ctx, cluster.BrokerID(req.BrokerID))
	}
	resp := req.ResponseKind().(*kmsg.UnregisterBrokerResponse)
	resp.ErrorCode, resp.ErrorMessage = int16(e.Code), nullable(e.Message)
	r.Respond(resp, 0)
}

func (h *Handlers) unregister(ctx context.Context, id cluster.BrokerID) cluster.APIError {
	versions, err := coord.ReadVersions(ctx, h.d.Store)
	switch b, isMember := versions.Brokers[id]; {
	case err != nil:
		return coord.APIError(err)
	case !isMember:
		return cluster.Errorf(cluster.BrokerIDNotRegistered, "Broker ID %d is not currently registered", id)
	case b.Running:
		return cluster.Errorf(cluster.InvalidRequest,
			"Broker %d is running. Stop it first, or run: klamm broker decommission %d", id, id)
	}
	if h.d.Undo == nil {
		return coord.APIError(coord.ForgetKlammBroker(ctx, h.d.Store, id))
	}
	return coord.APIError(h.d.Undo.Forget(ctx, id))
}
