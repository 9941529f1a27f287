package replica

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"klamm/internal/base/wait"
	"klamm/internal/protocol/cluster"
)

// With an inter.broker.protocol.version below 2.7-IV2, controllers do not support AlterPartition. Leaders write the ISR
// into the partition's state node, on the condition of the partition epoch that they know. They then notify the
// controller of all partitions that have changed (Kafka: ZkAlterPartitionManager, formerly
// ReplicaManager.maybePropagateIsrChanges).

// StateStore writes partition states. Safe for concurrent use.
type StateStore interface {
	// WriteStates writes each state on the condition of its partition epoch. It returns one result per write, in order,
	// with the new partition epoch or an error code: INVALID_UPDATE_VERSION if the state was changed by another writer,
	// UNKNOWN_TOPIC_OR_PARTITION if the node does not exist. An error concerns the whole call: any of the writes may
	// have been applied, and the caller may repeat them.
	WriteStates(ctx context.Context, writes []StateWrite) ([]StateWriteResult, error)
	// Confirm returns when the store has responded, which proves that the connection works in both directions.
	Confirm(ctx context.Context) error
	// NotifyISRChange makes the controller read the states of the partitions.
	NotifyISRChange(ctx context.Context, tps []cluster.TopicPartition) error
}

// StateWrite is the next state of a partition. State.PartitionEpoch is the expected epoch of the present state.
type StateWrite struct {
	TP      cluster.TopicPartition
	TopicID cluster.TopicID
	State   cluster.LeaderAndISR
}

// StateWriteResult is the result of a StateWrite.
type StateWriteResult struct {
	State cluster.LeaderAndISR // the present state
	Code  cluster.ErrorCode
}

// write does the work of send if the leader itself writes the states.
func (a *alterPartitions) write(ctx context.Context, batch map[cluster.TopicPartition]*alterPartitionItem) bool {
	tps := sortedKeys(batch)
	writes := make([]StateWrite, len(tps))
	for i, tp := range tps {
		writes[i] = StateWrite{tp, batch[tp].topicID, batch[tp].proposed}
	}
	results, err := a.states.WriteStates(ctx, writes)
	if err != nil {
		if ctx.Err() == nil {
			a.log.Warn("cannot write ISR changes to the metadata store, retrying", "partitions", len(writes), "err", err)
		}
		return false
	}
	again := false
	for i, tp := range tps {
		item := batch[tp]
		delete(batch, tp)
		if results[i].Code == cluster.None {
			a.notices.add(tp, time.Now())
		}
		again = again || refusalOf(results[i].Code) == refusedForNow
		item.done(results[i].State, results[i].Code)
	}
	return !again
}

// mayShrink reports whether the followers are the ones that are cut off, and not this leader. This broker must have a
// session, and the store must respond after the followers have fallen behind. Otherwise a leader whose followers cannot
// reach it could remove them from the ISR just before its session ends, and no broker could be elected until it
// returns.
func (a *alterPartitions) mayShrink(ctx context.Context) bool {
	if a.states == nil {
		return true
	}
	if !a.registered() {
		return false
	}
	try, cancel := context.WithTimeout(ctx, a.timeout)
	defer cancel()
	err := a.states.Confirm(try)
	if err != nil && ctx.Err() == nil {
		a.log.Warn("the metadata store does not answer, ISR changes wait for it", "err", err)
	}
	return err == nil
}

// writeShrinks writes the changes that remove members from an ISR while the controller does not respond. No record is
// acknowledged while the lagging follower is in the ISR, and perhaps only the connection to the controller is broken.
// (Kafka's leaders wait for the controller.) The conditions and the notification are the same as below 2.7-IV2, and all
// versions of Kafka's controller handle that notification. It reports whether the batch is empty afterwards.
func (a *alterPartitions) writeShrinks(ctx context.Context, batch map[cluster.TopicPartition]*alterPartitionItem) bool {
	shrinks := map[cluster.TopicPartition]*alterPartitionItem{}
	for tp, item := range batch {
		if item.shrinks {
			shrinks[tp] = item
		}
	}
	if len(shrinks) == 0 || a.states == nil {
		return false
	}
	a.log.Warn("the controller does not answer, removing followers from ISRs without it", "partitions", len(shrinks))
	for tp := range shrinks {
		delete(batch, tp)
	}
	done := a.write(ctx, shrinks)
	maps.Copy(batch, shrinks) // the changes that could not be written
	if len(batch) == 0 {
		a.unanswered = time.Time{} // the timeout starts again with the next change
	}
	return done && len(batch) == 0
}

// A notification makes the controller read the states and send metadata to every broker. So leaders collect changes
// until there was none for isrNoticeLinger, but not for longer than isrNoticeMax. Kafka waits for 5 s and at most 60 s.
const (
	isrNoticeCheck  = 500 * time.Millisecond
	isrNoticeLinger = time.Second
	isrNoticeMax    = 10 * time.Second
	// isrNoticePartitions limits one notification: a ZooKeeper node holds less than 1 MiB, and a topic name has up to
	// 249 bytes.
	isrNoticePartitions = 3000
)

// isrNotices holds the changed partitions that the controller has not been notified of.
type isrNotices struct {
	sync.Mutex
	tps         map[cluster.TopicPartition]bool
	first, last time.Time // of the waiting changes
}

func (n *isrNotices) add(tp cluster.TopicPartition, now time.Time) {
	n.Lock()
	defer n.Unlock()
	if len(n.tps) == 0 {
		n.tps, n.first = map[cluster.TopicPartition]bool{}, now
	}
	n.tps[tp], n.last = true, now
}

// takeDue removes and returns the partitions whose notification is due.
func (n *isrNotices) takeDue(now time.Time) []cluster.TopicPartition {
	n.Lock()
	defer n.Unlock()
	if len(n.tps) == 0 || now.Sub(n.last) < isrNoticeLinger && now.Sub(n.first) < isrNoticeMax {
		return nil
	}
	due := sortedKeys(n.tps)
	n.tps = nil
	return due
}

// runNotices notifies the controller until the context ends. A failed notification is repeated with the next one.
func (a *alterPartitions) runNotices(ctx context.Context) {
	wait.Every(ctx, isrNoticeCheck, func(now time.Time) {
		for part := range slices.Chunk(a.notices.takeDue(now), isrNoticePartitions) {
			a.notify(ctx, part, now)
		}
	})
}

func (a *alterPartitions) notify(ctx context.Context, tps []cluster.TopicPartition, now time.Time) {
	err := a.states.NotifyISRChange(ctx, tps)
	if err == nil || ctx.Err() != nil {
		return
	}
	a.log.Warn("cannot notify the controller of ISR changes, retrying", "partitions", len(tps), "err", err)
	for _, tp := range tps {
		a.notices.add(tp, now)
	}
}
