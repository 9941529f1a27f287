package etcdmember

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/testkit/testport"
)

func TestAllMembersMayChangeTheirAddressesAtOnce(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 3)
	g.tls = newAuthority(t).files("member")
	g.start(0, 1, 2)
	if err := createSurely(t, g.members[0].store, "/a"); err != nil {
		t.Fatal(err)
	}
	fresh := []string{testport.Address(t), testport.Address(t), testport.Address(t)}
	for _, addrs := range [][]string{fresh, {fresh[1], fresh[2], fresh[0]}} {
		peers := slices.Clone(g.peers)
		for i, addr := range addrs {
			g.stop(i)
			peers[i].Addr = addr
		}
		g.peers = peers
		g.start(0, 1)
		g.start(2)
		members, err := g.membership().List(t.Context())
		if !slices.EqualFunc(members, addrs, func(m MemberInfo, addr string) bool { return m.Addr == addr }) {
			t.Fatalf("members %+v, %v; want %v", members, err, addrs)
		}
		if _, err := g.members[2].store.Get(t.Context(), "/a"); err != nil {
			t.Error(err)
		}
	}
}

func TestTheOnlyMemberMayGiveUpItsAddress(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 1)
	g.start(0)
	g.stop(0)
	lone := startEmbedded(t, g.config(0).Dir)
	if err := errors.Join(createSurely(t, lone.Store(), "/a"), lone.Close()); err != nil {
		t.Fatal(err)
	}
	g.start(0)
	if _, err := g.members[0].store.Get(t.Context(), "/a"); err != nil {
		t.Error(err)
	}
}

func TestAMemberStaysWhileABrokerKnowsNoOther(t *testing.T) {
	t.Parallel()
	g, ctx := newGroup(t, 2), t.Context()
	g.start(0, 1)
	m := g.membership()
	brokers := []cluster.BrokerID{1, 2, 3} // with the member that leaves, with its successor, and without a member
	for _, id := range brokers {
		err := retry(ctx, func() error { return coord.EnsurePath(ctx, g.members[0].store, coord.BrokerPath(id), nil) })
		if err := errors.Join(err, m.Confirm(ctx, id, g.peers[:1])); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := m.Remove(ctx, "1"); err == nil || !strings.Contains(err.Error(),
		"broker 1, 2, 3 has not confirmed that it knows another") {
		t.Fatalf("got %v", err)
	}
	for _, id := range brokers {
		if err := m.Confirm(ctx, id, g.peers); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := m.Remove(ctx, "1"); err != nil {
		t.Fatal(err)
	}
	for i, want := range []string{"", g.peers[1].Addr} {
		c := g.config(i)
		c.Peers = g.peers[1:]
		testcluster.Await(t, "the list decides about the data of "+c.Self.String(), func() (bool, string) {
			got, err := ListedAddress(ctx, c)
			return got == want && err == nil, fmt.Sprint(got, err)
		})
	}
}
