package admin

import (
	"context"
	"slices"
	"sync"
	"time"

	"klamm/internal/base/wait"
	"klamm/internal/broker/metadata"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

// votersLife is how long the answers of the etcd members are used again, so that clients cannot flood them.
const votersLife = 500 * time.Millisecond

// recentVoters has the last answers of the etcd members.
type recentVoters struct {
	sync.Mutex
	at time.Time
	klammapi.Voters
}

func (s *Server) standing(*request) (any, error) { return s.ownStanding(), nil }

func (s *Server) ownStanding() klammapi.Standing {
	out := klammapi.Standing{Broker: int32(s.Broker.ID), Voters: s.askVoters()}
	out.Session, out.Controller = s.Broker.Registered(), int32(s.Controller.ActiveControllerID())
	out.NotReady, out.Next = s.Presence.Problem()
	return out
}

func (s *Server) readiness(*request) (any, error) {
	var h Health
	if h.Problem, h.Next = s.Presence.Problem(); h.Problem != "" {
		h = h.Blaming(s.Security().Certificates)
	}
	return klammapi.Standing{Broker: int32(s.Broker.ID), NotReady: h.Problem, Next: h.Next}, nil
}

func (s *Server) askVoters() klammapi.Voters {
	s.voters.Lock()
	defer s.voters.Unlock()
	if time.Since(s.voters.at) > votersLife {
		// The members have a time limit of their own. A client that leaves must not make them look missing.
		s.voters.Voters = s.Coordination.Voters(context.Background())
		s.voters.at = time.Now()
	}
	return s.voters.Voters
}

// CaughtUp reports as a problem that the broker has not yet been in all its in-sync sets since its start. After that
// it never has a problem again, so that the failure of another broker cannot fail a probe of this one.
func (s *Server) CaughtUp() (h Health) {
	if s.caughtUp.Load() {
		return h
	}
	if h.Problem, h.Next = s.Presence.Problem(); h.Problem != "" {
		return h.Blaming(s.Security().Certificates)
	}
	if n := behindLeaders(s.Topics.Image(), s.Broker.ID); n > 0 {
		return Health{Problem: "the broker is not in sync yet with " + klammapi.Plural(n, "partition"), Next: "wait; klamm partition list --under-replicated shows them"}
	}
	s.caughtUp.Store(true)
	return h
}

// catchUpCheck is the time between two checks of WatchCatchUp.
const catchUpCheck = 250 * time.Millisecond

// WatchCatchUp notices the first catch-up also if no probe asks at that time. It returns when ctx ends.
func (s *Server) WatchCatchUp(ctx context.Context) error {
	for s.CaughtUp().Problem != "" {
		if !wait.Sleep(ctx, catchUpCheck) {
			break
		}
	}
	<-ctx.Done()
	return nil
}

// behindLeaders counts the partitions in which a broker is not in sync. It cannot catch up in those without a leader,
// so they do not count.
func behindLeaders(image *metadata.Image, broker cluster.BrokerID) (n int) {
	for t := range image.Topics() {
		for _, p := range t.Partitions {
			if image.HasBroker(p.Leader) && slices.Contains(p.Replicas, broker) && !slices.Contains(p.ISR, broker) {
				n++
			}
		}
	}
	return n
}
