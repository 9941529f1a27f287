package node

import (
	"context"

	"klamm/internal/recovery/lostend"
)

// readLosses opens the register of lost log ends.
func (b *member) readLosses(ctx context.Context) (err error) {
	b.losses, err = lostend.OpenRegister(ctx, lostend.RegisterOptions{
		Log: b.log, Store: b.store, Failures: b.failures, Clock: b.logs.Clock(), Versions: b.version.Now,
	})
	return err
}

// newLostEnds creates the part that reconciles the coordinators with logs that have lost their ends.
func (b *coordinators) newLostEnds() *lostend.Reconciler {
	return lostend.New(lostend.Options{
		Register: b.losses, Replicas: b.replicas, Topics: b.cache, Groups: b.groups, Transactions: b.txns,
		Peers: b.network(),
	})
}
