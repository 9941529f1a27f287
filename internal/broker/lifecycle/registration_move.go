package lifecycle

import (
	"context"
	"errors"
	"fmt"

	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// Before the cluster moves to another metadata store, each broker registers there, too. So the first controller
// there finds all brokers, and takes none for dead or restarted.

// RegisterIn registers the broker in the target of a move. c is its configuration for that store. The present
// registration stays.
func (r *Registration) RegisterIn(ctx context.Context, target coord.Store, c *config.Broker) (coord.Session, cluster.BrokerEpoch, error) {
	s, err := target.OpenSession(ctx, sessionTTL(c))
	if err != nil {
		return nil, cluster.NoBrokerEpoch, fmt.Errorf("open a session with the metadata store: %w", err)
	}
	epoch, err := coord.RegisterBroker(ctx, target, s, r.o.Config.ID, r.node, coord.RegisterOptions{})
	if err != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), leaveTimeout)
		defer cancel()
		return nil, epoch, errors.Join(err, s.Close(ctx))
	}
	return s, epoch, nil
}

// Adopt makes a result of RegisterIn the present registration. The caller then ends the former session. The broker has
// not been away, so clients need not wait.
func (r *Registration) Adopt(s coord.Session, epoch cluster.BrokerEpoch) {
	r.remember(s)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.session, r.mu.epoch = s, epoch
}

// storeConfig returns the broker's configuration for the store that is in use.
func (r *Registration) storeConfig() *config.Broker {
	if r.o.StoreConfig != nil {
		return r.o.StoreConfig()
	}
	return r.o.Config
}
