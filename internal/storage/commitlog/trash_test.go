package commitlog

import (
	"bytes"
	"errors"
	"math"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/base/vfs"
	"klamm/internal/config"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/logfile"
)

// holding is a broker whose deleted topics may be restored.
func holding(t testing.TB, dirs ...vfs.FS) *broker {
	b := newBroker(t, dirs...)
	return b.open()
}

// recordBytes reads the whole log from its start.
func recordBytes(t testing.TB, l *Log) []byte {
	t.Helper()
	r, err := l.Read(l.LogStartOffset(), ReadOptions{MaxBytes: 1 << 20, Isolation: LogEnd, MinOneMessage: true})
	if err != nil {
		t.Fatal(err)
	}
	defer r.Records.Release()
	b := make([]byte, r.Records.Len())
	if _, err := r.Records.ReadAt(b, 0); err != nil {
		t.Fatal(err)
	}
	return b
}

func (b *broker) deleteTopicOf(tps ...cluster.TopicPartition) {
	b.t.Helper()
	if failed := b.DeleteForTopic(tps); len(failed) > 0 {
		b.t.Fatal(failed)
	}
}

func (b *broker) returned(topic string, p int32) *Log {
	b.t.Helper()
	l, err := b.GetOrCreate(tp(topic, p), testID, false)
	if err != nil {
		b.t.Fatal(err)
	}
	return l
}

func TestAReplicaOfARestoredTopicGetsItsRecordsBack(t *testing.T) {
	for name, between := range map[string]func(*broker) *broker{
		"at once":             func(b *broker) *broker { return b },
		"after a restart":     func(b *broker) *broker { b.close(); return b.open() },
		"after kill -9":       func(b *broker) *broker { return b.kill().open() },
		"after kill -9 twice": func(b *broker) *broker { return b.kill().open().kill().open() },
	} {
		t.Run(name, func(t *testing.T) {
			b := holding(t)
			l := b.log("t", 3)
			for range 5 {
				mustAppend(t, l, batchOf(3, 100, nowMs))
			}
			if _, err := l.SetHighWatermark(9); err != nil {
				t.Fatal(err)
			}
			if err := l.MaybeIncrementLogStartOffset(7, "test"); err != nil {
				t.Fatal(err)
			}
			want := recordBytes(t, l)
			b.deleteTopicOf(tp("t", 3))
			b = between(b)
			held := b.Held()
			if len(held) != 1 || held[0].TopicID != testID || held[0].Partition != 3 || held[0].HighWatermark != 9 {
				t.Fatalf("held: %+v", held)
			}
			if _, there := b.Get(tp("t", 3)); there {
				t.Fatal("the deleted partition is served")
			}
			back := b.returned("other-name", 3)
			if back.LogStartOffset() != 7 || back.LogEndOffset() != 15 || back.HighWatermark() != 9 {
				t.Errorf("start %d, end %d, high watermark %d", back.LogStartOffset(), back.LogEndOffset(), back.HighWatermark())
			}
			if !bytes.Equal(recordBytes(t, back), want) {
				t.Error("the records differ")
			}
			mustAppend(t, back, batchOf(1, 1, nowMs))
			if len(b.Held()) != 0 {
				t.Error("the directory still counts as held")
			}
			b = b.kill().open()
			if l := b.returned("other-name", 3); l.LogStartOffset() != 7 || l.LogEndOffset() != 16 {
				t.Errorf("after a crash: start %d, end %d", l.LogStartOffset(), l.LogEndOffset())
			}
		})
	}
}

// The indexes of a deleted log are complete, so a restoration has nothing to rebuild and logs no warning.
func TestARestorationReadsTheIndexes(t *testing.T) {
	b := newBroker(t)
	var logged strings.Builder
	b.opts.Log = textLog(&logged)
	b.open()
	l := b.log("t", 0)
	mustAppend(t, l, batchOf(3, 100, nowMs))
	if err := l.saveLater(); err != nil { // creates empty index files
		t.Fatal(err)
	}
	b.deleteTopicOf(tp("t", 0))
	if l := b.returned("t", 0); l.LogEndOffset() != 3 {
		t.Errorf("the log ends at %d", l.LogEndOffset())
	}
	if text := logged.String(); strings.Contains(text, "WARN") {
		t.Errorf("logged %s", text)
	}
}

func TestADirectoryIsHeldForNoOtherTopicAndNoOtherPartition(t *testing.T) {
	b := holding(t)
	mustAppend(t, b.log("t", 0), batchOf(3, 100, nowMs))
	b.deleteTopicOf(tp("t", 0))
	for _, c := range []struct {
		p  int32
		id cluster.TopicID
	}{{0, cluster.TopicID{1}}, {1, testID}, {2, cluster.TopicID{}}} {
		l, err := b.GetOrCreate(tp("t", c.p), c.id, false)
		if err != nil || l.LogEndOffset() != 0 {
			t.Errorf("partition %d of %s: end %d, %v", c.p, c.id, l.LogEndOffset(), err)
		}
	}
	if len(b.Held()) != 1 {
		t.Errorf("held: %v", b.Held())
	}
}

func TestARestoredLogGetsSettingsThatChangeWhileItLoads(t *testing.T) {
	b := holding(t)
	mustAppend(t, b.log("t", 0), batchOf(3, 100, nowMs))
	b.deleteTopicOf(tp("t", 0))
	before, after := b.cfg, new(*b.cfg)
	b.Manager.o.LogConfig = func(topic string) *config.LogConfig {
		read := b.cfg
		if read == before { // the load has begun
			b.cfg = after
			b.UpdateConfig(topic)
		}
		return read
	}
	if l := b.returned("t", 0); l.Config() != after {
		t.Error("the log has the former settings")
	}
}

func TestAReplicaThatWasMovedAwayIsNotHeld(t *testing.T) {
	b := holding(t)
	mustAppend(t, b.log("t", 0), batchOf(3, 100, nowMs))
	if failed := b.Delete([]cluster.TopicPartition{tp("t", 0)}); len(failed) > 0 {
		t.Fatal(failed)
	}
	if l := b.returned("t", 0); len(b.Held()) != 0 || l.LogEndOffset() != 0 {
		t.Errorf("held %v, end %d", b.Held(), l.LogEndOffset())
	}
}

// A topic is deleted. It is restored while this broker is away with the first directory. The broker returns, and the
// topic is deleted again.
func TestTheLatestDirectoryOfAReplicaCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := holding(t)
		l := b.log("t", 0)
		mustAppend(t, l, batchOf(3, 100, nowMs))
		b.deleteTopicOf(tp("t", 0))
		x := b.removal.takeHeld(testID, 0) // as if the broker had not known of it
		time.Sleep(time.Second)
		mustAppend(t, b.log("t", 0), batchOf(5, 100, nowMs))
		b.deleteTopicOf(tp("t", 0))
		b.removal.add(x)
		if l := b.returned("t", 0); l.LogEndOffset() != 5 {
			t.Errorf("end %d", l.LogEndOffset())
		}
	})
}

func TestAHeldDirectoryIsRemovedOnceItIsLetGo(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := holding(t).run()
		mustAppend(t, b.log("t", 0), batchOf(3, 100, nowMs))
		b.deleteTopicOf(tp("t", 0))
		time.Sleep(24 * time.Hour)
		synctest.Wait()
		if p := b.PendingDeletes(); len(p) != 1 || !p[0].Held {
			t.Fatalf("pending: %+v", p)
		}
		b.LetGo(b.Held())
		time.Sleep(time.Second)
		synctest.Wait()
		if p := b.PendingDeletes(); len(p) != 0 || len(b.dirNames()) != 0 {
			t.Errorf("pending: %+v, dirs %v", p, b.dirNames())
		}
		if l := b.returned("t", 0); l.LogEndOffset() != 0 {
			t.Error("the records are back")
		}
	})
}

// If a directory cannot be restored, the broker must not create an empty log, which could become the leader and make
// the others truncate theirs.
func TestARestoredReplicaWhoseDirectoryCannotBeRenamedIsOffline(t *testing.T) {
	refuse := true
	disk := vfs.NewFault(vfs.NewMem(), func(op vfs.Op) error {
		if refuse && op.Kind == vfs.OpRename && strings.HasSuffix(op.Name, logfile.DeleteDirSuffix) {
			return syscall.EBUSY
		}
		return nil
	})
	b := holding(t, disk)
	refuse = false
	mustAppend(t, b.log("t", 0), batchOf(3, 100, nowMs))
	b.deleteTopicOf(tp("t", 0))
	refuse = true
	if l, err := b.GetOrCreate(tp("t", 0), testID, false); Code(err) != cluster.KafkaStorageError {
		t.Fatalf("%v, %v", l, err)
	}
	if len(b.Held()) != 1 {
		t.Error("the directory is no longer held")
	}
	refuse = false
	if l := b.returned("t", 0); l.LogEndOffset() != 3 {
		t.Errorf("end %d", l.LogEndOffset())
	}
}

func TestNamesOfOtherDeletedDirectoriesAreNotHeld(t *testing.T) {
	b := holding(t)
	l := b.log("t", 7)
	held := l.heldDirName()
	if h, ok := parseHeldName(held); !ok || h.partition != 7 || h.id != testID || !logfile.IsSpecialDir(held, logfile.DeleteDirSuffix) {
		t.Fatalf("%s: %+v, %v", held, h, ok)
	}
	for _, name := range []string{
		logfile.SuffixedDirName(tp("t", 7), logfile.DeleteDirSuffix), logfile.SuffixedDirName(tp("a_b_c_d_e_f_g", 7), logfile.DeleteDirSuffix), "t-7", "-delete", ".-delete",
		strings.Replace(held, "t-7", "t-x", 1), strings.Replace(held, "-delete", "-stray", 1), "t-7._____-delete", "t-7.______-delete",
		"t-7.00000000000000000000000000000000_1_1_1_1_1_1-delete",
	} {
		if h, ok := parseHeldName(name); ok {
			t.Errorf("%s is taken for %+v", name, h)
		}
	}
	long := b.log(strings.Repeat("x", 249), 12345).heldDirName()
	if h, ok := parseHeldName(long); !ok || len(long) != logfile.MaxName || h.partition != 12345 {
		t.Errorf("%s: %+v, %v", long, h, ok)
	}
}

// A later topic of the name had its replica in a log dir that has failed since.
func TestAHeldDirectoryIsFoundBesideAFailedLogDir(t *testing.T) {
	b := holding(t, vfs.NewMem(), vfs.NewMem())
	mustAppend(t, b.log("t", 0), batchOf(3, 100, nowMs))
	b.deleteTopicOf(tp("t", 0))
	held := b.Held()[0].of.dir
	for _, d := range b.Manager.dirs {
		if d != held {
			b.PreferDir(tp("t", 0), d.path)
		}
	}
	later, err := b.GetOrCreate(tp("t", 0), cluster.TopicID{1}, true)
	if err != nil || later.dir == held {
		t.Fatalf("in dir %s, %v", later.Dir(), err)
	}
	later.dir.fail(syscall.EIO)
	if l := b.returned("t", 0); l.LogEndOffset() != 3 {
		t.Errorf("end %d", l.LogEndOffset())
	}
}

// A restored partition stayed offline until a restart if the process had no descriptor left at that moment.
func TestARestorationClosesIdleFilesIfThereAreTooMany(t *testing.T) {
	var b *broker
	limit := math.MaxInt
	b = holding(t, vfs.NewFault(vfs.NewMem(), func(op vfs.Op) error {
		if op.Kind == vfs.OpReadDir && b != nil && b.OpenFiles().Open >= limit {
			return syscall.EMFILE
		}
		return nil
	}))
	mustAppend(t, b.log("t", 0), batchOf(3, 10, nowMs))
	b.deleteTopicOf(tp("t", 0))
	mustAppend(t, b.log("other", 1), batchOf(1, 10, nowMs))
	limit = b.OpenFiles().Open
	if end := b.returned("t", 0).LogEndOffset(); end != 3 {
		t.Errorf("the restored log ends at %d, want 3", end)
	}
}

// A broker that finds neither the log nor its directory reports that it has no records of the topic.
func TestALogIsInTheInventoryAtEveryStepOfItsDeletion(t *testing.T) {
	var look func()
	b := newBroker(t, vfs.NewFault(vfs.NewMem(), func(vfs.Op) error {
		if look != nil {
			look()
		}
		return nil
	}))
	b.opts.DeleteDelay = func() time.Duration { // asked just before the directory is queued
		if look != nil {
			look()
		}
		return time.Hour
	}
	b = b.open()
	mustAppend(t, b.log("t", 0), batchOf(1, 1, nowMs))
	steps := 0
	look = func() {
		if in := b.Inventory(); !in.Topics[testID] && len(in.Held) == 0 {
			t.Errorf("the log is missing at step %d: %+v", steps, in)
		}
		steps++
	}
	b.deleteTopicOf(tp("t", 0))
	look = nil
	if in := b.Inventory(); steps < 2 || len(in.Topics) > 0 || len(in.Held) != 1 || !in.Whole {
		t.Errorf("after %d steps: %+v", steps, in)
	}
}

// A held log is loaded while the broker runs, and other replicas come and go. The race detector checks this test.
func TestAHeldLogIsLoadedWhileTheRegisterChanges(t *testing.T) {
	b := holding(t)
	mustAppend(t, b.log("t", 0), batchOf(3, 100, nowMs))
	b.deleteTopicOf(tp("t", 0))
	b.close()
	b = b.open()
	other, err := b.GetOrCreate(tp("other", 0), cluster.TopicID{7}, true)
	if err != nil {
		t.Fatal(err)
	}
	changed := make(chan error)
	go func() {
		var err error
		for range 100 {
			err = errors.Join(err, b.RecordReplicas([]*Log{other}), other.dir.setWhole(), other.dir.leave([]cluster.TopicPartition{other.tp}))
		}
		changed <- err
	}()
	report, err := b.Examine(b.Held()[0])
	if err = errors.Join(err, <-changed); err != nil || report.End != 3 {
		t.Errorf("%+v, %v", report, err)
	}
}

// A controller that finds a topic queued for deletion sends only StopReplica, so the log is never opened.
func TestADoubtThatOnlyTheRegisterHasGoesIntoTheTrash(t *testing.T) {
	b := newWitnessed(t)
	b.unwritten("t", 1)
	b.kill()
	b.opts.BootID = "two"
	b.start().deleteTopicOf(tp("t", 0))
	b.close()
	b.start().expect(cluster.EndMissing)
	if cause, _ := b.log("t", 0).Loss(cluster.FromISR, false); cause != cluster.PowerCut {
		t.Errorf("the loss is %q", cause)
	}
}
