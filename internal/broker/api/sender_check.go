package api

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
)

// Connections of klamm's brokers begin with a proof. This file refuses requests in the name of such a broker on all
// other connections.

func withoutProof(broker cluster.BrokerID) error {
	return contradicted(cluster.ClusterAuthorizationFailed, "the connection is not from broker %d", broker)
}

// senderKind is the result of checking a request in the name of a broker.
type senderKind int

const (
	clientSender senderKind = iota
	// unregisteredSender may be a Kafka broker that has lost its session, or a client with an invented id. It is served
	// within the limits for clients.
	unregisteredSender
	brokerSender
)

// senderOf checks a request in the name of a broker.
func (h *Handlers) senderOf(r *wire.Request, id cluster.BrokerID) senderKind {
	if r.Conn.FromBroker() {
		return brokerSender
	}
	if kind, known := h.registered.withoutProof(id); known {
		return kind
	}
	if h.d.Cache.Image().HasBroker(id) {
		return clientSender // the broker may run klamm, and may join an ISR
	}
	return unregisteredSender
}

// hasBrokerRights reports whether a request has the listener and the permission of a broker.
func (h *Handlers) hasBrokerRights(r *wire.Request) bool {
	return r.Conn.InterBroker() && h.allowedQuietly(r, acl.ClusterAction, acl.Cluster, acl.ClusterName)
}

// followerOf checks the sender of a request with a replica id. Client quotas do not limit the requests of a
// brokerSender. Kafka exempts only its fetches, so a quota for every client id also slows down replication.
func (h *Handlers) followerOf(r *wire.Request, replicaID int32) senderKind {
	if replicaID < 0 || !h.hasBrokerRights(r) {
		return clientSender
	}
	return h.senderOf(r, cluster.BrokerID(replicaID))
}

// isFromCoordinator reports whether the sender of transaction markers counts as a broker. The request names no broker,
// so it only needs a proof if all brokers send one.
func (h *Handlers) isFromCoordinator(r *wire.Request) bool {
	return h.hasBrokerRights(r) && (r.Conn.FromBroker() || !h.registered.allProve())
}

// bySender serves requests of brokers to the controller. It refuses and logs those that are not from the broker that
// they name.
func (h *Handlers) bySender(handle func(ctx context.Context, r *wire.Request)) func(context.Context, *wire.Request) {
	return func(ctx context.Context, r *wire.Request) {
		sender := cluster.NoBroker
		switch req := r.Msg.(type) {
		case *kmsg.AlterPartitionRequest:
			sender = cluster.BrokerID(req.BrokerID)
		case *kmsg.AllocateProducerIDsRequest:
			sender = cluster.BrokerID(req.BrokerID)
		case *kmsg.ControlledShutdownRequest:
			sender = cluster.BrokerID(req.BrokerID)
		}
		if h.senderOf(r, sender) == clientSender {
			h.refusedControl(r, fmt.Sprintf("the connection is not from broker %d", sender))
			r.Respond(refusedBetweenBrokers(r.Msg), 0)
			return
		}
		handle(ctx, r)
	}
}
