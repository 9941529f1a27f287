package node

import (
	"context"
	"fmt"

	"klamm/internal/base/clock"
	"klamm/internal/broker/peers"
	"klamm/internal/coord"
	"klamm/internal/recovery/rollback"
)

// readPeers runs before the logs are opened, so that the first deletion already depends on the other brokers.
func (b *member) readPeers(ctx context.Context) error {
	err := coord.Retry(ctx, func() (err error) {
		b.firstPeers, err = b.settings.ReadPeers(ctx)
		return err
	})
	if err != nil {
		return fmt.Errorf("read the settings of the other brokers: %w", err)
	}
	b.clock = clock.Local{Wall: b.opts.Machine.Clock}
	if len(b.firstPeers) > 0 {
		b.clock.Doubt = rollback.ClockDoubt(b.files())
	}
	return nil
}

// compareClocks begins before the registration, so that the responses are there when the broker gets work.
func (b *member) compareClocks(context.Context) error {
	b.peers = peers.New(peers.Options{
		Log: b.log, Broker: b.cfg.ID, Store: b.store, Config: b.dynamic, Settings: b.settings, Failures: b.failures,
		Clock: b.logs.Clock(), Doubt: b.clock.Doubt, Dial: b.dialer(b.cfg.InterBrokerListener),
	}, b.firstPeers)
	b.parts.start("clocks of the other brokers", b.peers.RunClocks)
	return nil
}
