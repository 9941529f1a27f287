package etcdstore

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"klamm/internal/coord"
)

// The real member runs in synctest bubbles, because it has no sockets. Minutes of fake time take milliseconds.

const bubbleTTL = 5 * time.Second

func (e *bareEtcd) exists(t *testing.T, path string) bool {
	t.Helper()
	_, err := e.store.Get(t.Context(), path)
	if err != nil && !errors.Is(err, coord.ErrNoNode) {
		t.Fatal(err)
	}
	return err == nil
}

func openEphemeral(t *testing.T, s coord.Store, path string) coord.Session {
	t.Helper()
	sess, err := s.OpenSession(t.Context(), bubbleTTL)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.Multi(t.Context(), coord.CreateEphemeral(path, nil, sess)); err != nil {
		t.Fatal(err)
	}
	return sess
}

func isDone(s coord.Session) bool {
	select {
	case <-s.Done():
		return true
	default:
		return false
	}
}

func TestAHeartbeatKeepsASessionForMinutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, e := newFaulty(t, &faultyBackend{}, time.Second)
		sess := openEphemeral(t, s, "/e")
		<-time.After(2 * time.Minute)
		if isDone(sess) || !e.exists(t, "/e") {
			t.Error("the session ended")
		}
		if err := sess.Close(t.Context()); err != nil || e.exists(t, "/e") {
			t.Errorf("after close the node exists: %v, %v", e.exists(t, "/e"), err)
		}
	})
}

func TestASessionWithoutContactFencesItselfBeforeItsNodesGo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &faultyBackend{}
		s, e := newFaulty(t, b, time.Second)
		sess := openEphemeral(t, s, "/e")
		<-time.After(time.Minute)
		w := e.store.NewWatcher()
		defer w.Close()
		w.Add("/e", coord.WatchNode)
		b.swallow.Store(true)
		lost := time.Now()
		<-sess.Done()
		if passed := time.Since(lost); passed > bubbleTTL || passed < bubbleTTL/2 {
			t.Errorf("done after %v", passed)
		}
		if !e.exists(t, "/e") {
			t.Error("the node went before its owner knew")
		}
		if _, err := w.Next(t.Context()); err != nil {
			t.Fatal(err)
		}
		if passed := time.Since(lost); passed > bubbleTTL+time.Second || e.exists(t, "/e") {
			t.Errorf("after %v the node exists: %v", passed, e.exists(t, "/e"))
		}
	})
}

// renewals records the time at which the last answered renewal was sent. After lost is set, no renewal is answered.
type renewals struct {
	Backend
	lost atomic.Bool
	sent time.Time
}

func (r *renewals) KeepAliveOnce(ctx context.Context, id clientv3.LeaseID) (*clientv3.LeaseKeepAliveResponse, error) {
	sent := time.Now()
	if r.lost.Load() {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	answer, err := r.Backend.KeepAliveOnce(ctx, id)
	if err == nil {
		r.sent = sent
	}
	return answer, err
}

// Contact may be lost at any time. The session then ends a twentieth of the ttl before the engine may end it, even if a
// renewal is pending.
func TestASessionEndsOnTimeWheneverContactIsLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &faultyBackend{}
		s, _ := newFaulty(t, b, time.Second)
		r := &renewals{Backend: b.Backend}
		s.backend = r
		for phase := time.Duration(0); phase < bubbleTTL/5; phase += bubbleTTL / 50 {
			r.lost.Store(false)
			sess, err := s.OpenSession(t.Context(), bubbleTTL)
			if err != nil {
				t.Fatal(err)
			}
			<-time.After(bubbleTTL + phase)
			r.lost.Store(true)
			<-sess.Done()
			if got, want := time.Since(r.sent), bubbleTTL-bubbleTTL/20; got != want {
				t.Errorf("contact lost %v after a renewal was due: the session ended %v after the last contact, want %v", phase, got, want)
			}
		}
	})
}

// If a process was paused for longer than its session, the session has ended, although the engine would still renew it.
func TestASessionEndsIfItsProcessWasPausedForTooLong(t *testing.T) {
	for range 10 { // several events are due when it continues
		synctest.Test(t, func(t *testing.T) {
			b := &faultyBackend{}
			s, _ := newFaulty(t, b, time.Second)
			r := &stalling{Backend: b.Backend, stall: make(chan time.Duration, 1)}
			s.backend = r
			sess, err := s.OpenSession(t.Context(), bubbleTTL)
			if err != nil {
				t.Fatal(err)
			}
			<-time.After(bubbleTTL)
			r.stall <- bubbleTTL - bubbleTTL/20 + time.Millisecond
			<-sess.Done()
			if r.after != 0 {
				t.Errorf("%d renewals were sent after the session's end", r.after)
			}
		})
	}
}

// stalling pauses during one renewal, which fails, like a process that gets no processor time.
type stalling struct {
	Backend
	stall chan time.Duration
	stood bool
	after int // renewals that came afterwards
}

func (r *stalling) KeepAliveOnce(ctx context.Context, id clientv3.LeaseID) (*clientv3.LeaseKeepAliveResponse, error) {
	if r.stood {
		r.after++
	}
	select {
	case d := <-r.stall:
		<-time.After(d)
		r.stood = true
		return nil, context.DeadlineExceeded
	default:
		return r.Backend.KeepAliveOnce(ctx, id)
	}
}

func TestSessionsOfAClosedStoreEndByTheirTTL(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := startBare(t)
		s, err := e.connect(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		sess := openEphemeral(t, s, "/e")
		w := e.store.NewWatcher()
		w.Add("/e", coord.WatchNode)
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		if !isDone(sess) || !e.exists(t, "/e") {
			t.Errorf("done %v, node exists %v", isDone(sess), e.exists(t, "/e"))
		}
		begin := time.Now()
		for e.exists(t, "/e") {
			if _, err := w.Next(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		if passed := time.Since(begin); passed < bubbleTTL/2 || passed > bubbleTTL+time.Second {
			t.Errorf("the node went after %v", passed)
		}
		if err := e.Close(); err != nil {
			t.Error(err)
		}
	})
}

func TestAShortLossOfContactDoesNoHarmAndIsLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &faultyBackend{}
		s, e := newFaulty(t, b, time.Second)
		told := &lines{want: "session renewed late", found: make(chan string, 10)}
		s.options.Log = told.logger()
		sess := openEphemeral(t, s, "/e")
		for n := range 5 {
			<-time.After(bubbleTTL)
			if len(told.found) != n {
				t.Errorf("after %d losses of contact %d are logged", n, len(told.found))
			}
			b.swallow.Store(true)
			<-time.After(bubbleTTL / 2)
			b.swallow.Store(false)
			<-time.After(bubbleTTL / 2)
		}
		if isDone(sess) || !e.exists(t, "/e") {
			t.Error("the session ended")
		}
	})
}

// losing is a member that loses the first requests of each kind. It records how long they would have waited.
type losing struct {
	Backend
	lose          int
	grants, ended []time.Duration
}

func (l *losing) lost(ctx context.Context, tries *[]time.Duration) bool {
	deadline, _ := ctx.Deadline()
	*tries = append(*tries, time.Until(deadline))
	return len(*tries) <= l.lose
}

func (l *losing) Grant(ctx context.Context, ttl int64) (*clientv3.LeaseGrantResponse, error) {
	if l.lost(ctx, &l.grants) {
		return nil, context.DeadlineExceeded
	}
	return l.Backend.Grant(ctx, ttl)
}

func (l *losing) Revoke(ctx context.Context, id clientv3.LeaseID) (*clientv3.LeaseRevokeResponse, error) {
	if l.lost(ctx, &l.ended) {
		return nil, context.DeadlineExceeded
	}
	return l.Backend.Revoke(ctx, id)
}

func TestALostRequestForASessionIsRetriedSoon(t *testing.T) {
	for _, tc := range []struct {
		name     string
		retryFor time.Duration
		want     []time.Duration
		err      error
	}{
		{name: "a member of a cluster", retryFor: time.Minute, want: []time.Duration{sessionTry, 2 * sessionTry, 4 * sessionTry, 5 * sessionTry}},
		{name: "a lone member", want: []time.Duration{5 * sessionTry}, err: coord.ErrUnavailable},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				e := startBare(t)
				b := &losing{Backend: e.backend(), lose: 3}
				s, err := New(t.Context(), b, Options{TryTimeout: 5 * sessionTry, RetryFor: tc.retryFor, Log: quiet()})
				if err != nil {
					t.Fatal(err)
				}
				session, err := s.OpenSession(t.Context(), 10*time.Second)
				if !errors.Is(err, tc.err) || !slices.Equal(b.grants, tc.want) {
					t.Errorf("opened after tries of %v: %v", b.grants, err)
				}
				if err == nil {
					if err := session.Close(t.Context()); err != nil || !slices.Equal(b.ended, tc.want) {
						t.Errorf("ended after tries of %v: %v", b.ended, err)
					}
				}
				if err := errors.Join(s.Close(), e.Close()); err != nil {
					t.Error(err)
				}
			})
		})
	}
}

// rewound is an etcd that was restored to an earlier revision.
type rewound struct {
	Backend
	by atomic.Int64
}

func (r *rewound) Do(ctx context.Context, op clientv3.Op) (clientv3.OpResponse, error) {
	resp, err := r.Backend.Do(ctx, op)
	if get := resp.Get(); get != nil {
		get.Header.Revision -= r.by.Load()
	}
	return resp, err
}

// If etcd is restored to an earlier state while a process is running, its sessions may still exist in the copy. So the
// process must notice the change itself.
func TestSessionsEndWhenEtcdIsRestoredToAnEarlierState(t *testing.T) {
	b := &faultyBackend{}
	s, _ := newFaulty(t, b, time.Second)
	r := &rewound{Backend: b.Backend}
	s.backend = r
	sess, err := s.OpenSession(t.Context(), time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	for range 5 {
		if _, err := coord.NewestChange(t.Context(), s); err != nil {
			t.Fatal(err)
		}
	}
	before := s.LastChange()
	select {
	case <-sess.Done():
		t.Fatal("the session has ended before")
	default:
	}
	r.by.Store(3)
	if _, err := s.Get(t.Context(), "/klamm"); err != nil {
		t.Fatal(err)
	}
	<-sess.Done()
	if now := s.LastChange(); now != before-3 {
		t.Errorf("last change %d, want %d", now, before-3)
	}
}
