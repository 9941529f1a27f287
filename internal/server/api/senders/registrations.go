package senders

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// registrations follows the store to learn which brokers send proofs. Requests only read its memory. So followers do
// not wait for a silent store, and clients cannot cause reads. It is safe for concurrent use.
//
// A new Kafka broker can be refused until its registration was read. It repeats its requests.
type registrations struct {
	store coord.Store
	log   *slog.Logger
	// unproven has each broker that was registered since the start, with the kind of the senders that name it without a
	// proof. The map is replaced and never changed.
	unproven atomic.Pointer[map[cluster.BrokerID]Kind]
}

func newRegistrations(store coord.Store, log *slog.Logger) *registrations {
	r := &registrations{store: store, log: log}
	r.unproven.Store(&map[cluster.BrokerID]Kind{})
	return r
}

// run reads the registrations after each change, until ctx ends or the store is closed.
func (r *registrations) run(ctx context.Context) {
	_ = coord.FollowBrokers(ctx, r.store, func(registered coord.Registrations) (time.Duration, error) {
		r.update(registered)
		return 0, nil
	}, func(err error) {
		r.log.Warn("cannot read the registered brokers, so requests of new brokers may be refused. Check the metadata store", "err", err)
	})
}

func (r *registrations) update(registered coord.Registrations) {
	// A klamm broker that has left still needs its proof, because it may still be in an ISR.
	next := map[cluster.BrokerID]Kind{}
	for id, kind := range *r.unproven.Load() {
		if kind == Broker {
			kind = Unregistered
		}
		next[id] = kind
	}
	for id, node := range registered {
		next[id] = Broker
		if node.Err == nil && node.Value.Proves() {
			next[id] = Client
		}
	}
	r.unproven.Store(&next)
}

// withoutProof returns the kind of a sender that names a broker and has no proof. It returns false if no registration
// of the broker was read.
func (r *registrations) withoutProof(broker cluster.BrokerID) (Kind, bool) {
	kind, known := (*r.unproven.Load())[broker]
	return kind, known
}

// allProve reports whether all registered brokers send proofs.
func (r *registrations) allProve() bool {
	for _, kind := range *r.unproven.Load() {
		if kind == Broker {
			return false
		}
	}
	return true
}
