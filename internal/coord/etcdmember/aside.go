package etcdmember

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	clientv3 "go.etcd.io/etcd/client/v3"

	"klamm/internal/base/wait"
	"klamm/internal/coord/etcdstore"
)

// etcd's alarm NOSPACE blocks the changes of the whole cluster, because a member without space would write them too. So
// if the other members can continue alone, the member steps aside: it stops, and its broker uses the others. It takes
// part again after a restart of the broker.
//
// Without this member, the cluster tolerates one failure less. So only one member steps aside at a time. It takes the
// key asideKey, which it deletes at its next start.
const asideKey = "klamm/aside"

// aside is the state of a member that may step aside.
type aside struct {
	others atomic.Pointer[etcdstore.Remote] // set when the member has stepped aside or was removed
	gone   chan struct{}                    // closed then
	ended  chan struct{}                    // closed when the member has stopped for another reason
	end    sync.Once
	// returned is set once asideKey of an earlier run is deleted.
	returned atomic.Bool
	removed  atomic.Bool
	// released is set once a removed member has freed its directory and its address for another one.
	released atomic.Bool
}

func newAside() *aside { return &aside{gone: make(chan struct{}), ended: make(chan struct{})} }

// followStop waits until the server stops by itself. If the member was removed from the cluster, the store continues
// with the other members. Otherwise the engine has ended.
func (e *Engine) followStop(running context.Context) {
	select {
	case <-running.Done():
		return
	case <-e.server.StopNotify():
	}
	g := e.group
	if !e.wasRemoved() {
		g.aside.stop()
		return
	}
	client, err := etcdstore.NewRemote(e.clientOf(e.peersNow()))
	if err != nil {
		e.log.Error("cannot connect to the other etcd members", "err", err)
		g.aside.stop()
		return
	}
	e.unwatch()
	g.aside.removed.Store(true)
	if !g.aside.others.CompareAndSwap(nil, &client) { // it has just stepped aside
		_ = client.Close() // unused
		return
	}
	close(g.aside.gone)
	g.listener.stopClients()
	e.leaveVolume()
	if err := errors.Join(g.listener.close(), e.dir.Close()); err != nil {
		e.log.Warn("cannot close the removed etcd member", "err", err)
	}
	g.aside.released.Store(true)
	e.log.Warn("this broker's etcd member was removed, so the broker uses the other members", "broker", g.config.Self.Broker)
}

// HasLeft reports whether the member of a cluster was removed or has stopped by itself.
func (e *Engine) HasLeft() bool {
	select {
	case <-e.Stopped():
		return true
	default:
		return e.group.aside.released.Load()
	}
}

// clientOf returns the configuration of a client of some members.
func (e *Engine) clientOf(peers []Peer) etcdstore.ClientConfig {
	c := etcdstore.ClientConfig{TLS: e.group.config.TLS, Own: true, Log: e.log}
	for _, p := range peers {
		c.Endpoints = append(c.Endpoints, c.TLS.URL(p.Addr))
	}
	return c
}

func (a *aside) stop() { a.end.Do(func() { close(a.ended) }) }

// close closes the connection to the other members.
func (a *aside) close() error {
	a.stop()
	if r := a.others.Load(); r != nil {
		return r.Close()
	}
	return nil
}

// SteppedAside reports whether the member has stopped because of its full disk, and the broker uses the others.
func (e *Engine) SteppedAside() bool {
	return e.group != nil && e.group.aside.others.Load() != nil && !e.group.aside.removed.Load()
}

// stepAside stops the member, and connects the store to the others. It returns an error and changes nothing if they
// cannot continue alone.
func (e *Engine) stepAside(ctx context.Context) error {
	if e.group == nil {
		return errors.New("there is no other etcd member")
	}
	others, err := e.othersWithSpace(ctx)
	if err != nil {
		return err
	}
	client, err := etcdstore.NewRemote(e.clientOf(others))
	if err != nil {
		return err
	}
	if err = e.takeTurn(ctx, client); err != nil {
		return errors.Join(err, client.Close())
	}
	e.handOver()
	if !e.group.aside.others.CompareAndSwap(nil, &client) {
		return errors.Join(errors.New("the etcd member was removed"), client.Close())
	}
	close(e.group.aside.gone)
	e.group.stopClients()
	e.server.HardStop()
	return e.group.listener.close()
}

// othersWithSpace returns the other members, if they can continue without this one.
func (e *Engine) othersWithSpace(ctx context.Context) ([]Peer, error) {
	if !e.group.aside.returned.Load() {
		return nil, errors.New("the etcd member has just started")
	}
	members := e.list()
	peers := e.peers(members.Others(e.id())...)
	return peers, members.MayStepAside(e.id(), e.reports(ctx, peers))
}

// takeTurn takes asideKey by way of the other members, unless another member of the cluster has it.
func (e *Engine) takeTurn(ctx context.Context, r etcdstore.Remote) error {
	ctx, cancel := context.WithTimeout(ctx, etcdstore.RemoteTryTimeout)
	defer cancel()
	now, err := r.Get(ctx, asideKey)
	if err != nil {
		return err
	}
	free, holder := clientv3.Compare(clientv3.CreateRevision(asideKey), "=", 0), ""
	if len(now.Kvs) > 0 {
		free, holder = clientv3.Compare(clientv3.ModRevision(asideKey), "=", now.Kvs[0].ModRevision), string(now.Kvs[0].Value)
	}
	if err := e.list().MayTakeTurn(e.id(), holder); err != nil {
		return err
	}
	took, err := r.Txn(ctx).If(free).Then(clientv3.OpPut(asideKey, e.group.config.Self.name())).Commit()
	if err == nil && !took.Succeeded {
		err = errors.New("another etcd member is stopping at the same time")
	}
	return err
}

// takePart deletes asideKey if this member has it from an earlier run.
func (e *Engine) takePart(ctx context.Context) {
	mine := clientv3.Compare(clientv3.Value(asideKey), "=", e.group.config.Self.name())
	for {
		try, cancel := context.WithTimeout(ctx, groupTryTimeout)
		_, err := e.client.Txn(try).If(mine).Then(clientv3.OpDelete(asideKey)).Commit()
		cancel()
		if err == nil {
			e.group.aside.returned.Store(true)
			return
		}
		if !wait.Sleep(ctx, promoteEvery) {
			return
		}
	}
}
