package commitlog

import (
	"path"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/base/vfs"
)

func TestFlushMsHoldsFromTheStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBroker(t)
		b.cfg.FlushMs, b.opts.InitialTaskDelay = time.Second, 30*time.Second
		l := b.open().run().writtenTopic("t")
		time.Sleep(2 * time.Second)
		if l.RecoveryPoint() != 3 {
			t.Errorf("the recovery point is %d, want 3", l.RecoveryPoint())
		}
	})
}

// The process may have been killed between the write and the sync, or the setting may be new.
func TestFlushMessagesAppliesToTheRecordsOfAnEarlierProcess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBroker(t).open()
		mustAppend(t, b.log("t", 0), batchOf(3, 10, nowMs))
		b.cfg.FlushMessages = 1
		l := b.kill().open().run().log("t", 0)
		time.Sleep(10 * time.Millisecond)
		if l.RecoveryPoint() != 3 {
			t.Errorf("the recovery point is %d, want 3", l.RecoveryPoint())
		}
	})
}

func TestARepeatedBatchIsFlushedBeforeItIsAcknowledged(t *testing.T) {
	var fails atomic.Bool
	b := newBroker(t, vfs.NewFault(vfs.NewMem(), func(op vfs.Op) error {
		if op.Kind == vfs.OpSyncDir && fails.Load() {
			return syscall.EMFILE
		}
		return nil
	}))
	b.cfg.FlushMessages = 1
	l := b.open().log("t", 0)
	fails.Store(true)
	if _, err := l.AppendAsLeader(batchOf(3, 10, nowMs, idempotent(5, 0, 0)), AppendOptions{}); err == nil {
		t.Fatal("the append has succeeded without its flush")
	}
	fails.Store(false)
	info := mustAppend(t, l, batchOf(3, 10, nowMs, idempotent(5, 0, 0)))
	if !info.Duplicate || l.RecoveryPoint() != 3 {
		t.Errorf("duplicate: %v, recovery point: %d; want true and 3", info.Duplicate, l.RecoveryPoint())
	}
}

// After a roll, the flush in the background runs beside that of the append.
func TestAFlushDoesNotRelyOnOneThatStillRuns(t *testing.T) {
	var meanwhile func()
	syncs := 0
	b := newBroker(t, vfs.NewFault(vfs.NewMem(), func(op vfs.Op) error {
		if op.Kind != vfs.OpSyncDir || op.Name != "t-0" {
			return nil
		}
		if f := meanwhile; f != nil {
			meanwhile = nil
			f()
		}
		syncs++
		return nil
	}))
	l := b.open().log("t", 0)
	mustAppend(t, l, batchOf(3, 10, nowMs))
	meanwhile = func() {
		if err := l.Flush(); err != nil || syncs == 0 {
			t.Errorf("Flush returns %v after %d syncs of the directory", err, syncs)
		}
	}
	if err := l.Flush(); err != nil || meanwhile != nil {
		t.Fatalf("the directory was not synced: %v", err)
	}
}

func TestASegmentThatIsTruncatedDuringItsFlushIsFlushedAgain(t *testing.T) {
	var meanwhile func()
	syncs := 0
	b := newBroker(t, vfs.NewFault(vfs.NewMem(), func(op vfs.Op) error {
		if op.Kind != vfs.OpSync || path.Ext(op.Name) != ".log" {
			return nil
		}
		if f := meanwhile; f != nil {
			meanwhile = nil
			f()
		}
		syncs++
		return nil
	}))
	b.cfg.SegmentBytes = 3000
	l := b.open().log("t", 0)
	for l.Segments() == 1 {
		mustAppend(t, l, batchOf(1, 500, nowMs))
	}
	meanwhile = func() {
		if _, err := l.TruncateTo(1); err != nil {
			t.Error(err)
		}
	}
	if err := l.Flush(); err != nil {
		t.Fatal(err)
	}
	mustAppend(t, l, batchOf(1, 10, nowMs))
	syncs = 0
	if err := l.Flush(); err != nil || syncs == 0 {
		t.Errorf("Flush returns %v after %d syncs of the segment", err, syncs)
	}
}
