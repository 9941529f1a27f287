package etcdstore

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/lease/leasehttp"
)

// electing rejects renewals for a period, like a member without a leader.
type electing struct {
	backend
	from, until        time.Time
	rejected, accepted atomic.Int32
}

func (e *electing) KeepAliveOnce(ctx context.Context, id clientv3.LeaseID) (*clientv3.LeaseKeepAliveResponse, error) {
	if now := time.Now(); now.After(e.from) && now.Before(e.until) {
		e.rejected.Add(1)
		return nil, rpctypes.ErrNoLeader
	}
	e.accepted.Add(1)
	return e.backend.KeepAliveOnce(ctx, id)
}

func TestASessionSurvivesAnElectionThatEndsShortlyBeforeIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &faultyBackend{}
		s, e := newFaulty(t, b, time.Second)
		election := &electing{backend: b.backend, until: time.Now().Add(bubbleTTL * 92 / 100)}
		s.backend = election
		sess := openEphemeral(t, s, "/e")
		<-time.After(2 * bubbleTTL)
		if isDone(sess) || !e.exists(t, "/e") {
			t.Fatal("the session ended")
		}
		if rejected, accepted := election.rejected.Load(), election.accepted.Load(); rejected > 50 || accepted > 6 {
			t.Errorf("%d renewals during the election and %d after it, want at most 50 and 6", rejected, accepted)
		}
	})
}

func TestAShortSessionSurvivesASplitVoteWheneverItBegins(t *testing.T) {
	const ttl, twoRounds = 2 * time.Second, 1650 * time.Millisecond
	for phase := time.Duration(0); phase < ttl/5; phase += 30 * time.Millisecond {
		synctest.Test(t, func(t *testing.T) {
			b := &faultyBackend{}
			s, _ := newFaulty(t, b, time.Second)
			from := time.Now().Add(ttl + phase)
			s.backend = &electing{backend: b.backend, from: from, until: from.Add(twoRounds)}
			sess, err := s.OpenSession(t.Context(), ttl)
			if err != nil {
				t.Fatal(err)
			}
			<-time.After(3 * ttl)
			if isDone(sess) {
				t.Errorf("the session ended in an election that began after %v", ttl+phase)
			}
		})
	}
}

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
