package etcdmember

import (
	"cmp"
	"context"
	"sync"
	"time"

	"klamm/internal/coord/etcdstore"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// groupBackend is the backend for a member of a cluster in this process. If a leader fails, proposals that were sent to
// it get no response. So when a new leader is known, groupBackend soon ends the requests from before, with an unknown
// outcome. They do not have to wait for their timeout. When the member has stepped aside or makes no progress, requests
// go to the others.
type groupBackend struct {
	member etcdstore.InProcess
	server leaderSource
	terms  *terms
	aside  *aside
	routes *routes
}

// route returns the present route, and the other members if requests go to them.
func (b groupBackend) route() (*route, *etcdstore.Remote) {
	way := b.routes.Load()
	return way, cmp.Or(b.aside.others.Load(), way.others)
}

func (b groupBackend) Subscribe(ctx context.Context) (f etcdstore.Feed, err error) {
	way, r := b.route()
	if r != nil {
		f, err = r.Subscribe(ctx)
	} else {
		f, err = abandoning(way, func() (etcdstore.Feed, error) { return b.member.Subscribe(ctx) })
	}
	return routedFeed{f, way}, err
}

// KeepAliveOnce fails as soon as a new leader is known. It needs no grace, because a renewal can safely be repeated.
func (b groupBackend) KeepAliveOnce(ctx context.Context, id clientv3.LeaseID) (*clientv3.LeaseKeepAliveResponse, error) {
	way, r := b.route()
	if r != nil {
		return r.KeepAliveOnce(ctx, id)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	changed := b.server.LeaderChangedNotify()
	go func() { // until this method returns
		select {
		case <-changed:
			cancel()
		case <-ctx.Done():
		}
	}()
	return abandoning(way, func() (*clientv3.LeaseKeepAliveResponse, error) { return b.member.KeepAliveOnce(ctx, id) })
}

func (b groupBackend) Do(ctx context.Context, op clientv3.Op) (clientv3.OpResponse, error) {
	way, r := b.route()
	if r != nil {
		return r.Do(ctx, op)
	}
	ctx, done := b.terms.join(ctx)
	defer done()
	return abandoning(way, func() (clientv3.OpResponse, error) { return b.member.Do(ctx, op) })
}

func (b groupBackend) Grant(ctx context.Context, ttlSeconds int64) (*clientv3.LeaseGrantResponse, error) {
	way, r := b.route()
	if r != nil {
		return r.Grant(ctx, ttlSeconds)
	}
	ctx, done := b.terms.join(ctx)
	defer done()
	return abandoning(way, func() (*clientv3.LeaseGrantResponse, error) { return b.member.Grant(ctx, ttlSeconds) })
}

func (b groupBackend) Revoke(ctx context.Context, id clientv3.LeaseID) (*clientv3.LeaseRevokeResponse, error) {
	way, r := b.route()
	if r != nil {
		return r.Revoke(ctx, id)
	}
	ctx, done := b.terms.join(ctx)
	defer done()
	return abandoning(way, func() (*clientv3.LeaseRevokeResponse, error) { return b.member.Revoke(ctx, id) })
}

// terms has a context for each leader. It ends shortly after the next leader is known.
type terms struct {
	mu struct {
		sync.Mutex
		ctx context.Context // a long-lived context for the term of the leader
		end context.CancelFunc
	}
}

func newTerms() *terms {
	t := &terms{}
	t.mu.ctx, t.mu.end = context.WithCancel(context.Background())
	return t
}

// join returns a context that ends with ctx or with the leader's term.
func (t *terms) join(ctx context.Context) (context.Context, func()) {
	t.mu.Lock()
	term := t.mu.ctx
	t.mu.Unlock()
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(term, cancel)
	return ctx, func() { stop(); cancel() }
}

type leaderSource interface{ LeaderChangedNotify() <-chan struct{} }

// follow starts a new term whenever the leader changes.
func (t *terms) follow(ctx context.Context, s leaderSource) {
	for {
		changed := s.LeaderChangedNotify()
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
		t.mu.Lock()
		end := t.mu.end
		t.mu.ctx, t.mu.end = context.WithCancel(context.Background())
		t.mu.Unlock()
		time.AfterFunc(newLeaderGrace, end)
	}
}
