package etcdmember

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"go.etcd.io/etcd/server/v3/lease/leasehttp"
)

// renewalTrap is the listener of a member that never answers renewals from other members. It reports them to lost.
type renewalTrap struct {
	net.Listener
	lost chan<- struct{}
}

func (l renewalTrap) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return renewalTrapConn{c, l.lost}, nil
}

type renewalTrapConn struct {
	net.Conn
	lost chan<- struct{}
}

func (c renewalTrapConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if bytes.Contains(p[:n], []byte(leasehttp.LeasePrefix)) {
		select {
		case c.lost <- struct{}{}:
		default:
		}
		_, _ = io.Copy(io.Discard, c.Conn) // until the sender gives up
		return 0, io.EOF
	}
	return n, err
}

func TestARenewalDoesNotWaitForAFormerLeader(t *testing.T) {
	g, lost := newGroup(t, 3), make(chan struct{}, 1)
	g.listen = func(i int) net.Listener { return renewalTrap{bind(t, g.peers[i].Addr), lost} }
	g.start(0, 1, 2)
	lease, err := g.members[0].backend.Grant(t.Context(), 60)
	if err != nil {
		t.Fatal(err)
	}
	leader := g.leader()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	ended := make(chan error, 1)
	go func() {
		_, err := g.members[(leader+1)%3].backend.KeepAliveOnce(ctx, lease.ID)
		ended <- err
	}()
	select {
	case <-lost:
	case err := <-ended:
		t.Fatalf("the renewal did not reach the leader: %v", err)
	}
	from, to := g.members[leader].server, g.members[(leader+2)%3].server
	if err := from.MoveLeader(ctx, uint64(from.MemberID()), uint64(to.MemberID())); err != nil {
		t.Fatal(err)
	}
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Errorf("the renewal ended with %v, want it canceled by the change of the leader", err)
	}
}
