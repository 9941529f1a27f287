package etcdstore

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"klamm/internal/base/wait"
)

// alarmEvery is the pause between two checks of whether an etcd outside this process is full.
const alarmEvery = 5 * time.Second

// ProbeKey is never written. It is in the range of keys that klamm's user may write.
const ProbeKey = counterPrefix + "probe"

// alarmWatch follows the alarm NOSPACE of an etcd outside this process.
type alarmWatch struct {
	remote Remote
	log    *slog.Logger
	raised atomic.Bool
}

func (w *alarmWatch) run(ctx context.Context) {
	for w.look(ctx); wait.Sleep(ctx, alarmEvery); {
		w.look(ctx)
	}
}

// look sends a write whose condition never holds. A full etcd rejects it before it checks the condition. The requests
// for etcd's alarms and status would be more direct, but some versions answer them only for root.
func (w *alarmWatch) look(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, RemoteTryTimeout)
	defer cancel()
	never := []clientv3.Cmp{clientv3.Compare(clientv3.CreateRevision(ProbeKey), "<", 0)}
	_, err := w.remote.Do(ctx, clientv3.OpTxn(never, []clientv3.Op{clientv3.OpPut(ProbeKey, "")}, nil))
	switch {
	case err == nil && w.raised.Swap(false):
		w.log.Info("etcd has space again, and the cluster metadata can change")
	case errors.Is(err, rpctypes.ErrNoSpace) && !w.raised.Swap(true):
		w.log.Error("etcd is full (alarm NOSPACE), so the cluster metadata cannot change. Clients can still produce and consume. " +
			"If brokers run etcd, see `klamm cluster members list`. Otherwise run `etcdctl compact`, `etcdctl defrag` and `etcdctl alarm disarm`, " +
			"and start etcd with --auto-compaction-retention=1h")
	}
}

// WatchSpace checks every few seconds whether etcd is full, until the connection is closed. The returned function
// reports the last result.
func (d *Client) WatchSpace() (full func() bool) {
	w := &alarmWatch{remote: d.client, log: d.options.Log}
	d.store.running.Go(func() { w.run(d.store.ctx) })
	return w.raised.Load
}
