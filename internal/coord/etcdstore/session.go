package etcdstore

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"klamm/internal/coord"
)

// session is a lease that a goroutine of the store keeps alive. Done closes before the engine may end the lease, by the
// local monotonic clock, even if the engine cannot be reached.
type session struct {
	store *Store
	id    clientv3.LeaseID
	ttl   time.Duration
	done  chan struct{}
	end   func() // closes done, once
	quit  context.CancelFunc
}

var _ coord.Session = (*session)(nil)

// OpenSession implements coord.Store. etcd counts ttl in whole seconds, so fractions are rounded up.
func (s *Store) OpenSession(ctx context.Context, ttl time.Duration) (coord.Session, error) {
	seconds := int64((ttl + time.Second - 1) / time.Second)
	var granted time.Time
	var lease *clientv3.LeaseGrantResponse
	// If the response is lost, the granted lease expires unused, so it is safe to retry.
	err := s.again(ctx, s.firstSessionTry(), func(try context.Context) (err error) {
		granted = time.Now()
		if lease, err = s.backend.Grant(try, seconds); err != nil {
			return fmt.Errorf("open session: %w: %w", coord.ErrUnavailable, err)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	if lease.TTL > seconds {
		s.options.Log.Warn("etcd has a longer minimum for sessions, so the cluster notices a dead broker later", "asked", time.Duration(seconds)*time.Second,
			"granted", time.Duration(lease.TTL)*time.Second)
	}
	// The engine may grant a longer ttl than requested. Done uses the shorter one.
	ttl = time.Duration(seconds) * time.Second
	alive, quit := context.WithCancel(s.ctx)
	sess := &session{store: s, id: lease.ID, ttl: ttl, done: make(chan struct{}), quit: quit}
	sess.end = sync.OnceFunc(func() { close(sess.done) })
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.closed {
		quit()
		return nil, coord.ErrClosed
	}
	if s.mu.sessions == nil {
		s.mu.sessions = map[*session]struct{}{}
	}
	s.mu.sessions[sess] = struct{}{}
	s.running.Go(func() {
		sess.keepAlive(alive, granted)
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.mu.sessions, sess)
	})
	return sess, nil
}

// sessionTry is the timeout of the first attempt to open or end a session, if there can be a second one. After a member
// was frozen, its first messages are lost, because its peers have closed their streams. A broker that waits for the
// response has no session.
const sessionTry = 500 * time.Millisecond

func (s *Store) firstSessionTry() time.Duration {
	if s.options.RetryFor == 0 {
		return s.options.TryTimeout // there is no second attempt
	}
	return min(sessionTry, s.options.TryTimeout)
}

// ID implements coord.Session.
func (s *session) ID() int64 { return int64(s.id) }

// Done implements coord.Session.
func (s *session) Done() <-chan struct{} { return s.done }

// Close implements coord.Session.
func (s *session) Close(ctx context.Context) error {
	s.end()
	s.quit()
	if err := s.store.EndSession(ctx, s.ID(), nil); err != nil {
		return fmt.Errorf("close session: %w", err)
	}
	return nil
}

// EndSession implements coord.SessionEnder. Leases need no key.
func (s *Store) EndSession(ctx context.Context, id int64, _ []byte) error {
	return s.again(ctx, s.firstSessionTry(), func(try context.Context) error {
		_, err := s.backend.Revoke(try, clientv3.LeaseID(id))
		if err == nil || errors.Is(err, rpctypes.ErrLeaseNotFound) {
			return nil
		}
		if err = writeError(err); errors.Is(err, coord.ErrUnknownOutcome) && s.options.RetryFor > 0 {
			return fmt.Errorf("%w: %w", coord.ErrUnavailable, err) // ending a session twice does no harm
		}
		return err
	})
}

// ElectionTimeout is that of the members in brokers. A round of an election takes up to twice as long.
const ElectionTimeout = 500 * time.Millisecond

// renewalInterval returns the time between renewals. This much of a lease may have passed when the etcd leader fails.
// The rest should cover two rounds of an election, because the first can end in a split vote.
func renewalInterval(ttl time.Duration) time.Duration {
	const longestRound = 2 * ElectionTimeout
	if ttl <= 2*longestRound {
		return ttl / 10
	}
	return ttl / 5
}

// keepAlive renews the lease. It repeats a failed renewal soon, because an election may end just before the session.
// The last contact is the time before the request was sent, and the engine counts from a later time. A session that
// cannot be renewed ends a twentieth of the ttl early, so that a broker has time to notice it.
func (s *session) keepAlive(ctx context.Context, lastContact time.Time) {
	defer s.end()
	defer s.quit()
	interval, retryInterval, timeout := renewalInterval(s.ttl), s.ttl/50, s.ttl/5
	heartbeat := time.NewTimer(interval)
	defer heartbeat.Stop()
	for {
		fence := lastContact.Add(s.ttl - s.ttl/20)
		atFence := time.NewTimer(time.Until(fence))
		select {
		case <-ctx.Done():
			atFence.Stop()
			return
		case <-atFence.C:
		case <-heartbeat.C:
			atFence.Stop()
		}
		// If the process was paused, both timers may have fired, and the session has ended.
		sent := time.Now()
		left := fence.Sub(sent)
		if left <= 0 {
			s.store.options.Log.Warn("session ended: the metadata store did not answer in time", "session", s.ID())
			return
		}
		try, cancel := context.WithTimeout(ctx, min(timeout, left))
		answer, err := s.store.backend.KeepAliveOnce(try, s.id)
		cancel()
		switch {
		case err == nil && answer.TTL > 0:
			if silent := time.Since(lastContact); silent > s.ttl/2 {
				s.store.options.Log.Warn("session renewed late, because this process or the metadata store was paused or overloaded", "session", s.ID(), "duration", silent)
			}
			lastContact = sent
			heartbeat.Reset(interval - time.Since(sent))
		case err == nil || errors.Is(err, rpctypes.ErrLeaseNotFound):
			s.store.options.Log.Warn("session expired", "session", s.ID())
			return
		default:
			heartbeat.Reset(retryInterval - time.Since(sent))
		}
	}
}
