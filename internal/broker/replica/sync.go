package replica

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"klamm/internal/protocol/cluster"
)

// syncsAtOnce is the number of logs that one call of Sync flushes at a time. A file system combines their commits.
const syncsAtOnce = 16

// Sync returns when the present records of partitions that this broker leads would survive a power cut of all brokers.
// Call it before another copy of their content is given up, such as a node in the coordination store.
//
// The records are then committed, and on this broker's disk. One disk is enough, also if the leader changes: no leader
// truncates committed records, and the election after a power cut waits for each replica that may have more of them.
//
// ctx limits the wait for the followers, but not that for the disk. The caller must hold no lock.
func (m *Manager) Sync(ctx context.Context, partitions ...cluster.TopicPartition) error {
	var g errgroup.Group
	g.SetLimit(syncsAtOnce)
	for _, tp := range partitions {
		g.Go(func() error { return m.syncOne(ctx, tp) })
	}
	return g.Wait()
}

func (m *Manager) syncOne(ctx context.Context, tp cluster.TopicPartition) error {
	notLeader := fmt.Errorf("sync %s: this broker is not its leader", tp)
	end, log := m.leaderEnd(tp)
	if log == nil {
		return notLeader
	}
	if err := log.Flush(); err != nil {
		return fmt.Errorf("sync %s: %w", tp, err)
	}
	outcome := make(chan CommitOutcome, 1)
	op := &commitOp{m: m, appended: end, done: func(o CommitOutcome, _ cluster.ErrorCode) { outcome <- o }}
	w := m.produces.add(op, 1, func(int) cluster.TopicPartition { return tp }, time.Now().Add(never))
	defer context.AfterFunc(ctx, w.expire)()
	switch {
	case <-outcome == Committed:
		return nil
	case ctx.Err() != nil:
		return fmt.Errorf("sync %s: its ISR lacks the last records: %w", tp, ctx.Err())
	}
	return notLeader
}
