package etcdmember

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"go.etcd.io/etcd/server/v3/etcdserver/api/v3client"

	"klamm/internal/coord/etcdstore"
	"klamm/internal/protocol/cluster"
)

// RecoverConfig describes a member whose cluster has permanently lost its majority.
type RecoverConfig struct {
	Dir  string // the member's data directory; no process may use it
	Self Peer
	Log  *slog.Logger
}

// Recovered describes a recovered member and its former cluster.
type Recovered struct {
	Self Peer
	// Lost are the other members, which no longer belong to the cluster.
	Lost []Peer
	// Index is the position of the last change that this member has applied. If several members are left, the one with
	// the highest Index has the latest state.
	Index uint64
	// Revision is that of its last change of keys. Unlike Index, it does not count the steps of the recovery.
	Revision int64
}

// Recover makes a member the only one of its cluster, with its current state, and returns it running. etcd calls this a
// forced new cluster. The change of the directory cannot be undone. Sessions of brokers end.
func Recover(ctx context.Context, c RecoverConfig) (*Engine, Recovered, error) {
	dir, err := claimDir(c.Dir)
	if err != nil {
		return nil, Recovered{}, err
	}
	e := &Engine{dir: dir, log: c.Log}
	r, err := e.recoverAlone(ctx, c)
	if err != nil {
		return nil, r, errors.Join(fmt.Errorf("etcd member in %s: %w", c.Dir, err), e.Close())
	}
	return e, r, nil
}

func (e *Engine) recoverAlone(ctx context.Context, c RecoverConfig) (r Recovered, err error) {
	switch {
	case e.dir.kind == loneKind:
		return r, errors.New("it has always been the only member, so it cannot have lost its quorum")
	case !e.dir.hasData():
		return r, errors.New("it contains no data")
	}
	initial, err := urlsMap(MemberConfig{}, []Peer{c.Self})
	if err != nil {
		return r, err
	}
	config := groupServerConfig(MemberConfig{Dir: c.Dir, Self: c.Self}, initial, false, c.Log)
	config.ForceNewCluster = true
	if e.server, err = e.openServer(config); err != nil {
		return r, err
	}
	r.Self = c.Self
	for _, m := range e.server.Cluster().Members() {
		if m.ID != e.server.MemberID() && len(m.PeerURLs) > 0 {
			r.Lost = append(r.Lost, Peer{cluster.BrokerID(brokerOf(m.Name)), etcdstore.AddrOfURL(m.PeerURLs[0])})
		}
	}
	e.server.Start()
	select {
	case <-e.server.ReadyNotify():
	case <-e.server.StopNotify():
		return r, errors.New("etcd stopped; the log above has the reason")
	case <-ctx.Done():
		return r, fmt.Errorf("etcd did not become ready: %w", ctx.Err())
	}
	r.Index, r.Revision = e.server.AppliedIndex(), e.server.KV().Rev()
	e.client = v3client.New(e.server)
	if err := e.revokeLeftLeases(ctx); err != nil {
		return r, err
	}
	e.backend, e.options = e.inProcess(nil), etcdstore.Options{TryTimeout: memberTryTimeout, Log: e.log}
	e.store, err = etcdstore.New(ctx, e.backend, e.options)
	return r, err
}
