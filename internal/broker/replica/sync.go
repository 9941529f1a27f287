package replica

import (
	"context"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
)

// syncsAtOnce is the number of logs that one call of Sync flushes at a time. A file system combines their commits.
const syncsAtOnce = 16

// syncTimeout limits the wait for the followers of a partition.
const syncTimeout = 10 * time.Second

// Sync returns when the present records of partitions that this broker leads would survive a power cut of all brokers.
// Call it before another copy of their content is given up, such as a node in the metadata store.
//
// The records are then committed, and on this broker's disk. One disk is enough, also if the leader changes: no leader
// truncates committed records, and the election after a power cut waits for each replica that may have more of them.
//
// ctx and syncTimeout limit the wait for the followers, but not that for the disk. The caller must hold no lock.
func (m *Manager) Sync(ctx context.Context, partitions ...cluster.TopicPartition) error {
	g, ctx := errgroup.WithContext(ctx)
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
	ctx, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()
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

// flushTimeout is the least time that a produce request waits if its client expects no wait for followers.
const flushTimeout = 10 * time.Second

// afterFlush commits the records that have waited for a flush, and wakes their producers.
func (m *Manager) afterFlush(tp cluster.TopicPartition) {
	p, state := m.Partition(tp)
	if state != HostedOnline {
		return // its requests were woken when it left
	}
	p.mu.RLock()
	hwMoved := p.advanceHighWatermarkLocked(time.Now())
	p.mu.RUnlock()
	if hwMoved {
		m.wakeAll(tp)
	} else {
		m.produces.wake(tp)
	}
}

// A reassignment ends with the deletion of replicas that have had their records on disk for long. So an added replica
// flushes its copy before it joins the ISR, and all that stay flush the rest when others are removed.

// flushPoll is the pause of a partition whose fetcher waits for a flush.
const flushPoll = 10 * time.Millisecond

// awaitsFlush reports whether the next fetch must wait, because it would confirm records against flush.messages, or
// could bring an added replica into the ISR. The flush runs in the background, so the fetcher's other partitions go on.
func (part *followed) awaitsFlush(log *commitlog.Log) bool {
	if log.AwaitsFlush(min(part.offset, log.LogEndOffset())) {
		return true
	}
	if part.isFlushed || part.lag > 0 {
		return false
	}
	if part.p.isAdded() && log.DurableEnd() < log.LogEndOffset() {
		log.FlushSoon()
		return true
	}
	part.isFlushed = part.lag == 0
	return false
}

// isAdded reports whether a running reassignment adds this replica.
func (p *Partition) isAdded() bool {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return contains(p.mu.assignment.Adding, p.env.self)
}

// assignLocked sets the assignment of a partition that has its log. The caller holds mu for writing.
func (p *Partition) assignLocked(next cluster.ReplicaAssignment) {
	isRemoved := func(id cluster.BrokerID) bool { return !contains(next.Replicas, id) }
	if slices.ContainsFunc(p.mu.assignment.Replicas, isRemoved) {
		p.mu.log.FlushSoon()
	}
	p.mu.assignment = next
}
