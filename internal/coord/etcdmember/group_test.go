package etcdmember

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"sync"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"klamm/internal/coord"
	"klamm/internal/coord/coordtest"
	"klamm/internal/coord/etcdstore"
	"klamm/internal/protocol/cluster"
	_ "klamm/internal/testkit/testdisk"
	"klamm/internal/testkit/testport"
)

// group is a cluster of members in this process, each with a listener on loopback.
type group struct {
	t       *testing.T
	dir     string
	peers   []Peer
	tls     etcdstore.TLS
	allowed []string // names of certificates besides those of members
	replace bool
	unused  int64 // DefragmentUnused
	log     *slog.Logger
	listen  func(i int) net.Listener // nil: each binds its address
	members []*Engine
}

// newGroup chooses the addresses before any member starts, so that all configurations can contain them.
func newGroup(t *testing.T, size int) *group {
	g := &group{t: t, dir: t.TempDir(), log: quiet(), members: make([]*Engine, size)}
	t.Cleanup(func() {
		var all sync.WaitGroup
		for i := range g.members {
			all.Go(func() { g.stop(i) })
		}
		all.Wait()
	})
	for i := range size {
		g.peers = append(g.peers, Peer{cluster.BrokerID(i + 1), testport.Address(t)})
	}
	return g
}

func bind(t *testing.T, addr string) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func (g *group) config(i int) MemberConfig {
	c := MemberConfig{
		Dir: filepath.Join(g.dir, fmt.Sprint(i+1)), Self: g.peers[i], Peers: g.peers, TLS: g.tls, AllowedNames: g.allowed, DefragmentUnused: g.unused, Replace: g.replace, Log: g.log,
	}
	if g.listen != nil {
		c.Listener = g.listen(i)
	}
	return c
}

func (g *group) start(indices ...int) {
	g.t.Helper()
	var all sync.WaitGroup
	errs := make([]error, len(g.peers))
	for _, i := range indices {
		all.Go(func() { g.members[i], errs[i] = StartMember(context.Background(), g.config(i)) })
	}
	all.Wait()
	if err := errors.Join(errs...); err != nil {
		g.t.Fatal(err)
	}
}

func (g *group) stop(i int) {
	if e := g.members[i]; e != nil {
		g.members[i] = nil
		if err := e.Close(); err != nil {
			g.t.Error(err)
		}
	}
}

func (g *group) leader() int {
	g.t.Helper()
	for i, e := range g.members {
		if e != nil && e.server.Leader() == e.server.MemberID() {
			return i
		}
	}
	g.t.Fatal("there is no leader")
	return -1
}

func (g *group) clientConfig() etcdstore.ClientConfig {
	var urls []string
	for _, p := range g.peers {
		urls = append(urls, g.tls.URL(p.Addr))
	}
	return etcdstore.ClientConfig{Endpoints: urls, TLS: g.tls, Own: true, Log: g.log}
}

func (g *group) dial() *etcdstore.Client {
	g.t.Helper()
	c, err := etcdstore.Dial(g.t.Context(), g.clientConfig())
	if err != nil {
		g.t.Fatal(err)
	}
	g.t.Cleanup(func() {
		if err := c.Close(); err != nil {
			g.t.Error(err)
		}
	})
	return c
}

// clear removes all nodes and sessions of earlier tests.
func clear(t *testing.T, c *clientv3.Client) {
	t.Helper()
	if _, err := c.Delete(t.Context(), "\x00", clientv3.WithFromKey()); err != nil {
		t.Fatal(err)
	}
	left, err := c.Leases(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, l := range left.Leases {
		_, _ = c.Revoke(t.Context(), l.ID) // it may have expired just now
	}
}

func TestThreeMembersConform(t *testing.T) {
	if !raceEnabled { // with the race detector and beside others, its largest write can outlast etcd's own timeout
		t.Parallel()
	}
	g := newGroup(t, 3)
	g.start(0, 1, 2)
	remote := g.membership().client
	coordtest.Run(t, func(t *testing.T) coordtest.Engine {
		clear(t, remote.Client)
		n := 0
		return coordtest.Engine{
			Small: true,
			Connect: func() coord.Store {
				n++
				if i := n % 4; i < 3 {
					return connect(t, g.members[i].backend, g.members[i].options)
				}
				return connect(t, remote, g.members[0].options)
			},
			Expire: func(s coord.Session) {
				if _, err := remote.Revoke(context.Background(), clientv3.LeaseID(s.ID())); err != nil {
					t.Error(err)
				}
			},
		}
	})
}

// The server for peers closes the shared listener again if it has not noticed the stop yet.
func TestClosingAMembersListenerAgainIsNoError(t *testing.T) {
	l, err := listenMember(t.Context(), newGroup(t, 1).config(0))
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(l.close(), l.forPeers.Close()); err != nil {
		t.Error(err)
	}
}
