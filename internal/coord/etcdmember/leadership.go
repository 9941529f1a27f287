package etcdmember

import (
	"context"
	"net/http"
	"path"
	"sync"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/types"

	"klamm/internal/base/wait"
	"klamm/internal/coord/etcdstore"
)

const (
	handOverTimeout = time.Second
	reachCheckEvery = 100 * time.Millisecond
	// unreachableAfter leaves the other members time to connect to a new leader, and then to renew their sessions.
	unreachableAfter = etcdstore.ElectionTimeout
)

// handOver makes another voter the leader if this member leads, and reports whether it did. etcd's own method waits six
// seconds for a voter that stops at the same time. handOver only tries a member that answers, and has a short timeout.
func (e *Engine) handOver() bool {
	me := e.server.MemberID()
	if e.group == nil || e.group.links == nil || e.server.Leader() != me {
		return false
	}
	ctx, cancel := context.WithTimeout(context.Background(), handOverTimeout)
	defer cancel()
	voters := e.list().Voters().Others(e.id())
	i, ok := e.group.links.firstToAnswer(ctx, e.peers(voters...))
	if !ok {
		return false
	}
	err := e.server.MoveLeader(ctx, uint64(me), voters[i].ID)
	if err != nil {
		e.log.Info("could not transfer the leadership of etcd to another member", "member", voters[i].String(), "err", err)
	}
	return err == nil
}

// handOverIfUnreachable gives up the leadership whenever no quorum is connected to this member, until ctx ends.
//
// Raft works as long as one side of each pair can connect. So a member behind a firewall, or with an old address in the
// name server, can win an election and stay the leader. But followers send the renewals of sessions to the leader on
// connections that they open. All other brokers would lose each of their sessions for as long as this member leads.
func (e *Engine) handOverIfUnreachable(ctx context.Context) {
	me := e.id()
	reaches := func(member uint64) bool { return member == me || e.group.listener.streams.isOpen(member) }
	var unreachable time.Duration // counted in checks, so a pause of this process adds nothing
	for wait.Sleep(ctx, reachCheckEvery) && e.group.aside.others.Load() == nil {
		if e.server.Lead() != me || e.list().IsQuorum(reaches) {
			unreachable = 0
			continue
		}
		unreachable += reachCheckEvery
		if unreachable < unreachableAfter {
			continue
		}
		unreachable = 0
		if e.handOver() {
			e.log.Warn("this etcd member gave up the leadership, because too few other members are connected to it. "+
				"If this repeats, check that they can reach its address", "address", e.group.config.Self.Addr)
		}
	}
}

// inboundStreams counts the streams that other members have opened to this one. Each member keeps two open to every
// peer that it can reach.
type inboundStreams struct {
	mu   sync.Mutex
	open map[uint64]int // by the id of the other member
}

// counted returns a handler that counts the requests for streams while next serves them.
func (s *inboundStreams) counted(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if from, err := types.IDFromString(path.Base(r.URL.Path)); err == nil {
			s.add(uint64(from), 1)
			defer s.add(uint64(from), -1)
		}
		next.ServeHTTP(w, r)
	})
}

func (s *inboundStreams) add(member uint64, n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open == nil {
		s.open = map[uint64]int{}
	}
	s.open[member] += n
	if s.open[member] == 0 {
		delete(s.open, member)
	}
}

func (s *inboundStreams) isOpen(member uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.open[member] > 0
}
