package whole

import (
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/tools/ops"
)

const beforeItsStart violationKind = "a group gets a record from before its start, and no restore has said so"

// settled has the records that groups must not get again after a restore, because they have committed them. That holds
// until the next operation, or until a fault may have taken the offsets.
type settled struct {
	mu      sync.Mutex
	since   time.Time // the deletion
	records map[groupType]map[int]bool
	// mayHavePositions is set if members may have had partitions at restoreBegan, and no merge has waited for all.
	mayHavePositions bool
	restoreBegan     time.Time
	leavers          int // timesReached(memberLeavesEarly) at restoreBegan
	// startedAt is when the groups have first run. The one with latest may only get earlier records if isWarned is set.
	startedAt time.Time
	isWarned  bool
}

func (s *settled) change(do func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	do()
}

// settle adds the records below the offsets that the trash has for a topic. at returns the place of a record there.
func (t *topic) settle(id cluster.TopicID, at func(*entry) position, counts func(groupType) bool) {
	all := func(int32) bool { return true }
	_ = coord.ScanTrashedOffsets(t.w.ctx, t.w.store.engine.Client(), id, all, func(o coord.TrashedOffset) { // fails only at the end
		for g := range groupTypes {
			if t.group(g) != o.Group || !counts(g) {
				continue
			}
			t.ledger.each(func(e *entry) {
				if p := at(e); p.partition == o.Partition && p.offset < o.Offset && !e.wasInDoubt && !e.mayBeTwice {
					t.settled.change(func() { t.settled.records[g][e.number] = true })
				}
			})
		}
	})
}

// settleBeforeRestore takes the offsets of the deleted topic.
func (t *topic) settleBeforeRestore(deletedAt time.Time) {
	t.settled.change(func() {
		t.settled.since, t.settled.restoreBegan, t.settled.records = deletedAt, time.Now(), map[groupType]map[int]bool{}
		t.settled.leavers = t.w.timesReached(memberLeavesEarly)
		t.settled.mayHavePositions = t.mayHaveStandIn() || time.Since(t.lastDeletion.get()) < 2*heartbeatInterval
		for g := range groupTypes {
			t.settled.records[g] = map[int]bool{}
		}
	})
	t.settle(t.id, func(e *entry) position {
		if e.answeredAt.IsZero() || e.answeredAt.After(deletedAt) {
			return nowhere
		}
		return e.place()
	}, func(groupType) bool { return true })
}

// settleAfterRestore takes the offsets of the stand-in, for the groups that the result does not name. result is nil if
// its response was lost.
func (t *topic) settleAfterRestore(deletedAt, began time.Time, result *ops.Restored) {
	names := func(g groupType, what string) bool {
		if result == nil || t.w.lastUnrest.after(deletedAt) {
			return true
		}
		return strings.Contains(strings.Join(result.Warnings(), " "), "Group "+t.group(g)+" "+what)
	}
	if names(latestGroup, "has no committed offset") {
		t.settled.change(func() { t.settled.isWarned = true })
	}
	if result == nil || result.Merge == nil {
		return
	}
	// A member whose session has expired reads on until its next heartbeat.
	t.settled.change(func() { t.settled.mayHavePositions = t.w.timesReached(memberLeavesEarly) > t.settled.leavers })
	t.settle(must(cluster.ParseTopicID(result.Merge.StandInID)), func(e *entry) position {
		if !e.sentAt.After(t.lastDeletion.get()) || !e.confirmedBefore(began) {
			return nowhere
		}
		return e.at
	}, func(g groupType) bool { return !names(g, "will read up to") })
}

// mayMissRevocation reports whether a member may still have a position from the time in the trash. While the name is
// free, a restore waits for no coordinator and no member that a fault holds up. It needs settled.mu.
func (t *topic) mayMissRevocation() bool {
	s := &t.settled
	isRecent := !t.lastReset.after(s.restoreBegan) || time.Since(t.lastReset.get()) < 2*heartbeatInterval
	return s.mayHavePositions && isRecent && t.w.lastUnrest.after(s.restoreBegan)
}

// checkIsNew is called when a member has fetched a record.
func (t *topic) checkIsNew(g groupType, r *kgo.Record) {
	var e entry
	t.ledger.change(func(known *entry) { e = *known }, r)
	s, at := &t.settled, position{r.Partition, r.Offset}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.records[g][e.number] && !t.w.lostBetween(s.since, time.Now()) && !t.mayMissRevocation() {
		t.w.fail(repeated, "group %s gets %s at %v after a restore", t.group(g), t.ledger.describe(&e), at)
	}
	// The result of a restore comes after its first records.
	isOld := g == latestGroup && e.confirmedBefore(s.startedAt) && t.merge.Load() == nil
	if isOld && !s.isWarned && !t.w.lostBetween(s.startedAt, time.Now()) {
		t.w.fail(beforeItsStart, "group %s gets %s at %v", t.group(g), t.ledger.describe(&e), at)
	}
}
