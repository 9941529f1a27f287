package etcdmember

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"

	"klamm/internal/coord/etcdmember/rules"
	"klamm/internal/coord/etcdstore"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/server/v3/etcdserver"
)

// etcd changes the address of a member by a write, which needs a quorum. If most members have new addresses, only the
// configuration can bring them together. But a configuration can also be older than etcd's list. So a member takes
// turns between both addresses of a peer until one works. Once there is a quorum, each member corrects its own entry.

// addresses chooses the addresses of peers. It is safe for concurrent use.
type addresses struct {
	configured rules.Addresses
	listed     func() rules.List
	failed     sync.Map // the address that has last failed, by the address in etcd's list
}

func newAddresses(configured []Peer, s *etcdserver.EtcdServer) *addresses {
	a := &addresses{configured: rules.Addresses{}}
	a.listed = func() rules.List { return listOfServer(s.Cluster().Members()) }
	for _, p := range configured {
		a.configured[p.name()] = p.Addr
	}
	return a
}

// of returns the address to use in place of one in etcd's list.
func (a *addresses) of(listed string) string {
	last, _ := a.failed.Load(listed)
	failed, _ := last.(string)
	return a.configured.Choose(a.listed(), listed, failed)
}

// readdressed is a transport to peers that uses the chosen addresses.
type readdressed struct {
	*addresses
	next http.RoundTripper
}

func (r readdressed) RoundTrip(req *http.Request) (*http.Response, error) {
	listed, addr := req.URL.Host, r.of(req.URL.Host)
	if addr != listed {
		req = req.Clone(req.Context())
		req.URL.Host, req.Host = addr, addr
	}
	resp, err := r.next.RoundTrip(req)
	if err != nil || resp.StatusCode == http.StatusPreconditionFailed { // the latter from a member of another cluster
		r.failed.Store(listed, addr)
	}
	return resp, err
}

// correctAddress writes the address of this member into etcd's list if it has changed, or if this was the only member
// so far.
func (e *Engine) correctAddress(ctx context.Context) error {
	c := e.group.config
	me, isListed := e.list().ByID(e.id())
	if !isListed || me.URL == c.url() {
		return nil
	}
	e.log.Info("sending the new address of this etcd member to the others", "from", me.Addr(), "to", c.Self.Addr)
	err := e.setAddress(ctx, me, c.Self.Addr)
	if errors.Is(err, rpctypes.ErrPeerURLExist) {
		err = e.takeAddress(ctx, me)
	}
	if err != nil {
		return fmt.Errorf("change the address of this etcd member from %s to %s: %w", me.Addr(), c.Self.Addr, err)
	}
	return nil
}

// announceAddress is correctAddress for a member that is still starting, through the others. It cannot catch up by
// itself if it needs a snapshot, because the leader sends that to the listed address. The caller repeats it.
func (e *Engine) announceAddress(ctx context.Context) {
	c, peers := e.group.config, e.peersNow()
	isOutdated := func(l rules.List) bool {
		me, isListed := l.ByID(e.id())
		return isListed && me.URL != c.url()
	}
	if answers, _ := e.group.links.ask(ctx, peers); !slices.ContainsFunc(answers, isOutdated) {
		return
	}
	// Without a quorum, the members find each other by their configuration.
	e.withQuorum(ctx, peers, func(ctx context.Context, client etcdstore.Remote, _ rules.List) {
		if _, err := client.MemberUpdate(ctx, e.id(), []string{c.url()}); err != nil {
			e.log.Warn("cannot send the new address of this etcd member to the others yet, retrying",
				"to", c.Self.Addr, "err", err)
			return
		}
		e.log.Info("sent the new address of this etcd member to the others", "to", c.Self.Addr)
	})
}

// takeAddress gives this member an address that etcd still lists for another one, as after a swap. The other one gets
// a placeholder, which stays until its own address is free.
func (e *Engine) takeAddress(ctx context.Context, me rules.Member) error {
	c := e.group.config
	holder, isHeld := e.list().ByURL(c.url())
	elsewhere, _ := e.group.addresses.configured.Instead(e.list(), c.Self.Addr)
	if !isHeld || holder.ID == me.ID || elsewhere == "" {
		return e.setAddress(ctx, me, c.Self.Addr)
	}
	if err := e.setAddress(ctx, holder, fmt.Sprintf("broker-%s.invalid:1", holder.Name)); err != nil {
		return err
	}
	if err := e.setAddress(ctx, me, c.Self.Addr); err != nil {
		return err
	}
	if err := e.setAddress(ctx, holder, elsewhere); !errors.Is(err, rpctypes.ErrPeerURLExist) {
		return err
	}
	return nil
}

// setAddress repeats its request, because Raft silently drops a change of the members while another one is under way.
func (e *Engine) setAddress(ctx context.Context, m rules.Member, addr string) error {
	for {
		try, cancel := context.WithTimeout(ctx, peerProbeTimeout)
		_, err := e.client.MemberUpdate(try, m.ID, []string{e.group.config.TLS.URL(addr)})
		isDropped := err != nil && try.Err() != nil && ctx.Err() == nil
		cancel()
		if !isDropped {
			return err
		}
	}
}
