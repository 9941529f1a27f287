package node

import (
	"context"
	"fmt"
	"strings"

	"klamm/internal/broker/lifecycle"
	"klamm/internal/controller/driver"
	"klamm/internal/coord"
	"klamm/internal/coord/etcdstore"
	"klamm/internal/coord/zkstore"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/config"
	"klamm/internal/protocol/klammapi"
	"klamm/internal/web/metrics"
)

// Coordination is an open connection to a coordination engine, which may run in this process.
type Coordination struct {
	Store coord.Store
	// Config is the broker's configuration with the settings of this engine. It is nil for tools.
	Config *config.Broker
	// Name describes the engine in logs and on the web.
	Name string
	// Close ends the connection. If the engine belongs to the broker, it stops that too.
	Close func() error
	// Private reports that no other broker depends on the engine, so it can stop while the logs are closed.
	Private bool
	// Stopped is closed when an engine in this process has stopped, and Reason then returns the cause. Both are nil for
	// other engines.
	Stopped <-chan struct{}
	Reason  func() error
	// Full reports whether etcd rejects changes because it has no space. It is nil for ZooKeeper.
	Full func() bool
	// SteppedAside reports whether this broker's etcd member has stopped because of its full disk, and the broker uses
	// the other members. It is nil for other engines.
	SteppedAside func() bool
	// Voters asks the members of etcd.cluster that vote whether they run. It may be nil, and only answers if one runs in
	// this process.
	Voters func(context.Context) (reached, missing []int32)
	// Crashed hastens the election of etcd's leader if it ran in a broker that has crashed. It may be nil.
	Crashed func(context.Context, cluster.BrokerID)
	// Database returns the state of the database of an engine in this process. It is nil for other engines.
	Database func() etcdstore.Database
	// ZooKeeper counts connections and measures the latency of requests. It is nil for other engines.
	ZooKeeper *ZooKeeperStats

	roster *roster // nil without etcd.cluster
}

// ErrInUse reports that another process uses the directory of the embedded etcd.
var ErrInUse = etcdstore.ErrInUse

// ZooKeeperStats holds the counters and the latency of a ZooKeeper client.
type ZooKeeperStats struct {
	zkstore.Stats
	latency driver.Timer
}

func (z *ZooKeeperStats) figures() metrics.ZooKeeperClient {
	return metrics.ZooKeeperClient{Latency: z.latency.Snapshot(), Connects: z.Connects.Load(), Disconnects: z.Disconnects.Load(),
		Expires: z.Expires.Load(), AuthFailures: z.AuthFailures.Load(), Logins: z.Logins.Load()}
}

// coordination returns the engine that is in use. It changes when the cluster moves to another store.
func (b *state) coordination() *Coordination { return b.stores.now() }

func (b *state) openCoordination(ctx context.Context) error {
	if err := b.refuseNewUnprotected(ctx); err != nil {
		return err
	}
	var err error
	if b.stores, err = startStores(ctx, b.base); err != nil {
		return err
	}
	// A broker behaves like Kafka's as long as its file or its store is ZooKeeper, so that these can return.
	if c := b.coordination().Config; c.ZooKeeper.Connect != "" {
		b.cfg = c
	}
	b.store = b.stores.agent.Store()
	b.close.add("coordination", b.stores.agent.Close)
	b.parts.start("coordination", b.stores.watch)
	b.parts.start("moves of the coordination store", b.stores.agent.Run)
	b.stores.agent.AwaitDecision(ctx)
	b.clientStore = lifecycle.NewMigrationGuard(coord.Metered{Store: b.store}, b.log)
	b.parts.start("migration to KRaft", b.clientStore.Run)
	if err := coord.Retry(ctx, func() error { return coord.CheckClusterVersion(ctx, b.store) }); err != nil {
		return fmt.Errorf("refusing to start: %w", err)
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
	b.stores.id.Store(int32(b.cfg.ID))
	b.stores.followMembers()
	b.version, err = lifecycle.OpenClusterVersion(ctx, b.store, b.cfg.ClusterVersionMax, b.cfg.ZooKeeper.Connect != "", b.log)
	if fault := b.coordination().Config.Etcd.Unprotected; err == nil && fault != "" {
		if b.version.Now().Stored.CreatedWith != 0 {
			return fmt.Errorf("etcd.cluster: %s", fault)
		}
		b.log.Warn("the etcd members have no TLS; the broker only starts because an earlier release created the cluster", "fault", fault)
	}
	return err
}

// refuseNewUnprotected keeps a broker from creating a cluster that it would refuse. If there is a cluster already, its
// version decides.
func (b *state) refuseNewUnprotected(ctx context.Context) error {
	e := b.cfg.Etcd
	if e.Unprotected == "" || b.hasKnownAStore() || HoldsEtcd(b.cfg.EtcdDataDir) || etcdstore.AnyMemberRuns(ctx, peersOf(e), etcdTLS(e)) {
		return nil
	}
	return fmt.Errorf("etcd.cluster: %s", e.Unprotected)
}

func peersOf(e config.Etcd) (peers []etcdstore.Peer) {
	for _, m := range e.Cluster {
		peers = append(peers, etcdstore.Peer{Broker: m.ID, Addr: m.Addr})
	}
	return peers
}

// storeStatus returns what this broker knows about its etcd.
func (b *state) storeStatus() klammapi.StoreStatus {
	c := b.coordination()
	s := klammapi.StoreStatus{Full: c.Full != nil && c.Full(), SteppedAside: c.SteppedAside != nil && c.SteppedAside(), Unprotected: c.Config.Etcd.Unprotected != ""}
	engine := b.stores.agent.Known()
	if s.Move = engine.Move; engine.Setting != engine.Configured {
		s.Setting = engine.Setting
	}
	switch {
	case c.Stopped != nil:
		s.Place = klammapi.StoreHere
	case len(c.Config.Etcd.Endpoints) > 0:
		s.Place = klammapi.StoreExternal
	case len(c.Config.Etcd.Cluster) > 0:
		s.Place = klammapi.StoreAtOthers
	}
	return s
}

// openConfigured opens the engine that the configuration names.
func (b *base) openConfigured(ctx context.Context) (*Coordination, error) {
	if b.cfg.ZooKeeper.Connect != "" {
		return openZooKeeper(ctx, b.cfg.ZooKeeper, b.log)
	}
	if elsewhere, ok := b.etcdElsewhere(); ok {
		c, client, err := dialEtcd(ctx, elsewhere)
		if err != nil {
			return nil, err
		}
		if c.Full = client.WatchSpace(); len(b.cfg.Etcd.Cluster) == 0 {
			return c, nil
		}
		return b.withRoster(c, client), nil
	}
	if self, ok := b.cfg.Etcd.Member(b.cfg.ID); ok {
		return b.openMember(ctx, self)
	}
	engine, err := etcdstore.Embedded(ctx, etcdstore.EmbeddedConfig{Dir: b.cfg.EtcdDataDir, ForTools: true, Log: b.log,
		DefragmentUnused: b.cfg.Etcd.DefragmentUnused, CompactEvery: b.cfg.Etcd.CompactEvery, Failures: b.failures,
		Volumes: b.volumes})
	if err != nil {
		return nil, fmt.Errorf("start embedded etcd: %w", err)
	}
	c := ofEngine(engine, "embedded etcd in "+b.cfg.EtcdDataDir)
	c.Private = true
	return c, nil
}

// etcdElsewhere returns the way to connect to an etcd outside this process. It returns false if this broker runs an
// etcd or a member of one.
func (b *base) etcdElsewhere() (etcdstore.ClientConfig, bool) {
	e := b.cfg.Etcd
	if len(e.Endpoints) > 0 {
		return etcdstore.ClientConfig{Endpoints: e.Endpoints, TLS: etcdTLS(e), User: e.User, Password: e.Password, Log: b.log}, true
	}
	if _, self := e.Member(b.cfg.ID); len(e.Cluster) == 0 || self {
		return etcdstore.ClientConfig{}, false
	}
	return memberClients(e, b.log), true
}

func ofEngine(e *etcdstore.Engine, name string) *Coordination {
	return &Coordination{Store: e.Store(), Name: name, Close: e.Close, Stopped: e.Stopped(), Reason: e.Err, Full: e.Full,
		SteppedAside: e.SteppedAside, Database: e.Database, Voters: e.Voters, Crashed: e.Crashed}
}

func (b *base) openMember(ctx context.Context, self config.EtcdMember) (*Coordination, error) {
	e := b.cfg.Etcd
	peers := peersOf(e)
	if len(peers)%2 == 0 {
		b.log.Warn("etcd.cluster has an even number of members, which tolerates no more failures than one member fewer; use an odd number", "members", len(peers))
	}
	engine, err := etcdstore.StartMember(ctx, etcdstore.MemberConfig{
		Dir: b.cfg.EtcdDataDir, Self: etcdstore.Peer{Broker: self.ID, Addr: self.Addr}, Peers: peers,
		Listen: e.Listen, TLS: etcdTLS(e), AllowedNames: e.AllowedNames, Former: b.hasKnownAStore(), Replace: e.Replace, DefragmentUnused: e.DefragmentUnused, Log: b.log,
		CompactEvery: b.cfg.Etcd.CompactEvery, Failures: b.failures, Volumes: b.volumes,
	})
	if err != nil {
		return nil, err
	}
	return b.withRoster(ofEngine(engine, fmt.Sprintf("etcd member %s, one of %d, in %s", self, len(peers), b.cfg.EtcdDataDir)), nil), nil
}

func dialEtcd(ctx context.Context, c etcdstore.ClientConfig) (*Coordination, *etcdstore.Client, error) {
	etcdstore.WarnPlain(c.Log, c.Endpoints)
	client, err := etcdstore.Dial(ctx, c)
	if err != nil {
		return nil, nil, err
	}
	return &Coordination{Store: client.Store(), Name: "etcd at " + strings.Join(c.Endpoints, " "), Close: client.Close}, client, nil
}
