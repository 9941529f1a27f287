package etcdmember

import (
	"context"
	"errors"
	"fmt"
	"net"
	"reflect"
	"syscall"
	"time"
	"unsafe"

	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.etcd.io/raft/v3"

	"klamm/internal/base/wait"
	"klamm/internal/coord/etcdstore"
	"klamm/internal/protocol/cluster"
)

const (
	// campaignTurn separates the campaigns of two members, so that their votes do not split.
	campaignTurn = 60 * time.Millisecond
	// leaderPoll is the time between two checks of the leader.
	leaderPoll = 10 * time.Millisecond
	// refusalTimeout limits the check of the leader's port.
	refusalTimeout = 100 * time.Millisecond
)

// Crashed starts an election without waiting for its timeout, if the given broker's member is the leader and its port
// refuses connections. It returns when the election has begun, or after a few tenths of a second.
//
// This member forgets the leader, so it grants pre-votes at once, and asks for them in its turn. The term only changes
// if a majority has forgotten the leader. If the leader runs, its next heartbeat undoes everything.
func (e *Engine) Crashed(ctx context.Context, broker cluster.BrokerID) {
	if e.group == nil || e.group.aside.others.Load() != nil {
		return
	}
	leader := e.server.Cluster().Member(e.server.Leader())
	if leader == nil || leader.Name != (Peer{Broker: broker}).name() || len(leader.PeerURLs) == 0 || !refuses(ctx, etcdstore.AddrOfURL(leader.PeerURLs[0])) {
		return
	}
	node, err := raftNode(e.server)
	if err != nil {
		e.log.Warn("cannot start the election of an etcd leader early", "err", err)
		return
	}
	voters, before := 0, 0
	for _, m := range e.server.Cluster().Members() {
		if !m.IsLearner && m.ID != leader.ID {
			voters++
			if m.ID < e.server.MemberID() {
				before++
			}
		}
	}
	// The first member's turn begins when the others have had time to forget the leader. A second round helps if they
	// were late.
	first := campaignTurn/3 + time.Duration(before)*campaignTurn
	replaceLeader(ctx, node, uint64(leader.ID), first, time.Duration(voters)*campaignTurn)
}

// replaceLeader forgets a leader, and campaigns after each pause unless the term has changed.
func replaceLeader(ctx context.Context, node raft.Node, leader uint64, pauses ...time.Duration) {
	began := node.Status()
	if began.Lead != leader || node.ForgetLeader(ctx) != nil {
		return
	}
	for _, pause := range pauses {
		for end := time.Now().Add(pause); time.Now().Before(end); {
			if !wait.Sleep(ctx, leaderPoll) {
				return
			}
			if now := node.Status(); now.Lead != raft.None || now.GetTerm() != began.GetTerm() {
				return
			}
		}
		_ = node.Campaign(ctx) // after an error, the timeout starts the election
	}
}

// refuses reports whether an address refuses connections. A process that ends does not close all its ports at the same
// moment.
func refuses(ctx context.Context, addr string) bool {
	ctx, cancel := context.WithTimeout(ctx, refusalTimeout)
	defer cancel()
	for {
		conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", addr)
		if err == nil {
			_ = conn.Close() // nothing was sent
		}
		if refused := errors.Is(err, syscall.ECONNREFUSED); refused || !wait.Sleep(ctx, leaderPoll) {
			return refused
		}
	}
}

// raftNode returns the server's raft node.
func raftNode(s *etcdserver.EtcdServer) (raft.Node, error) {
	node, err := raftField[raft.Node](s, "Node")
	if err != nil {
		return nil, err
	}
	return *node, nil
}

// raftField returns a part of the server's raft loop. etcd does not export it, so the field is found by its name. Tests
// check that the names are still right.
func raftField[T any](s *etcdserver.EtcdServer, name string) (*T, error) {
	field := reflect.ValueOf(s).Elem().FieldByName("r")
	if field.IsValid() && field.Kind() == reflect.Struct {
		field = field.FieldByName(name)
	}
	if !field.IsValid() || field.Type() != reflect.TypeFor[T]() {
		return nil, fmt.Errorf("cannot find raft's field %s in this version of etcd", name)
	}
	return (*T)(unsafe.Pointer(field.UnsafeAddr())), nil // #nosec G103: a field of that type, see above
}
