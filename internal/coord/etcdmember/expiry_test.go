package etcdmember

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/etcd/server/v3/lease"

	"klamm/internal/coord"
)

// sourceLessor returns expired leases. No other method is used.
type sourceLessor struct {
	lease.Lessor
	expired chan []*lease.Lease
}

func (s sourceLessor) ExpiredLeasesC() <-chan []*lease.Lease { return s.expired }

// expiryRig runs a checkedLessor with the given answer of its peers.
func expiryRig(t *testing.T, confirm func(ctx context.Context, leads *atomic.Bool) error) (in chan<- []*lease.Lease, out <-chan []*lease.Lease) {
	source := make(chan []*lease.Lease, 1)
	l := &checkedLessor{Lessor: sourceLessor{expired: source}, expired: make(chan []*lease.Lease)}
	var leads atomic.Bool
	leads.Store(true)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		l.run(ctx, leads.Load, func(ctx context.Context) error { return confirm(ctx, &leads) })
	}()
	t.Cleanup(func() { cancel(); <-ended })
	return source, l.ExpiredLeasesC()
}

// passed reports whether the channel contains leases after all goroutines have blocked.
func passed(out <-chan []*lease.Lease) bool {
	synctest.Wait()
	select {
	case <-out:
		return true
	default:
		return false
	}
}

func TestLeasesExpireOnceAMajorityConfirmsTheLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in, out := expiryRig(t, func(context.Context, *atomic.Bool) error { return nil })
		in <- []*lease.Lease{{ID: 1}}
		if got := <-out; len(got) != 1 || got[0].ID != 1 {
			t.Errorf("got %v", got)
		}
	})
}

// After a pause, a former leader considers itself the leader until it learns of its successor, and all leases look
// expired.
func TestALeaderThatWasFrozenEndsNoLeases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in, out := expiryRig(t, func(_ context.Context, leads *atomic.Bool) error { leads.Store(false); return nil })
		in <- []*lease.Lease{{ID: 1}}
		if passed(out) {
			t.Error("leases were passed on after the peers had told of another leader")
		}
	})
}

func TestALeaderWithoutAMajorityAsksAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		asked := 0
		in, out := expiryRig(t, func(ctx context.Context, _ *atomic.Bool) error {
			if asked++; asked == 1 {
				<-ctx.Done()
				return ctx.Err()
			}
			if asked == 2 {
				return errors.New("leader changed")
			}
			return nil
		})
		in <- []*lease.Lease{{ID: 1}}
		if passed(out) {
			t.Error("leases were passed on without a majority")
		}
		<-out
		if asked != 3 {
			t.Errorf("asked %d times", asked)
		}
	})
}

// checkExpiry finds the field of etcd's server that it replaces, and sessions of dead brokers still end.
func TestASessionThatDiedEndsInACluster(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 3)
	g.start(0, 1, 2)
	other := g.members[1].store
	var s coord.Session
	for err := coord.ErrSessionExpired; err != nil; { // a slow disk can end so short a session before it has its node
		if !errors.Is(err, coord.ErrSessionExpired) {
			t.Fatal(err)
		}
		if s, err = g.members[0].store.OpenSession(t.Context(), time.Second); err == nil {
			_, err = other.Multi(t.Context(), coord.CreateEphemeral("/e", nil, s))
		}
	}
	w := other.NewWatcher()
	defer w.Close()
	w.Add("/e", coord.WatchNode)
	_ = g.members[0].store.Close() // stops the heartbeats, as a crash would
	for g.members[1].exists(t, "/e") {
		if _, err := w.Next(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
}
