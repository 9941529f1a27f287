package etcdstore

import (
	"context"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
)

// InProcess is the Backend for a member in this process.
type InProcess struct {
	*clientv3.Client
	Server interface{ Watchable() mvcc.WatchableKV }
	// Gone is closed if the member stops before the store. It may be nil.
	Gone <-chan struct{}
}

// Subscribe implements Backend.
func (p InProcess) Subscribe(ctx context.Context) (Feed, error) {
	stream := p.Server.Watchable().NewWatchStream()
	if _, err := stream.Watch(ctx, clientv3.AutoWatchID, []byte(nodesBegin), []byte(nodesEnd), 0); err != nil {
		stream.Close()
		return nil, err
	}
	return memberFeed{stream, p.Gone}, nil
}

// Close closes the client.
func (p InProcess) Close() error { return ignoreCanceled(p.Client.Close()) }

// memberFeed is the watch stream of the member in this process. Unlike clientv3's watcher it has no goroutines and no
// global state, so it works in a synctest bubble.
type memberFeed struct {
	stream mvcc.WatchStream
	gone   <-chan struct{} // closed when the member stops before the store
}

func (f memberFeed) Next(ctx context.Context) ([]Change, error) {
	select {
	case <-f.gone:
		return nil, errGap
	case resp, ok := <-f.stream.Chan():
		if !ok {
			return nil, errGap
		}
		if resp.CompactRevision != 0 {
			return nil, fmt.Errorf("%w: compacted at revision %d", errGap, resp.CompactRevision)
		}
		changes := make([]Change, len(resp.Events))
		for i, e := range resp.Events {
			changes[i] = changeOf(e)
		}
		return changes, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (f memberFeed) Close() { f.stream.Close() }
