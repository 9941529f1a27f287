package etcdmember

import (
	"context"
	"errors"
	"fmt"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"golang.org/x/sync/errgroup"
)

// etcd limits its history by numbers, not by bytes. Each member keeps the last entries of the raft log in memory, and
// old revisions in its database for at least five minutes. After a thousand writes of a large node, both take
// gigabytes. So the leader shortens the history whenever the database has grown much.
const (
	historyEntries = 1000
	// historySlack is the number of entries after which etcd shortens its log (memorySnapshotCount in etcd 3.7).
	historySlack   = 100
	historyBytes   = 32 << 20
	historyTimeout = 10 * time.Second
	// fillersAtOnce is the number of empty entries in flight. They share their syncs.
	fillersAtOnce = 64
)

// history is the state of limitHistory.
type history struct {
	every     time.Duration // of compact
	growthMax int64
	smallest  int64 // size of the database since the history was last shortened; 0 before the first call
	revision  int64 // at the last call
}

// limitHistory shortens the history if this member is the leader and the database has grown by growthMax. It keeps the
// revisions since its last call, so that watchers do not miss changes.
func (u *upkeep) limitHistory(ctx context.Context) {
	h, server := &u.history, u.e.server
	size, old := server.Backend().SizeInUse(), h.revision
	h.revision = server.KV().Rev()
	if h.smallest == 0 || size < h.smallest {
		h.smallest = size
	}
	if size-h.smallest < h.growthMax || !u.leads() {
		return
	}
	h.smallest = size
	u.reportCompaction(ctx, u.shortenHistory(ctx, old))
}

// revisionsKept is the number of old revisions that stay for watchers that lag. Each may have chunkOpsMax writes.
const revisionsKept = 1000

// compact removes old revisions if this member is the leader. etcd's own compactor would only log its errors.
func (u *upkeep) compact(ctx context.Context) {
	kv := u.e.server.KV()
	if revision := kv.Rev() - revisionsKept; u.leads() && revision > max(kv.FirstRev(), 0) {
		u.reportCompaction(ctx, u.compactTo(ctx, revision))
	}
}

func (u *upkeep) leads() bool { return u.e.server.Leader() == u.e.server.MemberID() }

func (u *upkeep) compactTo(ctx context.Context, revision int64) error {
	ctx, cancel := context.WithTimeout(ctx, historyTimeout)
	defer cancel()
	_, err := u.e.server.Compact(ctx, &pb.CompactionRequest{Revision: revision})
	if err != nil && !errors.Is(err, mvcc.ErrCompacted) {
		return fmt.Errorf("compact revision %d: %w", revision, err)
	}
	return nil
}

func (u *upkeep) reportCompaction(ctx context.Context, err error) {
	u.e.failures.NoteUntil(compactionTask, err, func() bool { return ctx.Err() != nil || !u.leads() })
	if err != nil && ctx.Err() == nil {
		u.log.Warn("cannot remove old versions of nodes from etcd, retrying later", "err", err)
	}
}

// shortenHistory removes the revisions before the given one. etcd has no call that shortens the raft log. But a list of
// the alarms is an entry that changes nothing, so enough of them replace the large entries on all members.
func (u *upkeep) shortenHistory(ctx context.Context, revision int64) error {
	ctx, cancel := context.WithTimeout(ctx, historyTimeout)
	defer cancel()
	if err := u.compactTo(ctx, revision); err != nil {
		return err
	}
	var fillers errgroup.Group
	fillers.SetLimit(fillersAtOnce)
	for range historyEntries + 2*historySlack {
		fillers.Go(func() error {
			_, err := u.e.server.Alarm(ctx, &pb.AlarmRequest{Action: pb.AlarmRequest_GET})
			return err
		})
	}
	return fillers.Wait()
}
