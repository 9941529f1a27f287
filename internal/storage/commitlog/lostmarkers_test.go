package commitlog

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/base/vfs"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/logfile"
)

// aroundAHole returns a closed broker whose second segment has the offsets 3 to 7. All transactions have one epoch.
func aroundAHole(t *testing.T) *broker {
	b := newBroker(t)
	l := b.open().log("t", 0)
	sequences := map[int64]int32{}
	write := func(producers ...int64) {
		for _, id := range producers {
			mustAppend(t, l, batchOf(1, 10, nowMs, transactional(id, 0, sequences[id])))
			sequences[id]++
		}
	}
	roll := func() {
		l.lockSegments()
		defer l.unlockSegments()
		if _, err := l.rollLocked(l.LogEndOffset()); err != nil {
			t.Fatal(err)
		}
	}
	write(1, 2, 3) // 0 to 2
	roll()
	write(4) // 3
	marker(t, l, 1, record.Abort)
	marker(t, l, 2, record.Abort)
	write(1, 3) // 6 and 7
	roll()
	write(1, 3, 4) // 8 to 10
	marker(t, l, 1, record.Commit)
	roll()
	marker(t, l, 3, record.Abort)
	marker(t, l, 4, record.Abort)
	l.MaybeIncrementHighWatermark(l.LogEndOffset())
	b.close()
	return b
}

// wantCommitted checks what a consumer with read_committed gets from a log, and from a copy of its batches.
func wantCommitted(t *testing.T, l *Log, want ...int64) {
	t.Helper()
	follower := newBroker(t).open().log("t", 0)
	for _, s := range *l.segments.Load() {
		if err := scanSegment(s, func(b record.Batch) error { _, err := follower.AppendAsFollower(b.Raw); return err }); err != nil {
			t.Fatal(err)
		}
	}
	for name, l := range map[string]*Log{"leader": l, "follower": follower} {
		l.MaybeIncrementHighWatermark(l.LogEndOffset())
		if got := readCommitted(t, l, 0, 1<<20); !slices.Equal(got, want) || l.LastStableOffset() != l.LogEndOffset() {
			t.Errorf("the %s has committed %v below %d, want %v", name, got, l.LastStableOffset(), want)
		}
	}
}

func (b *broker) giveUp() *Log {
	b.t.Helper()
	l := b.returned("t", 0)
	if err := l.GiveUpLostSegments(); err != nil {
		b.t.Fatal(err)
	}
	return l
}

var secondSegment = "t-0/" + logfile.Name(3, logfile.LogSuffix)

func TestALeaderAbortsTheTransactionsThatMayHaveEndedInALostSegment(t *testing.T) {
	for _, size := range []int{-1, 0, 100} { // the last one leaves the record at offset 3
		t.Run(fmt.Sprint("size ", size), func(t *testing.T) {
			b := aroundAHole(t)
			if size < 0 {
				removeSegment(t, b, 3)
			} else {
				overwrite(t, b, secondSegment, func(data []byte) []byte { return data[:size] })
			}
			wantCommitted(t, b.open().giveUp(), 8)
			l := b.kill().powerCut(1).open().returned("t", 0)
			note := b.SetAside()[slices.IndexFunc(b.SetAside(), (*SetAside).Lost)]
			about, err := vfs.ReadFile(b.dirs[0], "t-0/"+note.name+"/"+logfile.About)
			if !strings.Contains(string(about), "aborted: producer 2 from offset 1\n") {
				t.Errorf("the note is %q (%v)", about, err)
			}
			if wantCommitted(t, l, 8); l.HasLostSegments() {
				t.Error("the segment counts as lost again")
			}
		})
	}
}

func TestACrashDuringTheAbortsAtAHoleCommitsNothing(t *testing.T) {
	for steps, isDone := 0, false; !isDone; steps++ {
		b := aroundAHole(t)
		removeSegment(t, b, 3)
		disk, left := b.dirs[0], -1
		b.dirs[0] = vfs.NewFault(disk, func(vfs.Op) error {
			if left == 0 {
				return syscall.EIO
			}
			left--
			return nil
		})
		l := b.open().returned("t", 0)
		left = steps
		isDone = l.GiveUpLostSegments() == nil
		b.kill().dirs[0] = disk
		wantCommitted(t, b.powerCut(uint64(steps)).open().giveUp(), 8)
	}
}

func TestASegmentThatIsPutBackReplacesTheAbortsInItsHole(t *testing.T) {
	b := aroundAHole(t)
	saved, err := vfs.ReadFile(b.dirs[0], secondSegment)
	if err != nil {
		t.Fatal(err)
	}
	removeSegment(t, b, 3)
	b.open().giveUp()
	b.close()
	overwrite(t, b, secondSegment, func([]byte) []byte { return saved })
	wantCommitted(t, b.open().giveUp(), 6, 8)
}

func TestOnlyAnAbortMarkerAwaitsAFlushWithoutSyncs(t *testing.T) {
	for _, isKilled := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			b := newBroker(t)
			b.cfg.FlushMessages = 1 << 62
			l := b.open().log("t", 0)
			for i, outcome := range []record.ControlType{record.Commit, record.Abort} {
				mustAppend(t, l, batchOf(1, 10, nowMs, transactional(1, 0, int32(i))))
				if l.AwaitsFlush(l.LogEndOffset()) {
					t.Fatal("the log awaits a flush before the abort")
				}
				marker(t, l, 1, outcome)
			}
			if isKilled {
				l = b.kill().open().log("t", 0)
			}
			if !l.AwaitsFlush(4) {
				t.Fatalf("killed %v: the abort marker may be confirmed before it is durable", isKilled)
			}
			b.run()
			time.Sleep(10 * time.Millisecond)
			mustAppend(t, l, batchOf(1, 10, nowMs))
			if l.RecoveryPoint() != 4 || l.AwaitsFlush(5) {
				t.Errorf("killed %v: the recovery point is %d, or later records await a flush", isKilled, l.RecoveryPoint())
			}
		})
	}
}
