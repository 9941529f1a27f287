package node

import (
	"cmp"
	"context"
	"fmt"

	"klamm/internal/broker/lifecycle"
	"klamm/internal/coord"
	"klamm/internal/coord/migrate"
	"klamm/internal/stores"
)

// coordination returns the engine that is in use. It changes when the cluster moves to another store.
func (b *state) coordination() *stores.Connection { return b.stores.Now() }

func (b *state) openCoordination(ctx context.Context) error {
	var err error
	owner := stores.Owner{Config: b.cfg, Log: b.log, Failures: b.failures, Volumes: b.volumes, Former: b.hasKnownAStore()}
	options := stores.Options{Owner: owner, Dirs: b.dirs, Given: b.opts.Coordination}
	if b.stores, err = stores.Start(b.explainingWait(ctx), options); err != nil {
		return err
	}
	b.later.stores.Store(b.stores)
	// A broker behaves like Kafka's as long as its file or its store is ZooKeeper, so that these can return.
	if c := b.coordination().Config; c.ZooKeeper.Connect != "" {
		b.cfg = c
	}
	b.store = b.stores.Agent.Store()
	b.close.add("coordination", b.stores.Agent.Close)
	b.parts.start("coordination", b.stores.Watch)
	b.parts.start("migrations of the metadata store", b.stores.Agent.Run)
	b.stores.Agent.AwaitDecision(ctx)
	b.clientStore = lifecycle.NewMigrationGuard(coord.Metered{Store: b.store}, b.log)
	b.parts.start("migration to KRaft", b.clientStore.Run)
	mayUse := func() error { return cmp.Or(coord.CheckClusterVersion(ctx, b.store), migrate.CheckFence(ctx, b.store)) }
	if err := coord.Retry(ctx, mayUse); err != nil {
		return fmt.Errorf("refusing to start: %w", err)
	}
	if err := b.awaitFullStop(ctx); err != nil {
		return err
	}
	if err := b.takeOverFromKafka(ctx, b.coordination()); err != nil {
		return err
	}
	if err := b.refuseEmptyStore(ctx); err != nil {
		return err
	}
	if err := coord.Retry(ctx, func() error { return coord.EnsurePersistentPaths(ctx, b.store) }); err != nil {
		return fmt.Errorf("create the coordination tree: %w", err)
	}
	if err := b.checkClusterID(ctx); err != nil {
		return err
	}
	b.stores.Follow(b.cfg.ID)
	b.version, err = lifecycle.OpenClusterVersion(ctx, b.store, b.cfg.ClusterVersionMax, b.kafkaBeside(), b.log)
	return err
}

// awaitFullStop returns an error unless the cluster has coord.MinVersion, or this broker may raise it to that.
func (b *state) awaitFullStop(ctx context.Context) error {
	return lifecycle.FullStop{Config: b.coordination().Config, Store: b.store, Log: b.log, Waiting: func() {
		b.nowDoing("waits until the brokers of earlier releases have left", "stop all klamm brokers of earlier releases")
	}}.Await(ctx)
}

// raiseOldVersion gives the store of an earlier release coord.MinVersion. That closes the way back, so it is the last
// step before the broker registers. Opening the logs can take minutes, in which an old broker may have started.
func (b *state) raiseOldVersion(ctx context.Context) error {
	if b.version.Now().Stored.Version >= coord.MinVersion {
		return nil
	}
	return inOrder(ctx, b.awaitFullStop, b.version.Refresh)
}
