package etcdmember

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/config"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3client"
	"go.uber.org/zap"

	"klamm/internal/base/background"
	"klamm/internal/base/volume"
	"klamm/internal/base/wait"
	"klamm/internal/coord/etcdstore"
	"klamm/internal/protocol/cluster"
)

// Peer is a broker that runs a member of the etcd cluster. Other members and clients use the same address.
type Peer struct {
	Broker cluster.BrokerID
	Addr   string // host:port
}

// String returns the form that is used in etcd.cluster.
func (p Peer) String() string { return p.name() + "@" + p.Addr }

// name returns the member's name in etcd.
func (p Peer) name() string { return strconv.Itoa(int(p.Broker)) }

// MemberConfig configures a member of an etcd cluster in a broker's process.
type MemberConfig struct {
	Dir  string // data directory, see EmbeddedConfig
	Self Peer
	// Peers are all members including Self, as configured at every broker. Once a member has data, it uses the list of
	// members in etcd, and Peers only as further addresses of these.
	Peers []Peer
	// Listen is the host:port to bind. If it is empty, the address of Self is used.
	Listen string
	// Listener replaces Listen if it is not nil. The engine closes it.
	Listener net.Listener
	TLS      etcdstore.TLS
	// AllowedNames are additional names of certificates that may connect, besides those of the members.
	AllowedNames []string
	// InFile are the members in the configuration. Their brokers may still connect when Peers no longer has them.
	InFile []Peer
	// DefragmentUnused and CompactEvery are the same as in EmbeddedConfig.
	DefragmentUnused int64
	CompactEvery     time.Duration
	// Former reports whether the broker's other data already belongs to a cluster. An empty Dir then means that the
	// data was lost, or that the member was added later. In both cases the member must not create a new cluster.
	Former bool
	// Replace lets a member without data remove its former self from a running cluster, and add itself again.
	Replace bool
	// Founders is the number of members that must be without data to create a cluster with Replace; 0 for all.
	Founders int
	Log      *slog.Logger
	// Failures records the background tasks that fail. It may be nil.
	Failures *background.Failures
	// Volumes has the owners of the broker's volumes. It may be nil.
	Volumes *volume.Set
}

func (c MemberConfig) url() string { return c.TLS.URL(c.Self.Addr) }

// Timing of the members of a cluster. An election takes 0.5 to 1 s, and a session lasts at least 1 s.
const (
	groupTickMs         = 100
	groupElectionTicks  = int(etcdstore.ElectionTimeout / (groupTickMs * time.Millisecond))
	groupToken          = "klamm"
	groupTryTimeout     = 5 * time.Second
	quorumNoticeAfter   = 2 * time.Second
	quorumNoticeEvery   = 10 * time.Second
	promoteEvery        = 500 * time.Millisecond
	peerProbeTimeout    = time.Second
	newLeaderGrace      = 200 * time.Millisecond
	clientsDrainTimeout = 200 * time.Millisecond
)

// groupMember holds the additional parts of a member in a cluster of several: its listener, and the handling of leaders
// and learners. All methods accept a nil receiver and then do nothing.
type groupMember struct {
	config    MemberConfig
	addresses *addresses
	links     *links // for requests to its peers
	listener  *memberListener
	terms     *terms
	aside     *aside
	rejected  atomic.Bool // see noteRemoval
	route     routes
	stop      context.CancelFunc
	run       sync.WaitGroup
}

// StartMember starts the member and waits until the cluster has a majority or ctx ends. Meanwhile it logs which members
// are missing. Brokers may start in any order.
func StartMember(ctx context.Context, c MemberConfig) (*Engine, error) {
	c.Peers = slices.Clone(c.Peers) // the member reads them for as long as it runs
	dir, err := claimDir(c.Dir)
	if err != nil {
		if c.Listener != nil {
			err = errors.Join(err, c.Listener.Close())
		}
		return nil, err
	}
	e := &Engine{dir: dir, log: c.Log, failures: c.Failures, volumes: c.Volumes, group: &groupMember{config: c, aside: newAside()}}
	e.upkeep = newUpkeep(e, c.DefragmentUnused, c.CompactEvery)
	if err := e.startInGroup(ctx); err != nil {
		return nil, errors.Join(fmt.Errorf("etcd member of broker %d, data in %s: %w", c.Self.Broker, c.Dir, err), e.Close())
	}
	return e, nil
}

func (e *Engine) startInGroup(ctx context.Context) error {
	g := e.group
	var err error
	if g.listener, err = listenMember(ctx, g.config); err != nil {
		return err
	}
	if g.links, err = newLinks(g.config); err != nil {
		return err
	}
	if e.dir.kind == loneKind && e.dir.hasData() && len(g.config.Peers) > 1 {
		return fmt.Errorf("it contains the metadata of a cluster whose only etcd member is this broker. To make it the first of several members: "+
			"start this broker with etcd.cluster=%s only, and add the others one by one, as in docs/reference/etcd.md#grow-from-one-member-to-three",
			g.config.Self)
	}
	if g.config.Replace && !e.dir.hasData() {
		g.listener.acceptPeers()
	}
	running, err := e.enterCluster(ctx)
	if err != nil {
		return err
	}
	joined := func() (hosts []string) {
		for _, p := range e.peersNow() {
			hosts = append(hosts, hostOf(p.Addr))
		}
		return hosts
	}
	g.listener.names.joined.Store(&joined)
	g.listener.servePeers(e.server, e.upkeep)
	if err := e.awaitMajority(ctx); err != nil {
		return err
	}
	g.listener.serveClients(e.server)
	e.client = v3client.New(e.server)
	e.client.Cluster = localCluster{e.client.Cluster}
	if err := e.correctAddress(ctx); err != nil {
		return err
	}
	g.run.Go(func() { e.takePart(running) })
	g.run.Go(func() { g.terms.follow(running, e.server) })
	g.run.Go(func() { e.becomeVoter(running) })
	g.run.Go(func() { e.handOverIfUnreachable(running) })
	g.route.set(nil)
	g.run.Go(func() { e.watchProgress(running) })
	e.backend = groupBackend{e.inProcess(g.aside.gone), e.server, g.terms, g.aside, &g.route}
	e.options = etcdstore.Options{TryTimeout: groupTryTimeout, RetryFor: etcdstore.ClusterRetryFor, Log: e.log}
	if e.store, err = etcdstore.New(ctx, e.backend, e.options); err != nil {
		return err
	}
	e.watchSpace()
	g.run.Go(func() { e.followStop(running) })
	return nil
}

// runServer starts the server and its background work. The returned context ends with the member.
func (e *Engine) runServer(ctx context.Context, c config.ServerConfig) (context.Context, error) {
	c.Logger = c.Logger.WithOptions(zap.Hooks(e.group.noteRemoval))
	server, err := e.openServer(c)
	if err != nil {
		return nil, err
	}
	expire := checkExpiry(server, e.internals.lessor)
	e.group.addresses = newAddresses(e.group.config.Peers, server)
	if err := replaceTransports(server, e.internals, e.group.config.TLS, e.group.addresses); err != nil {
		server.Cleanup()
		return nil, err
	}
	e.server = server
	running, stop := context.WithCancel(context.WithoutCancel(ctx))
	e.group.stop, e.group.terms = stop, newTerms()
	e.group.run.Go(func() { expire(running) })
	e.startServer()
	return running, nil
}

func groupServerConfig(c MemberConfig, initial types.URLsMap, fresh bool, log *slog.Logger) config.ServerConfig {
	s := serverConfig(c.Dir, log)
	self, err := types.NewURLs([]string{c.url()})
	if err != nil {
		panic(err) // the configuration has checked the addresses
	}
	s.Name, s.PeerURLs, s.ClientURLs = c.Self.name(), self, self
	s.InitialPeerURLsMap, s.NewCluster, s.InitialClusterToken = initial, fresh, groupToken
	s.TickMs, s.ElectionTicks = groupTickMs, groupElectionTicks
	s.PeerTLSInfo, s.ClientCertAuthEnabled = c.TLS.Info(), c.TLS.IsOn()
	return s
}

// awaitMajority waits until the member is part of a working cluster.
func (e *Engine) awaitMajority(ctx context.Context) error {
	notice := time.NewTimer(quorumNoticeAfter)
	defer notice.Stop()
	for {
		select {
		case <-e.server.ReadyNotify():
			return nil
		case <-e.server.StopNotify():
			return e.whyStopped()
		case <-ctx.Done():
			return fmt.Errorf("no quorum of the etcd members was reachable: %w", ctx.Err())
		case <-notice.C:
			notice.Reset(quorumNoticeEvery)
		}
		if e.isUnlisted(ctx) {
			return e.removedError()
		}
		e.announceAddress(ctx)
		e.explainNoQuorum(ctx)
	}
}

// explainNoQuorum logs what keeps a starting member from a quorum.
func (e *Engine) explainNoQuorum(ctx context.Context) {
	links, peers := e.group.links, e.peersNow()
	if missing := links.missing(ctx, peers); len(missing) > 0 {
		e.log.Warn("waiting for a quorum of the etcd members", "missing", wait.Explain(ctx, strings.Join(missing, "; ")))
	} else if outside := links.outside(ctx, peers, e.server.Cluster().ID()); len(outside) > 0 {
		e.log.Warn(wait.Explain(ctx, fmt.Sprintf("waiting for a quorum of the etcd members, but another etcd cluster "+
			"answers at %s; see docs/reference/etcd.md#two-etcd-clusters", strings.Join(outside, ", "))))
	} else {
		e.log.Warn(wait.Explain(ctx, "waiting for the etcd members to elect a leader; all of them are reachable"))
	}
}

// whyStopped returns the reason why a member stopped by itself.
func (e *Engine) whyStopped() error {
	if e.wasRemoved() {
		return e.removedError()
	}
	return errors.New("etcd stopped; the log above has the reason")
}

// Err returns the reason why the member stopped. Stopped must be closed.
func (e *Engine) Err() error {
	if e.group == nil {
		return errors.New("etcd stopped; the log above has the reason")
	}
	return e.whyStopped()
}

// becomeVoter promotes a member that was added as a learner when it has caught up.
func (e *Engine) becomeVoter(ctx context.Context) {
	tick := time.NewTicker(promoteEvery)
	defer tick.Stop()
	for e.isLearner() {
		try, cancel := context.WithTimeout(ctx, groupTryTimeout)
		_, err := e.client.MemberPromote(try, uint64(e.server.MemberID()))
		cancel()
		switch {
		case err == nil || errors.Is(err, rpctypes.ErrMemberNotLearner):
			e.log.Info("this etcd member has caught up and can vote now", "broker", e.group.config.Self.Broker)
			return
		case ctx.Err() == nil && !errors.Is(err, rpctypes.ErrMemberLearnerNotReady):
			e.log.Warn("cannot make this etcd member a voter yet, retrying", "err", err)
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// stopClients closes the connections of clients, which then connect to other members.
func (g *groupMember) stopClients() {
	if g == nil {
		return
	}
	if g.stop != nil {
		g.stop()
		g.run.Wait()
	}
	if g.listener != nil {
		g.listener.stopClients()
	}
}

func (g *groupMember) close() error {
	if g == nil {
		return nil
	}
	if g.links != nil {
		g.links.close()
	}
	if err := g.aside.close(); err != nil {
		return err
	}
	if g.listener == nil {
		if g.config.Listener != nil {
			return g.config.Listener.Close()
		}
		return nil
	}
	return g.listener.close()
}
