package whole

import (
	"context"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"klamm/internal/base/vfs"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/tools/ops"
)

// markerBytes is the size of a batch with the marker of a transaction.
const markerBytes = 78

// watchedMerge has what the disks show of a merge. Its appends are over in milliseconds.
type watchedMerge struct {
	name        string
	id          cluster.TopicID // of the restored topic
	hasAppended atomic.Bool
}

// watchMerge watches until the returned function is called.
func (t *topic) watchMerge() (stop func()) {
	t.merge.Store(&watchedMerge{name: t.name, id: t.id})
	return func() { t.merge.Store(nil) }
}

// noteMerge follows a restore that began at a time, and may have replaced a stand-in.
func (t *topic) noteMerge(deletedAt, began time.Time) {
	incomplete := t.incompleteSince(deletedAt)
	t.ledger.each(func(e *entry) {
		isRetried := e.retry != nil && (e.retry.endedAt.IsZero() || !e.retry.endedAt.Before(deletedAt))
		if e.confirmedBefore(deletedAt) && !isRetried { // a reader can get a record before its producer has a response
			return
		}
		e.mayBeMerged = true
		e.mayBeTwice = e.mayBeTwice || isRetried && t.mayMissRepeat(e, began)
		isNamed := func(at position) bool { return slices.Contains(incomplete, at.partition) }
		if e.fate == unsynced && len(incomplete) > 0 && e.isAtAny(isNamed) {
			e.become(doubtful)
		}
	})
}

// mayMissRepeat reports whether docs/reference/trash.md allows a merge to keep both copies of a record that was sent
// again. The merge needs the last leader's word that the first one got no acknowledgement.
func (t *topic) mayMissRepeat(e *entry, restoreBegan time.Time) bool {
	mayLackResponse := e.retry.metFault || e.retry.endedAt.IsZero() && t.w.lastUnrest.after(e.sentAt)
	mayLackLeader := t.w.lastStart.after(e.sentAt) || t.w.lastUnrest.after(restoreBegan)
	return mayLackResponse || mayLackLeader || t.trashedBefore.after(e.sentAt)
}

// incompleteSince returns the partitions of which the result of a merge says that they may lack records. It only asks
// if a power cut may have taken some.
func (t *topic) incompleteSince(deletedAt time.Time) (partitions []int32) {
	if !t.w.lastBlackout.after(deletedAt) {
		return nil
	}
	t.w.command("read the result of the merge of "+t.name, func(ctx context.Context, tools *ops.Client) error {
		all, err := tools.DeletedTopics(ctx)
		for _, d := range all {
			if d.Merged != nil && d.Merged.Into == t.id.String() && d.DeletedAt.After(deletedAt) {
				partitions = append(partitions, d.Merged.Incomplete...)
			}
		}
		return err
	})
	return partitions
}

// isCopying reports whether the restored topic has its name, and still waits for the records of the stand-in.
func (w *world) isCopying(merge *watchedMerge) bool {
	store := w.store.engine.Client()
	reserved, err := coord.ReadReservation(w.ctx, store, merge.name)
	if err != nil || !reserved.Exists() || reserved.Value.Merge == nil {
		return false
	}
	present, err := coord.ReadTopic(w.ctx, store, merge.name)
	return err == nil && present.ID == merge.id
}

// noteMergedRecords is called before each write of a broker.
func (m *machine) noteMergedRecords(write vfs.Op) {
	if path.Ext(write.Name) != ".log" || write.Bytes <= markerBytes {
		return
	}
	for _, t := range m.w.allTopics() {
		merge := t.merge.Load()
		if merge == nil || !strings.HasPrefix(write.Name, merge.name+"-") || !m.w.isCopying(merge) {
			continue
		}
		if !merge.hasAppended.Swap(true) {
			m.w.reach(mergeAppends)
			if !m.w.plan.autoCreates() {
				m.w.reach(createdTopicIsMerged)
			}
		}
		select {
		case t.mergeAppends <- m:
		default:
		}
	}
}

// noteInterruptedMerges is called when the process of a broker ends.
func (m *machine) noteInterruptedMerges() {
	for _, t := range m.w.allTopics() {
		merge := t.merge.Load()
		if merge != nil && merge.hasAppended.Load() && m.w.isCopying(merge) && m.w.storedController() == m {
			m.w.reach(mergeIsResumed)
		}
	}
}

// storedController takes no time. It returns nil if there is no controller.
func (w *world) storedController() *machine {
	id, _ := coord.ActiveController(w.ctx, w.store.engine.Client()) // fails only at the end
	for _, m := range w.brokers() {
		if m.id == int32(id) {
			return m
		}
	}
	return nil
}

// interruptMerge restores the topic, and causes a fault right after the first append of the merge, if there is one. The
// fault prefers the controller, which drives the merge, or else the broker that has appended.
func (t *topic) interruptMerge(name string, fault func(*world)) {
	w := t.w
	var restoring sync.WaitGroup
	w.calmly(func() {
		restoring.Go(t.restore)
		select {
		case m := <-t.mergeAppends:
			w.sleep(time.Millisecond + aWhile(4*time.Millisecond))
			w.target = oneOf([]*machine{m, w.storedController(), w.storedController()})
			w.hit(name, fault)
		case <-time.After(mergeStartMax):
		}
	})
	restoring.Wait()
	w.sleep(0)
}

// mergeStartMax is the time in which groups usually give up a stand-in, and its transactions end.
const mergeStartMax = 20 * time.Second
