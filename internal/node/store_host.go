package node

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"

	"klamm/internal/base/wait"
	"klamm/internal/coord/etcdstore"
	"klamm/internal/coord/migrate/move"
	"klamm/internal/coord/migrate/mover"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/config"
)

// storeHost opens the coordination stores of a broker: the one that is in use, and the target of a move. It is the
// mover.Host.
type storeHost struct {
	from    *base // as it was before the first store was opened
	agent   *mover.Agent
	changed wait.Signal  // has an entry after a move
	id      atomic.Int32 // of the broker, which may get it from the store
}

// startStores connects to the store that has the cluster's state.
func startStores(ctx context.Context, b *base) (*storeHost, error) {
	from := &base{disks: b.disks, opts: b.opts, cfg: b.cfg, log: b.log, failures: b.failures, dirs: b.dirs,
		clusterID: b.clusterID}
	s := &storeHost{from: from, changed: wait.NewSignal()}
	s.id.Store(int32(b.cfg.ID))
	note, err := readNote(b.cfg, b.log)
	if err != nil {
		return nil, err
	}
	if s.agent, err = mover.Start(ctx, mover.Options{Host: s, Configured: placeOf(b.cfg), Note: note, Log: b.log}); err != nil {
		return nil, err
	}
	return s, nil
}

// now returns the engine that is in use.
func (s *storeHost) now() *Coordination { return coordinationOf(s.agent.Present()) }

func coordinationOf(c *mover.Connection) *Coordination { return c.Details.(*Coordination) }

// followMembers lets the note in the log dirs follow the members of the etcd that is in use.
func (s *storeHost) followMembers() {
	c := s.now()
	c.roster.follow(c.Store, s.agent.RememberMembers)
}

// watch returns the reason if the engine that is in use runs in this process and stops.
func (s *storeHost) watch(ctx context.Context) error {
	for {
		c := s.now()
		select {
		case <-ctx.Done():
			return nil
		case <-s.changed:
		case <-c.Stopped:
			if s.now() == c {
				return c.Reason()
			}
		}
	}
}

// ID implements mover.Host.
func (s *storeHost) ID() cluster.BrokerID { return cluster.BrokerID(s.id.Load()) }

// Check implements mover.Host.
func (s *storeHost) Check(to move.Place) error {
	if s.from.opts.Coordination != nil {
		return errors.New("its store belongs to the program that has started it, such as klamm dev")
	}
	c, err := configAt(s.from.cfg, to)
	switch {
	case err != nil:
		return err
	case c.Etcd.Unprotected != "":
		return fmt.Errorf("%s. The move takes these keys with --set", c.Etcd.Unprotected)
	case (to.IsSingle() || slices.Contains(to.Members(), s.id.Load())) && HoldsEtcd(c.EtcdDataDir):
		return fmt.Errorf("its etcd.data.dir, %s, has other contents; move them away", c.EtcdDataDir)
	}
	return nil
}

// Open implements mover.Host.
func (s *storeHost) Open(ctx context.Context, p move.Place, isTarget bool) (*mover.Connection, error) {
	cfg, err := configAt(s.from.cfg, p)
	if err != nil {
		return nil, err
	}
	if cfg.ID != s.ID() {
		cfg = cfg.WithID(s.ID())
	}
	at := &base{disks: s.from.disks, cfg: cfg, log: s.from.log, failures: s.from.failures, dirs: s.from.dirs,
		clusterID: s.from.clusterID}
	if isTarget { // its members create a cluster, although their brokers have data
		at.clusterID, cfg.Etcd.Replace = "", false
	}
	open := at.openConfigured
	if given := s.from.opts.Coordination; given != nil {
		open = given
	}
	opened, err := open(ctx)
	if err != nil {
		return nil, err
	}
	c := *opened
	c.Config = cfg
	return &mover.Connection{Store: c.Store, Place: p, Close: c.Close, Details: &c}, nil
}

// SetAside implements mover.Host.
func (s *storeHost) SetAside() error { return etcdstore.SetAside(s.from.cfg.EtcdDataDir) }

// Save implements mover.Host.
func (s *storeHost) Save(n move.Note) error { return writeNote(s.from.dirs, n) }

// placeOf returns the store that a configuration names.
func placeOf(c *config.Broker) move.Place { return move.PlaceOf(c.Explicit()) }

// configAt returns a copy of a broker's configuration that names another store.
func configAt(c *config.Broker, p move.Place) (*config.Broker, error) {
	if maps.Equal(p, placeOf(c)) {
		same := *c
		return &same, nil
	}
	settings := c.Explicit()
	others := []string{move.ZooKeeperKey, move.MembersKey, move.EndpointsKey}
	if !p.InBrokers() || p.IsSingle() {
		others = append(others, "etcd.listen")
	}
	if p[move.EndpointsKey] == "" {
		others = append(others, "etcd.user", "etcd.password")
	}
	for _, key := range others {
		delete(settings, key)
	}
	maps.Copy(settings, p)
	at, _, err := config.FromProperties(settings)
	if err != nil {
		return nil, fmt.Errorf("the settings for %s: %w", p, err)
	}
	at = at.WithID(c.ID)
	at.ClusterID, at.Translated = c.ClusterID, c.Translated
	return at, nil
}
