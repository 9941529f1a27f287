// Package senders checks requests in the name of a broker or the controller. Connections of klamm's brokers begin with
// a proof, and such requests are refused on all others. Those of Kafka's brokers are compared with the store.
package senders

import (
	"context"
	"log/slog"

	"klamm/internal/base/loglevel"
	"klamm/internal/broker/metadata"
	"klamm/internal/broker/replica"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
)

// Options configure a Check. All fields are required.
type Options struct {
	Log      *slog.Logger
	Store    coord.Store
	Cache    *metadata.Cache
	Replicas *replica.Manager
	Broker   cluster.BrokerID
	Epoch    func() cluster.BrokerEpoch // of this broker's registration
	// MayAct reports whether the client of a request has CLUSTER_ACTION.
	MayAct func(*wire.Request) bool
	// Lines limits the log lines about a client.
	Lines *loglevel.Limiter[string]
}

// Check checks the senders of the requests to one broker. It is safe for concurrent use.
type Check struct {
	Log        *slog.Logger
	lines      *loglevel.Limiter[string]
	mayAct     func(*wire.Request) bool
	control    *controlCheck
	registered *registrations
}

// New returns a check. It needs Run to learn of brokers.
func New(o Options) *Check {
	return &Check{
		Log: o.Log, lines: o.Lines, mayAct: o.MayAct,
		registered: newRegistrations(o.Store, o.Log),
		control: &controlCheck{store: o.Store, broker: o.Broker, epoch: o.Epoch, cache: o.Cache,
			hosted: o.Replicas.Hosted, topicID: o.Replicas.TopicID},
	}
}

// Run follows the registered brokers until ctx ends.
func (s *Check) Run(ctx context.Context) { s.registered.run(ctx) }

func withoutProof(broker cluster.BrokerID) error {
	return contradicted(cluster.ClusterAuthorizationFailed, "the connection is not from broker %d", broker)
}

// Kind is the result of checking a request in the name of a broker.
type Kind int

// The kinds of senders.
const (
	Client Kind = iota
	// Unregistered may be a Kafka broker that has lost its session, or a client with an invented id. It is served
	// within the limits for clients.
	Unregistered
	Broker
)

// Of checks a request in the name of a broker.
func (s *Check) Of(r *wire.Request, id cluster.BrokerID) Kind {
	if r.Conn.FromBroker() {
		return Broker
	}
	if kind, known := s.registered.withoutProof(id); known {
		return kind
	}
	if s.control.cache.Image().HasBroker(id) {
		return Client // the broker may run klamm, and may join an ISR
	}
	return Unregistered
}

// HasBrokerRights reports whether a request has the listener and the permission of a broker.
func (s *Check) HasBrokerRights(r *wire.Request) bool {
	return r.Conn.InterBroker() && s.mayAct(r)
}

// FollowerOf checks the sender of a request with a replica id. Client quotas do not limit the requests of a
// Broker. Kafka exempts only its fetches, so a quota for every client id also slows down replication.
func (s *Check) FollowerOf(r *wire.Request, replicaID int32) Kind {
	if replicaID < 0 || !s.HasBrokerRights(r) {
		return Client
	}
	return s.Of(r, cluster.BrokerID(replicaID))
}

// IsFromCoordinator reports whether the sender of transaction markers counts as a broker. The request names no broker,
// so it only needs a proof if all brokers send one.
func (s *Check) IsFromCoordinator(r *wire.Request) bool {
	return s.HasBrokerRights(r) && (r.Conn.FromBroker() || !s.registered.allProve())
}
