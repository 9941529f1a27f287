package etcdmember

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"klamm/internal/base/wait"
	"klamm/internal/coord/etcdstore"
)

// A member whose disk hangs applies no change and answers no read, and some of its methods ignore their context. Its
// broker then takes a detour: it uses the other members until its own has caught up. So it keeps its session, and can
// hand its work over.
const (
	progressCheckEvery = 500 * time.Millisecond
	readPause          = 100 * time.Millisecond
	// stalledAfter leaves time to renew a session of the default length.
	stalledAfter = 1200 * time.Millisecond
)

// route is the way of a store's requests for some time.
type route struct {
	others *etcdstore.Remote // nil for the member in this process
	ctx    context.Context
	end    context.CancelFunc
}

// routes has the present route.
type routes struct{ atomic.Pointer[route] }

// set begins a route, and ends the requests and watches of the former one.
func (r *routes) set(others *etcdstore.Remote) {
	next := &route{others: others}
	next.ctx, next.end = context.WithCancel(context.Background())
	if former := r.Swap(next); former != nil {
		former.end()
	}
}

// errDetour ends a request with an unknown outcome.
var errDetour = errors.New("this broker's etcd member makes no progress")

// abandoning calls the member in this process, and stops waiting for it when the route ends.
func abandoning[T any](r *route, call func() (T, error)) (none T, _ error) {
	var result T
	done := make(chan error, 1)
	go func() {
		var err error
		result, err = call()
		done <- err
	}()
	select {
	case err := <-done:
		return result, err
	case <-r.ctx.Done():
		return none, errDetour
	}
}

// routedFeed is a feed that ends with its route.
type routedFeed struct {
	etcdstore.Feed
	route *route
}

func (f routedFeed) Next(ctx context.Context) ([]etcdstore.Change, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(f.route.ctx, cancel)()
	changes, err := f.Feed.Next(ctx)
	if err != nil && f.route.ctx.Err() != nil {
		err = errors.New("the broker uses another etcd member now")
	}
	return changes, err
}

func (f routedFeed) Close() {
	if f.route.ctx.Err() != nil {
		go f.Feed.Close() // it needs a lock of the member
		return
	}
	f.Feed.Close()
}

// watchProgress chooses the route until ctx ends.
func (e *Engine) watchProgress(ctx context.Context) {
	var others *etcdstore.Remote
	defer func() {
		if others != nil {
			e.group.route.set(nil)
			_ = others.Close() // its requests have an unknown outcome
		}
	}()
	for wait.Sleep(ctx, progressCheckEvery) && e.group.aside.others.Load() == nil {
		read := make(chan struct{})
		await := e.awaitDisk
		if others != nil {
			await = e.awaitRead
		}
		go func() { defer close(read); await(ctx) }()
		stalled := false
		for pause := stalledAfter; wait.SleepUnless(ctx, pause, read); pause = progressCheckEvery {
			if stalled = true; others == nil {
				others = e.takeDetour(ctx, read)
			}
		}
		if ctx.Err() != nil {
			wait.SleepUnless(context.WithoutCancel(ctx), stalledAfter, read) // the database must not be closed under it
			return
		}
		if others != nil && !stalled {
			e.group.route.set(nil)
			e.group.listener.refuseClients(false)
			former := others
			time.AfterFunc(groupTryTimeout, func() { _ = former.Close() }) // after its last request
			others = nil
			e.log.Info("this broker's etcd member has caught up, and the broker uses it again")
		}
	}
}

// awaitDisk returns when the member's present writes have ended. It does not use the network: a broker that is cut off
// from the leader should lose its session.
func (e *Engine) awaitDisk(ctx context.Context) {
	e.storage.awaitWrites(ctx)
	_, _ = e.client.Get(ctx, etcdstore.ProbeKey, clientv3.WithSerializable()) // it waits for a commit of the database
}

// awaitRead returns when the member has all changes that were committed before the call.
func (e *Engine) awaitRead(ctx context.Context) {
	for {
		if _, err := e.client.Get(ctx, etcdstore.ProbeKey); err == nil || !wait.Sleep(ctx, readPause) {
			return
		}
	}
}

// takeDetour changes the route if the other members answer while this one still does not. Otherwise it returns nil.
func (e *Engine) takeDetour(ctx context.Context, read <-chan struct{}) *etcdstore.Remote {
	if !e.list().HasQuorumWithout(e.id()) {
		return nil
	}
	client, err := etcdstore.NewRemote(e.clientOf(e.peersNow()))
	if err != nil {
		return nil
	}
	others := &client
	try, cancel := context.WithTimeout(ctx, peerProbeTimeout)
	defer cancel()
	if _, err = others.Do(try, clientv3.OpGet(etcdstore.ProbeKey)); err != nil || !wait.SleepUnless(ctx, newLeaderGrace, read) {
		_ = client.Close() // it has only read
		return nil
	}
	e.group.route.set(others)
	e.group.listener.refuseClients(true)
	e.log.Warn("this broker's etcd member makes no progress, so the broker uses the other members. Check its disk",
		"dir", e.dir.path)
	return others
}

// refuseClients sends brokers without a member and tools to the other members, or ends that.
func (m *memberListener) refuseClients(refuse bool) {
	if m.forGRPC.refuses.Store(refuse); refuse {
		m.forGRPC.closeAll()
	}
}

// clientListener accepts the clients of a member.
type clientListener struct {
	openConns
	refuses atomic.Bool
}

func (l *clientListener) Accept() (net.Conn, error) {
	for {
		c, err := l.openConns.Accept()
		if err != nil || !l.refuses.Load() {
			return c, err
		}
		_ = c.Close() // nothing was sent
	}
}
