package commitlog

import (
	"path"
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

// A flush in the background can run beside that of another caller.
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
		if f := meanwhile; f != nil && path.Ext(op.Name) == ".snapshot" { // the first segment is synced
			meanwhile = nil
			f()
		}
		if op.Kind == vfs.OpSync && path.Ext(op.Name) == ".log" {
			syncs++
		}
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
		// The truncation would come between the sync and this step of the flush, where there is no file operation to
		// wait for.
		l.active().SetSynced(true)
	}
	if err := l.Flush(); err != nil || meanwhile != nil {
		t.Fatalf("the flush was not interrupted, or has failed: %v", err)
	}
	mustAppend(t, l, batchOf(1, 10, nowMs))
	syncs = 0
	if err := l.Flush(); err != nil || syncs == 0 {
		t.Errorf("Flush returns %v after %d syncs of the segment", err, syncs)
	}
}

// A former leader can have ordered the flush of records that it then has to replace.
func TestAFlushFromBeforeATruncationCoversNoLaterRecord(t *testing.T) {
	var meanwhile func()
	b := newBroker(t, vfs.NewFault(vfs.NewMem(), func(op vfs.Op) error {
		if f := meanwhile; f != nil && op.Kind == vfs.OpSyncDir { // the segment is synced
			meanwhile = nil
			f()
		}
		return nil
	}))
	l := b.open().log("t", 0)
	for range 3 {
		mustAppend(t, l, batchOf(1, 10, nowMs))
	}
	if _, err := l.TruncateTo(1); err != nil {
		t.Fatal(err)
	}
	meanwhile = func() { mustAppend(t, l, batchOf(2, 10, nowMs)) }
	if err := l.flushTo(3); err != nil || l.LogEndOffset() != 3 || l.RecoveryPoint() != 1 {
		t.Errorf("%d of %d records count as durable, want 1 of 3; error: %v", l.RecoveryPoint(), l.LogEndOffset(), err)
	}
}

func TestAFlushFailsIfItsLogDirHasClosedTheSegments(t *testing.T) {
	b := newBroker(t)
	b.opts.Log = quiet
	l := b.open().writtenTopic("t")
	_ = l.dir.fail(syscall.EIO)
	b.leaveDir(l.dir)
	if err := l.flushTo(3); err == nil || l.RecoveryPoint() != 0 {
		t.Errorf("%d records count as durable; error: %v", l.RecoveryPoint(), err)
	}
}
