package etcdmember

import (
	"bytes"
	"io"
	"net"
	"sync/atomic"
	"testing"
)

// joinTrap is the listener of a member that fails between klamm's questions and etcd's own. After a request for its
// version, it closes the next connection that asks for the members.
type joinTrap struct {
	net.Listener
	failures atomic.Int32 // how often it still does that
	armed    atomic.Bool
}

func (l *joinTrap) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return joinTrapConn{c, l}, nil
}

type joinTrapConn struct {
	net.Conn
	trap *joinTrap
}

func (c joinTrapConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	switch request := p[:n]; {
	case bytes.Contains(request, []byte(" /version ")):
		c.trap.armed.Store(true)
	case bytes.Contains(request, []byte(" /members ")) && c.trap.armed.Swap(false) && c.trap.failures.Add(-1) >= 0:
		_ = c.Close() // the failure that the test wants
		return 0, io.EOF
	}
	return n, err
}

func TestAMemberJoinsAlthoughItsPeerFailsForAMoment(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 2)
	both, trap := g.peers, &joinTrap{Listener: bind(t, g.peers[0].Addr)}
	g.peers, g.listen = both[:1], func(int) net.Listener { return trap }
	g.start(0)
	if err := g.membership().Add(t.Context(), both[1]); err != nil {
		t.Fatal(err)
	}
	g.peers, g.listen = both, nil

	trap.failures.Store(1000)
	g.wantStartError(1, nil, "cannot join the etcd cluster", "cannot fetch cluster info")

	trap.armed.Store(false)
	trap.failures.Store(1)
	g.start(1)
	g.awaitVoter(1)
	if trap.failures.Load() > 0 {
		t.Error("the peer has not failed")
	}
}
