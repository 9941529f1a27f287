package commitlog

import (
	"fmt"
	"io/fs"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/base/vfs"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/logfile"
	"klamm/internal/storage/segment"
	"klamm/internal/testkit/growth"
)

// unsyncedFS leaves out the syncs, for which vfs.Mem copies the whole file or directory.
type unsyncedFS struct{ vfs.FS }

type unsyncedFile struct{ vfs.File }

func (unsyncedFile) Sync() error { return nil }

func (unsyncedFS) SyncDir(string) error { return nil }

func (u unsyncedFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := u.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return unsyncedFile{f}, nil
}

// crowded returns a broker with written logs, half of which are in the trash. Its checkpoints have the others.
func crowded(t *testing.T, logs int) *broker {
	b := newBroker(t, unsyncedFS{vfs.NewMem()})
	b.opts.Log = slog.New(slog.DiscardHandler)
	b.open()
	for i := range logs {
		if b.writtenTopic(fmt.Sprint("other-", i)); i%2 == 1 {
			b.deleteTopicOf(tp(fmt.Sprint("other-", i), 0))
		}
	}
	b.checkpoint()
	return b
}

func (b *broker) writtenTopic(name string) *Log {
	l, err := b.GetOrCreate(tp(name, 0), cluster.NewTopicID(), true)
	if err == nil {
		err = b.RecordReplicas([]*Log{l})
	}
	if err != nil {
		b.t.Fatal(err)
	}
	mustAppend(b.t, l, batchOf(3, 10, time.Now().UnixMilli()))
	return l
}

func (b *broker) checkpoint() {
	d := b.Manager.dirs[0]
	if err := b.checkpointAll(d, b.logsIn(d)); err != nil {
		b.t.Fatal(err)
	}
}

func TestATopicCostsTheSameBesideManyLogs(t *testing.T) {
	growth.Flat(t, 100, func(others int) func(int) {
		b := crowded(t, others)
		return func(round int) {
			id := b.writtenTopic(fmt.Sprint("new-", round)).TopicID()
			b.UpdateConfig(fmt.Sprint("new-", round))
			b.deleteTopicOf(tp(fmt.Sprint("new-", round), 0), tp(fmt.Sprint("other-", 2*round), 0))
			in := b.Inventory(id)
			if len(in.Held) != 1 || len(in.Topics) != 0 {
				t.Fatalf("inventory: %+v", in)
			}
			b.LetGo(in.Held)
		}
	})
}

func TestTheCheckpointOfIdleLogsCostsTheSameForMany(t *testing.T) {
	growth.Flat(t, 100, func(others int) func(int) {
		b := crowded(t, others)
		return func(int) {
			if err := b.CheckpointHighWatermarks(); err != nil {
				t.Fatal(err)
			}
		}
	})
}

func TestAnIdleLogHasNoPeriodicWorkAndNoOpenFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := crowded(t, 20).run()
		busy, _ := b.Get(tp("other-0", 0))
		for range 2*segment.IdleFileAfter/time.Second + 1 {
			mustAppend(t, busy, batchOf(1, 10, time.Now().UnixMilli()))
			time.Sleep(time.Second)
		}
		synctest.Wait()
		if active, files := b.active.list(), b.OpenFiles(); len(active) != 1 || active[0] != busy || files.Open != 1 {
			t.Errorf("%d logs are visited each second and %d files are open, want only the busy log and its segment", len(active), files.Open)
		}
		idle, _ := b.Get(tp("other-2", 0))
		if len(recordBytes(t, idle)) == 0 {
			t.Error("an idle log has lost its records")
		}
	})
}

func TestANewFlushTimeAppliesToAnIdleLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBroker(t).open().run()
		l := b.writtenTopic("t")
		time.Sleep(time.Minute)
		if l.RecoveryPoint() != 0 {
			t.Fatal("the log was flushed without flush.ms")
		}
		cfg := *b.cfg
		cfg.FlushMs = 2 * time.Minute
		l.setConfig(&cfg)
		time.Sleep(2 * time.Minute)
		synctest.Wait()
		if l.RecoveryPoint() != 3 || len(b.active.list()) != 0 {
			t.Errorf("recovery point %d with %d active logs, want 3 and none", l.RecoveryPoint(), len(b.active.list()))
		}
	})
}

// deletedAfterCheckpoint deletes a log whose start, high watermark and recovery point are in the checkpoints.
func deletedAfterCheckpoint(t *testing.T, b *broker) {
	l := b.writtenTopic("t")
	mustAppend(t, l, batchOf(7, 10, nowMs))
	if _, err := l.SetHighWatermark(10); err != nil {
		t.Fatal(err)
	}
	if err := l.MaybeIncrementLogStartOffset(2, "test"); err != nil {
		t.Fatal(err)
	}
	if err := l.Flush(); err != nil {
		t.Fatal(err)
	}
	b.checkpoint()
	b.deleteTopicOf(tp("t", 0))
}

func TestTheCheckpointsOfADeletedLogDoNotApplyToItsSuccessor(t *testing.T) {
	b := holding(t)
	d := b.Manager.dirs[0]
	deletedAfterCheckpoint(t, b)
	b.writtenTopic("t")
	older := b.logsIn(d) // as of a periodic checkpoint that is slower than the next deletion
	if _, err := older[0].SetHighWatermark(3); err != nil {
		t.Fatal(err)
	}
	b.deleteTopicOf(tp("t", 0))
	b.writtenTopic("t")
	if err := b.checkpointHighWatermarks(d, older); err != nil {
		t.Fatal(err)
	}
	l, _ := b.kill().open().Get(tp("t", 0))
	if l.LogStartOffset() != 0 || l.HighWatermark() != 0 || l.RecoveryPoint() != 0 || l.LogEndOffset() != 3 || l.foundFacts().Short {
		t.Errorf("start %d, high watermark %d, recovery point %d, end %d, facts %+v",
			l.LogStartOffset(), l.HighWatermark(), l.RecoveryPoint(), l.LogEndOffset(), l.foundFacts())
	}
}

func TestADeletedLogDoesNotCountAsLostAfterAPowerCut(t *testing.T) {
	for seed := range uint64(10) {
		b := holding(t)
		deletedAfterCheckpoint(t, b)
		if held := b.powerCut(seed).open().Manager.dirs[0].register.held; len(held) != 0 {
			t.Errorf("seed %d: the register has %v", seed, held)
		}
	}
}

func TestThePeriodicCheckpointsDropDeletedLogs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := holding(t).run()
		deletedAfterCheckpoint(t, b)
		time.Sleep(time.Minute)
		synctest.Wait()
		for _, name := range []string{logfile.RecoveryPoints, logfile.LogStarts, logfile.HighWatermarks} {
			if offsets, _, err := readOffsets(b.dirs[0], name); len(offsets) != 0 || err != nil {
				t.Errorf("%s: %v, %v", name, offsets, err)
			}
		}
	})
}
