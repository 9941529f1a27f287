package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"klamm/internal/compat/convert"
	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/coord/migrate"
	"klamm/internal/coord/migrate/takeover"
	"klamm/internal/protocol/cluster"
	"klamm/internal/stores"
)

// This file has klamm's side of a migration to or from KRaft: its store and its configuration.

// isExternal reports whether the state of a broker's cluster is outside of the brokers.
func isExternal(c *config.Broker) bool { return c.ZooKeeper.Connect != "" || len(c.Etcd.Endpoints) > 0 }

// members returns the brokers that run the etcd of a broker, in order.
func members(c *config.Broker) (ids []cluster.BrokerID) {
	for _, m := range c.Etcd.Cluster {
		ids = append(ids, m.ID)
	}
	if slices.Sort(ids); len(ids) == 0 && !isExternal(c) {
		return []cluster.BrokerID{c.ID}
	}
	return ids
}

// report describes this node.
func (m *kraftMigration) report(ctx context.Context) (convert.Report, error) {
	r, err := m.disks.Survey()
	r.Settings = m.settings.ForReport()
	switch {
	case err != nil || m.klamm == nil:
		return r, err
	case m.direction == convert.FromKRaft:
		r.Quorum, r.HasSecret = members(m.klamm), passwordEncoder(m.klamm, "password.encoder.secret").Secret != ""
		r.AllowsEveryone = m.klamm.Authorizer.AllowEveryoneIfNoACL
		return r, nil
	}
	r.Quorum, m.disks.HasMember = m.kafka.Voters, slices.Contains(members(m.klamm), m.klamm.ID)
	stored, err := m.readStore(ctx)
	if err != nil || stored.Nodes == nil {
		return r, err
	}
	state, clusterID := convert.StateOfTree(stored.Nodes, func(text string) (string, error) {
		if plain, err := passwordEncoder(m.klamm, "password.encoder.secret").Decode(text); err == nil {
			return plain, nil
		}
		return passwordEncoder(m.klamm, "password.encoder.old.secret").Decode(text)
	})
	if clusterID != r.ClusterID {
		return r, convert.Refuse("the log dirs belong to cluster %s, but the metadata store in klamm's "+
			"configuration does not", r.ClusterID)
	}
	r.State, state.Position.Offset, state.Holders = state, stored.Revision, stored.Members
	return r, nil
}

// readStore reads the state that this broker has or reaches. It has no nodes if only other brokers have one.
func (m *kraftMigration) readStore(ctx context.Context) (s stores.MemberState, err error) {
	c := m.klamm
	switch {
	case m.disks.HasMember && !stores.HoldsEtcd(c.EtcdDataDir):
		return s, convert.Refuse("etcd.data.dir=%s has no etcd of klamm. Name the file with which klamm has run, with --config", c.EtcdDataDir)
	case m.disks.HasMember:
		return stores.ReadMember(ctx, c, m.log)
	case !isExternal(c):
		return s, nil
	}
	from, err := stores.OpenState(ctx, c, etcdWait, m.log)
	if err != nil {
		return s, err
	}
	tree, err := (&migration{stderr: m.stderr, options: migrateOptions{fence: true}}).readStopped(ctx, from)
	if err == nil && len(tree.Nodes) == 0 {
		err = errors.New("it is empty")
	}
	if err = errors.Join(err, from.Close()); err != nil {
		return s, fmt.Errorf("%s: %w", from.Name, err)
	}
	return stores.MemberState{Nodes: tree.Nodes}, nil
}

// setFence closes the external store that to-kraft leaves, or takes that back for this node. Otherwise a broker that
// was missed could acknowledge records beside Kafka.
func (m *kraftMigration) setFence(ctx context.Context, closed bool) error {
	if m.dryRun || m.direction != convert.ToKRaft || m.klamm == nil || !isExternal(m.klamm) {
		return nil
	}
	left, err := stores.OpenState(ctx, m.klamm, etcdWait, m.log)
	if err != nil {
		return interrupted(fmt.Errorf("change the fence of klamm's metadata store: %w", err))
	}
	if by := fmt.Sprintf("to-kraft on node %d", m.kafka.ID); closed {
		err = migrate.Fence(ctx, left.Store, by)
	} else {
		err = migrate.Unfence(ctx, left.Store, by)
	}
	if err := errors.Join(err, left.Close()); err != nil {
		return interrupted(fmt.Errorf("change the fence of %s: %w", left.Name, err))
	}
	return nil
}

// checkStoreIsEmpty finds out early whether the broker will be able to write the state from Kafka's disks.
func (m *kraftMigration) checkStoreIsEmpty(ctx context.Context, state string) error {
	c := m.klamm
	if !isExternal(c) {
		if !slices.Contains(members(c), c.ID) {
			return nil
		}
		if stores.HoldsEtcd(c.EtcdDataDir) {
			return convert.Refuse("etcd.data.dir=%s has older metadata. Move it away", c.EtcdDataDir)
		}
		return nil
	}
	to, err := stores.OpenState(ctx, c, etcdWait, m.log)
	if stores.NoChroot(err) {
		return nil
	} else if err != nil {
		return err
	}
	if err := errors.Join(coord.Retry(ctx, func() error { return takeover.Check(ctx, to.Store, state) }), to.Close()); err != nil {
		return convert.Refuse("%s: %v", to.Name, err)
	}
	return nil
}

// passwordEncoder returns a broker's encoder of stored passwords, with the secret of a setting.
func passwordEncoder(c *config.Broker, secretKey string) config.PasswordEncoder {
	text := func(key string) string { v, _ := c.Get(key); return v }
	number := func(key string) int { n, _ := strconv.Atoi(text(key)); return n } // the configuration has checked it
	return config.PasswordEncoder{Secret: text(secretKey), KeyFactory: text("password.encoder.keyfactory.algorithm"), Cipher: text("password.encoder.cipher.algorithm"),
		KeyBits: number("password.encoder.key.length"), Iterations: number("password.encoder.iterations")}
}
