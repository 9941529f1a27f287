package stores

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"

	"klamm/internal/base/wait"
	"klamm/internal/config"
	"klamm/internal/coord/etcdmember"
	"klamm/internal/coord/migrate/move"
	"klamm/internal/coord/migrate/mover"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
)

// Options describe the broker of a Host.
type Options struct {
	Owner
	Dirs []commitlog.DirSpec
	// Given opens a store in place of the one that the configuration names. It may be nil.
	Given func(context.Context) (*Connection, error)
}

// Host opens the metadata stores of a broker: the one that is in use, and the target of a move. It is the
// mover.Host.
type Host struct {
	Agent *mover.Agent

	from    Options
	changed wait.Signal  // has an entry after a move
	id      atomic.Int32 // of the broker, which may get it from the store
}

// Start connects to the store that has the cluster's state.
func Start(ctx context.Context, o Options) (*Host, error) {
	s := &Host{from: o, changed: wait.NewSignal()}
	s.id.Store(int32(o.Config.ID))
	note, err := readNote(o.Config, o.Log)
	if err != nil {
		return nil, err
	}
	s.Agent, err = s.startAgent(ctx, note)
	if err != nil {
		return nil, err
	}
	return s, nil
}

// Now returns the engine that is in use.
func (s *Host) Now() *Connection { return Of(s.Agent.Present()) }

// Of returns the store of a connection that a Host has opened.
func Of(c *mover.Connection) *Connection { return c.Details.(*Connection) }

// Follow lets a broker follow the store that is in use, and its members. The broker calls it when it knows its id, and
// after each move.
func (s *Host) Follow(id cluster.BrokerID) {
	s.id.Store(int32(id))
	s.changed.Set()
	s.Now().Roster.follow(id, s.Agent)
}

// Status returns what this broker knows about its etcd.
func (s *Host) Status() klammapi.StoreStatus {
	c := s.Now()
	out := klammapi.StoreStatus{Full: c.Full != nil && c.Full(), SteppedAside: c.SteppedAside != nil && c.SteppedAside()}
	engine := s.Agent.Known()
	if out.Move = engine.Move; engine.Setting != engine.Configured {
		out.Setting = engine.Setting
	}
	switch {
	case c.Stopped != nil:
		out.Place = klammapi.StoreHere
	case len(c.Config.Etcd.Endpoints) > 0:
		out.Place = klammapi.StoreExternal
	case len(c.Config.Etcd.Cluster) > 0:
		out.Place = klammapi.StoreAtOthers
	}
	return out
}

// Watch returns the reason if the engine that is in use runs in this process and stops.
func (s *Host) Watch(ctx context.Context) error {
	for {
		c := s.Now()
		select {
		case <-ctx.Done():
			return nil
		case <-s.changed:
		case <-c.Stopped:
			if s.Now() == c {
				return c.Reason()
			}
		}
	}
}

// ID implements mover.Host.
func (s *Host) ID() cluster.BrokerID { return cluster.BrokerID(s.id.Load()) }

// Check implements mover.Host.
func (s *Host) Check(to move.Place) error {
	if s.from.Given != nil {
		return errors.New("its store belongs to the program that has started it, such as klamm dev")
	}
	c, err := configAt(s.from.Config, to)
	switch {
	case err != nil:
		return err
	case c.Refusals() != nil:
		return fmt.Errorf("%w\nThe migration takes these keys with --set", c.Refusals())
	case !to.IsSingle() && !slices.Contains(to.Members(), s.id.Load()):
		return nil
	case HoldsEtcd(c.EtcdDataDir):
		return fmt.Errorf("its etcd.data.dir, %s, has other contents; move them away", c.EtcdDataDir)
	}
	return nil
}

// Open implements mover.Host.
func (s *Host) Open(ctx context.Context, p move.Place, isTarget bool) (*mover.Connection, error) {
	cfg, err := configAt(s.from.Config, p)
	if err != nil {
		return nil, err
	}
	if cfg.ID != s.ID() {
		cfg = cfg.WithID(s.ID())
	}
	at := s.from.Owner
	at.Config, at.inFile = cfg, s.from.Config.Etcd.Cluster
	if isTarget { // its members create a cluster, although their brokers have data
		at.Former, at.inFile, cfg.Etcd.Replace, cfg.Etcd.Rejoin = false, cfg.Etcd.Cluster, false, false
	}
	open := at.openConfigured
	if s.from.Given != nil {
		open = s.from.Given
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
func (s *Host) SetAside() error { return etcdmember.SetAside(s.from.Config.EtcdDataDir) }

// Save implements mover.Host.
func (s *Host) Save(n move.Note) error { return writeNote(s.from.Dirs, n) }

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
	at.ClusterID, at.Translated, at.Etcd.Rejoin = c.ClusterID, c.Translated, c.Etcd.Rejoin
	return at, nil
}
