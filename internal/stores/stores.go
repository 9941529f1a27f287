// Package stores opens the metadata store that a configuration names, for a broker or for a tool, and manages the
// members of the brokers' etcd.
package stores

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"klamm/internal/base/background"
	"klamm/internal/base/volume"
	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/coord/etcdmember"
	"klamm/internal/coord/etcdmember/rules"
	"klamm/internal/coord/etcdstore"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

// Connection is an open connection to a metadata store, which may run in this process.
type Connection struct {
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
	// Voters asks the members of etcd.cluster that vote whether they run. It may be nil, and only answers if one runs
	// in this process.
	Voters func(context.Context) klammapi.Voters
	// Crashed hastens the election of etcd's leader if it ran in a broker that has crashed. It may be nil.
	Crashed func(context.Context, cluster.BrokerID)
	// Database returns the state of the database of an engine in this process. It is nil for other engines.
	Database func() etcdmember.Database
	// ZooKeeper counts connections and measures the latency of requests. It is nil for other engines.
	ZooKeeper *ZooKeeperStats

	Roster *Roster // nil without etcd.cluster

}

// ErrInUse reports that another process uses the directory of the embedded etcd.
var ErrInUse = etcdmember.ErrInUse

// Owner is the broker for which a store is opened. A tool only has Config and Log.
type Owner struct {
	Config   *config.Broker
	Log      *slog.Logger
	Failures *background.Failures
	Volumes  *volume.Set
	// Former is set if the log dirs belong to a cluster whose store exists already.
	Former bool

	inFile []config.EtcdMember // etcd.cluster as the operator has set it; Config has the noted members
}

// openConfigured opens the engine that the configuration names.
func (o Owner) openConfigured(ctx context.Context) (*Connection, error) {
	if o.Config.ZooKeeper.Connect != "" {
		return openZooKeeper(ctx, o.Config.ZooKeeper, o.Log)
	}
	if len(o.Config.Etcd.Endpoints) > 0 {
		return o.openClient(ctx)
	}
	if len(o.Config.Etcd.Cluster) > 0 {
		return o.openInBrokers(ctx)
	}
	engine, err := etcdmember.Embedded(ctx, etcdmember.EmbeddedConfig{Dir: o.Config.EtcdDataDir, ForTools: true, Log: o.Log,
		DefragmentUnused: o.Config.Etcd.DefragmentUnused, CompactEvery: o.Config.Etcd.CompactEvery, Failures: o.Failures,
		Volumes: o.Volumes})
	if err != nil {
		return nil, fmt.Errorf("start embedded etcd: %w", err)
	}
	c := ofEngine(engine, "embedded etcd in "+o.Config.EtcdDataDir)
	c.Private = true
	return c, nil
}

// clientConfig returns the way to the etcd of etcd.endpoints or etcd.cluster. Without them it has no endpoints.
func (o Owner) clientConfig() etcdstore.ClientConfig {
	e := o.Config.Etcd
	if len(e.Endpoints) > 0 {
		return etcdstore.ClientConfig{Endpoints: e.Endpoints, TLS: etcdTLS(e), User: e.User, Password: e.Password, Log: o.Log}
	}
	return memberClients(e, o.Log)
}

func (o Owner) openClient(ctx context.Context) (*Connection, error) {
	c, client, err := dialEtcd(ctx, o.clientConfig())
	if err != nil {
		return nil, err
	}
	c.Full = client.WatchSpace()
	if len(o.Config.Etcd.Cluster) == 0 {
		return c, nil
	}
	return o.withRoster(c, nil, client.SetEndpoints), nil
}

// openInBrokers starts this broker's member, or connects to those of the others. etcd.cluster is only the first guess:
// etcd's own list decides.
func (o Owner) openInBrokers(ctx context.Context) (*Connection, error) {
	self, isKnown := o.Config.Etcd.Member(o.Config.ID)
	if !isKnown {
		addr, err := etcdmember.ListedAddress(ctx, o.memberConfig(self))
		if err != nil {
			return nil, err
		}
		if addr == "" {
			return o.openClient(ctx)
		}
		self = config.EtcdMember{ID: o.Config.ID, Addr: addr}
	}
	c, err := o.openMember(ctx, self)
	_, isInFile := config.Etcd{Cluster: o.inFile}.Member(self.ID)
	if rules.BecomesClient(err, isInFile) {
		o.Log.Warn("this broker has no etcd member any more, and uses those of the others", "reason", err)
		return o.openClient(ctx)
	}
	return c, err
}

func ofEngine(e *etcdmember.Engine, name string) *Connection {
	return &Connection{Store: e.Store(), Name: name, Close: e.Close, Stopped: e.Stopped(), Reason: e.Err, Full: e.Full,
		SteppedAside: e.SteppedAside, Database: e.Database, Voters: e.Voters, Crashed: e.Crashed}
}

func (o Owner) openMember(ctx context.Context, self config.EtcdMember) (*Connection, error) {
	c := o.memberConfig(self)
	switch {
	case etcdmember.IsLone(c.Dir) && len(o.inFile) == 1: // a restored backup, whatever members the broker has noted
		c.Peers = []etcdmember.Peer{c.Self}
	case !slices.Contains(c.Peers, c.Self):
		c.Peers = append(c.Peers, c.Self)
	}
	if len(c.Peers)%2 == 0 {
		o.Log.Warn("etcd.cluster has an even number of members, which tolerates no more failures than one member fewer; use an odd number", "members", len(c.Peers))
	}
	engine, err := etcdmember.StartMember(ctx, c)
	if err != nil {
		return nil, err
	}
	name := fmt.Sprintf("etcd member %s, one of %d, in %s", self, len(c.Peers), c.Dir)
	return o.withRoster(ofEngine(engine, name), engine, engine.SetEndpoints), nil
}

func (o Owner) memberConfig(self config.EtcdMember) etcdmember.MemberConfig {
	e := o.Config.Etcd
	c := etcdmember.MemberConfig{
		Dir: o.Config.EtcdDataDir, Self: MemberOf(self), Peers: peersOf(e), Listen: e.Listen, TLS: etcdTLS(e),
		AllowedNames: e.AllowedNames, Former: o.Former, Replace: e.Replace, DefragmentUnused: e.DefragmentUnused,
		CompactEvery: e.CompactEvery, Log: o.Log, Failures: o.Failures, Volumes: o.Volumes,
		InFile: peersOf(config.Etcd{Cluster: o.inFile}),
	}
	if e.Rejoin {
		c.Replace, c.Founders = true, len(c.Peers)/2+1
	}
	return c
}

func dialEtcd(ctx context.Context, c etcdstore.ClientConfig) (*Connection, *etcdstore.Client, error) {
	etcdstore.WarnPlain(c.Log, c.Endpoints)
	client, err := etcdstore.Dial(ctx, c)
	if err != nil {
		return nil, nil, err
	}
	return &Connection{Store: client.Store(), Name: "etcd at " + strings.Join(c.Endpoints, " "), Close: client.Close}, client, nil
}
