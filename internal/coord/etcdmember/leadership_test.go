package etcdmember

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"testing"
	"time"

	"klamm/internal/testkit/testcluster"
)

// startRefusable starts three members, and returns a function that makes one refuse all connections from the others.
// Its own connections to them still work.
func startRefusable(t *testing.T) (g *group, refuse func(i int)) {
	g = newGroup(t, 3)
	var listeners [3]*clientListener
	for i := range listeners {
		listeners[i] = &clientListener{openConns: openConns{Listener: bind(t, g.peers[i].Addr)}}
	}
	g.listen = func(i int) net.Listener { return listeners[i] }
	g.start(0, 1, 2)
	return g, func(i int) {
		listeners[i].refuses.Store(true)
		listeners[i].closeAll()
	}
}

func TestSessionsAreRenewedIfNobodyCanConnectToTheLeader(t *testing.T) {
	t.Parallel()
	g, refuse := startRefusable(t)
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	lease, err := g.members[0].backend.Grant(ctx, 60)
	if err != nil {
		t.Fatal(err)
	}
	leader := g.leader()
	refuse(leader)
	for i, e := range g.members {
		_, err := e.backend.KeepAliveOnce(ctx, lease.ID)
		for err != nil && ctx.Err() == nil { // as a session does: a change of the leader fails a renewal
			_, err = e.backend.KeepAliveOnce(ctx, lease.ID)
		}
		if err != nil {
			t.Errorf("member %d cannot renew a lease after member %d was the leader: %v", i+1, leader+1, err)
		}
	}
}

func TestTheFirstMemberThatAnswersIsChosenWhileAnotherIsSilent(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 1)
	g.start(0)
	silent := bind(t, "127.0.0.1:0") // it accepts no connection
	defer silent.Close()
	l := &links{client: &http.Client{}} // without a timeout
	defer l.close()
	peers := []Peer{{Broker: 2, Addr: silent.Addr().String()}, g.peers[0]}
	if i, ok := l.firstToAnswer(t.Context(), peers); !ok || i != 1 {
		t.Errorf("firstToAnswer = %d, %v; want 1, true", i, ok)
	}
	g.stop(0)
	if i, ok := l.firstToAnswer(t.Context(), peers[1:]); ok {
		t.Errorf("peer %d is chosen, but it has stopped", i)
	}
}

// Without this, every leader would look unreachable, and the leadership would never rest.
func TestAMemberKnowsWhoIsConnectedToIt(t *testing.T) {
	t.Parallel()
	g, refuse := startRefusable(t)
	await := func(what string, want bool) {
		testcluster.Await(t, what, func() (bool, string) {
			streams := &g.members[0].group.listener.streams
			second, third := streams.isOpen(g.members[1].id()), streams.isOpen(g.members[2].id())
			return second == want && third == want, fmt.Sprint(second, third)
		})
	}
	await("both other members have streams", true)
	refuse(0)
	await("no member has a stream", false)
}
