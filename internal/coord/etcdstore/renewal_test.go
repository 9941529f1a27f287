package etcdstore

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// electing rejects renewals for a period, like a member without a leader.
type electing struct {
	Backend
	from, until        time.Time
	rejected, accepted atomic.Int32
}

func (e *electing) KeepAliveOnce(ctx context.Context, id clientv3.LeaseID) (*clientv3.LeaseKeepAliveResponse, error) {
	if now := time.Now(); now.After(e.from) && now.Before(e.until) {
		e.rejected.Add(1)
		return nil, rpctypes.ErrNoLeader
	}
	e.accepted.Add(1)
	return e.Backend.KeepAliveOnce(ctx, id)
}

func TestASessionSurvivesAnElectionThatEndsShortlyBeforeIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &faultyBackend{}
		s, e := newFaulty(t, b, time.Second)
		election := &electing{Backend: b.Backend, until: time.Now().Add(bubbleTTL * 92 / 100)}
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
			s.backend = &electing{Backend: b.Backend, from: from, until: from.Add(twoRounds)}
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
