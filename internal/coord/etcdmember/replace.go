package etcdmember

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"klamm/internal/coord/etcdmember/rules"
	"klamm/internal/coord/etcdstore"
)

// A member without data may replace its former self (MemberConfig.Replace). It gets a new identity, so no vote of the
// former one is forgotten. Removing and adding a member are changes of etcd's log, so both need a majority of the
// members, among which this one cannot be.

// emptyPath is answered with 204 by a member that has no data and waits for a cluster.
const emptyPath = "/klamm/empty"

// replaceSelf removes the former member of this broker and adds a new one. It may be repeated after any failure.
func (e *Engine) replaceSelf(ctx context.Context, members rules.List) (err error) {
	c := e.group.config
	m, err := OpenMembership(ctx, e.clientOf(c.others()))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, m.Close()) }()
	ctx, cancel := context.WithTimeout(ctx, 2*healthyAfter+groupTryTimeout)
	defer cancel()
	remove, add := c.newcomer().Replacement(members)
	for _, former := range remove {
		addr := former.Addr()
		if _, err := e.group.links.members(ctx, Peer{c.Self.Broker, addr}); err == nil {
			return fmt.Errorf("its former etcd member still runs at %s; two brokers may have the id %d", addr, c.Self.Broker)
		}
		if _, err := m.Remove(ctx, addr); err != nil {
			return err
		}
		e.log.Warn("removed the former etcd member of this broker, because its data is gone", "address", addr, "dir", c.Dir)
	}
	if !add {
		return nil // it was added before
	}
	return m.Add(ctx, c.Self)
}

// notEmpty returns the peers that do not confirm that they have no data. Only if there are none can a member without
// data tell a first start from the loss of its volume while the others are down.
func (l *links) notEmpty(ctx context.Context, peers []Peer) []string {
	var out []string
	for _, p := range peers {
		if !l.isEmpty(ctx, p) {
			out = append(out, p.String())
		}
	}
	return out
}

func (l *links) isEmpty(ctx context.Context, p Peer) bool {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, l.tls.URL(p.Addr)+emptyPath, nil)
	if err != nil {
		return false
	}
	resp, err := l.client.Do(req)
	if err != nil {
		return false
	}
	_ = resp.Body.Close() // the status says all
	return resp.StatusCode == http.StatusNoContent
}

// AnyMemberRuns reports whether one of the peers is a running member.
func AnyMemberRuns(ctx context.Context, peers []Peer, files etcdstore.TLS) bool {
	l, err := newLinks(MemberConfig{TLS: files})
	if err != nil {
		return false
	}
	defer l.close()
	_, errs := l.ask(ctx, peers)
	return slices.Contains(errs, nil)
}
