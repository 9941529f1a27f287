package etcdmember

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"

	"klamm/internal/coord/etcdstore"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
)

// etcd changes the address of a member by a write, which needs a quorum. If most members have new addresses, only the
// configuration can bring them together. But a configuration can also be older than etcd's list. So a member takes
// turns between both addresses of a peer until one works. Once there is a quorum, each member corrects its own entry.

// addresses chooses the addresses of peers. It is safe for concurrent use.
type addresses struct {
	configured []Peer
	listed     func() []*membership.Member
	failed     sync.Map // the address that has last failed, by the address in etcd's list
}

func addrOf(m *membership.Member) string {
	if len(m.PeerURLs) == 0 {
		return ""
	}
	return etcdstore.AddrOfURL(m.PeerURLs[0])
}

// configuredFor returns the configured address of the member that etcd lists at an address, or "". isListed reports
// whether there is such a member.
func (a *addresses) configuredFor(listed string) (addr string, isListed bool) {
	members := a.listed()
	i := slices.IndexFunc(members, func(m *membership.Member) bool { return addrOf(m) == listed })
	if i < 0 {
		return "", false
	}
	if j := slices.IndexFunc(a.configured, func(p Peer) bool { return p.name() == members[i].Name }); j >= 0 {
		return a.configured[j].Addr, true
	}
	return "", true
}

// of returns the address to use in place of one in etcd's list. It avoids that of another member, because etcd takes
// its refusal of a message for the sender's removal.
func (a *addresses) of(listed string) string {
	configured, _ := a.configuredFor(listed)
	if configured == "" || configured == listed {
		return listed
	}
	if elsewhere, isTaken := a.configuredFor(configured); isTaken && elsewhere == "" {
		return listed
	}
	failed, _ := a.failed.Load(listed)
	if failed == listed || slices.ContainsFunc(a.configured, func(p Peer) bool { return p.Addr == listed }) {
		return configured
	}
	return listed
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
	me := e.server.Cluster().Member(e.server.MemberID())
	if me == nil || slices.Equal(me.PeerURLs, []string{c.TLS.URL(c.Self.Addr)}) {
		return nil
	}
	e.log.Info("sending the new address of this etcd member to the others", "from", addrOf(me), "to", c.Self.Addr)
	err := e.setAddress(ctx, me, c.Self.Addr)
	if errors.Is(err, rpctypes.ErrPeerURLExist) {
		err = e.takeAddress(ctx, me)
	}
	if err != nil {
		return fmt.Errorf("change the address of this etcd member from %s to %s: %w", addrOf(me), c.Self.Addr, err)
	}
	return nil
}

// takeAddress gives this member an address that etcd still lists for another one, as after a swap. The other one gets
// a placeholder, which stays until its own address is free.
func (e *Engine) takeAddress(ctx context.Context, me *membership.Member) error {
	c := e.group.config
	holder := c.entryIn(e.server.Cluster().Members())
	elsewhere, _ := e.group.addresses.configuredFor(c.Self.Addr)
	if holder == nil || holder.ID == me.ID || elsewhere == "" {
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
func (e *Engine) setAddress(ctx context.Context, m *membership.Member, addr string) error {
	for {
		try, cancel := context.WithTimeout(ctx, peerProbeTimeout)
		_, err := e.client.MemberUpdate(try, uint64(m.ID), []string{e.group.config.TLS.URL(addr)})
		isDropped := err != nil && try.Err() != nil && ctx.Err() == nil
		cancel()
		if !isDropped {
			return err
		}
	}
}
