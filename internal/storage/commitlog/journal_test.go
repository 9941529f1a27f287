package commitlog

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/base/vfs"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/logfile"
	"klamm/internal/storage/segment"
)

// journalRig is a running broker that syncs each batch.
type journalRig struct {
	*broker
	disk *vfs.Mem
	// before is called before each operation on a file, unless it is nil.
	before func(vfs.Op) error
}

func inJournalRig(t *testing.T, test func(*journalRig), options ...func(*broker)) {
	synctest.Test(t, func(t *testing.T) {
		r := &journalRig{disk: vfs.NewMem()}
		r.broker = newBroker(t, vfs.NewFault(r.disk, func(op vfs.Op) error {
			if r.before == nil {
				return nil
			}
			return r.before(op)
		}))
		r.cfg.FlushMessages, r.opts.Log, r.opts.BootID = 1, quiet, "one"
		for _, o := range options {
			o(r.broker)
		}
		r.open().run()
		test(r)
	})
}

// produce appends a batch with one value to each log, and returns when they can be acknowledged.
func (r *journalRig) produce(value string, logs ...*Log) {
	r.t.Helper()
	for _, l := range logs {
		b := record.NewBuilder(record.BuilderOptions{})
		b.Append(nowMs, []byte("key"), []byte(value))
		batch, err := b.Build()
		r.check(err)
		mustAppend(r.t, l, batch)
	}
	FlushDue(context.Background(), logs)
	for _, l := range logs {
		if l.AwaitsFlush(l.LogEndOffset()) {
			r.t.Fatalf("%s is not durable in %s", value, l.tp)
		}
	}
}

// journaled returns a log whose first value is in its segment, and whose other ones are only durable in the journal.
func (r *journalRig) journaled(topic string, values ...string) *Log {
	r.t.Helper()
	l := r.log(topic, 0)
	for _, v := range values {
		r.produce(v, l)
	}
	if l.RecoveryPoint() != 1 {
		r.t.Fatalf("the recovery point is %d, want 1", l.RecoveryPoint())
	}
	return l
}

func (r *journalRig) check(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// rebooted opens a broker on a disk after a power cut.
func (r *journalRig) rebooted(disk vfs.FS) *broker {
	r.t.Helper()
	b := newBroker(r.t, disk)
	b.opts.Log, b.opts.BootID = quiet, "two"
	return b.open()
}

func valuesOf(b *broker, topic string) string {
	b.t.Helper()
	l, ok := b.Get(tp(topic, 0))
	if !ok {
		return "no log"
	}
	var values []string
	err := ScanLog(l, func(batch record.Batch, _ bool) error {
		return batch.ForEach(0, func(r *record.Record) error {
			values = append(values, string(r.Value))
			return nil
		})
	})
	if err != nil {
		b.t.Fatal(err)
	}
	return strings.Join(values, " ")
}

func wantValues(b *broker, topic string, want ...string) {
	b.t.Helper()
	if got := valuesOf(b, topic); !slices.Contains(want, got) {
		b.t.Errorf("%s has %q, want one of %q", topic, got, want)
	}
}

// journalOn returns the contents of the journal's files.
func journalOn(t testing.TB, disk vfs.FS) (content []byte) {
	entries, err := disk.ReadDir(".")
	for _, e := range entries {
		if _, ok := logfile.ParseJournalName(e.Name()); ok {
			data, failed := vfs.ReadFile(disk, e.Name())
			content, err = append(content, data...), errors.Join(err, failed)
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	return content
}

func TestOneSyncMakesManyLogsDurable(t *testing.T) {
	inJournalRig(t, func(r *journalRig) {
		var logs []*Log
		for i := range 100 {
			logs = append(logs, r.log(fmt.Sprint("t", i), 0))
		}
		r.produce("a", logs...)
		r.produce("b", logs...)
		var synced []string
		r.before = func(op vfs.Op) error {
			if op.Kind == vfs.OpSync || op.Kind == vfs.OpSyncDir {
				synced = append(synced, op.Name)
			}
			return nil
		}
		r.produce("c", logs...)
		if r.before = nil; !slices.Equal(synced, []string{logfile.JournalName(1)}) {
			t.Errorf("the syncs are %v", synced)
		}
		for seed := range uint64(5) {
			b := r.rebooted(r.disk.CrashClone(seed))
			for _, l := range logs {
				wantValues(b, l.tp.Topic, "a b c")
			}
		}
	})
}

func TestBulkAndOlderClustersNeedNoJournal(t *testing.T) {
	inJournalRig(t, func(r *journalRig) {
		l := r.journaled("t", "a")
		if r.produce(strings.Repeat("x", journalBytesMax), l); len(journalOn(t, r.disk)) > 0 {
			t.Error("the journal has a large batch")
		}
	})
	inJournalRig(t, func(r *journalRig) {
		if r.produce("b", r.journaled("t", "a")); len(journalOn(t, r.disk)) > 0 {
			t.Error("the journal is used before the cluster allows it")
		}
	}, func(b *broker) { b.opts.UsesJournal = func() bool { return false } })
}

// The power fails before each operation on a file, while segments roll and the journal is overwritten.
func TestNothingIsConfirmedBeforeItSurvivesAPowerCut(t *testing.T) {
	inJournalRig(t, func(r *journalRig) {
		l := r.log("t", 0)
		type cut struct {
			durable int64
			disk    *vfs.Mem
		}
		cuts := make(chan cut, 10_000)
		r.before = func(vfs.Op) error {
			cuts <- cut{l.DurableEnd(), r.disk.CrashClone(uint64(len(cuts)))}
			return nil
		}
		for i := range 40 {
			r.check(l.AssignLeaderEpochStart(0, l.LogEndOffset()))
			r.produce(fmt.Sprint(i), l)
			synctest.Wait()
		}
		r.before = nil
		for len(cuts) > 0 {
			c := <-cuts
			if got := r.rebooted(c.disk).log("t", 0); got.LogEndOffset() < c.durable {
				t.Fatalf("the log ends at %d, and was durable up to %d", got.LogEndOffset(), c.durable)
			} else if found := readAll(t, got, 0); !slices.Equal(found, offsets(0, got.LogEndOffset())) {
				t.Fatalf("the log has the offsets %v", found)
			}
		}
	}, func(b *broker) { b.cfg.SegmentBytes, b.opts.JournalFileMax = 1000, 2048 })
}

func TestAReplayCanBeRepeatedAfterAPowerCutAtAnyPoint(t *testing.T) {
	inJournalRig(t, func(r *journalRig) {
		r.journaled("t", "a", "b", "c")
		disk := r.disk.SyncedClone()
		var cuts []*vfs.Mem
		r.rebooted(vfs.NewFault(disk, func(vfs.Op) error {
			cuts = append(cuts, disk.CrashClone(uint64(len(cuts))), disk.SyncedClone())
			return nil
		}))
		for _, disk := range append(cuts, disk.SyncedClone()) {
			if wantValues(r.rebooted(disk), "t", "a b c"); len(journalOn(t, disk)) > 0 {
				t.Fatal("the journal outlives its replay")
			}
		}
	})
}

func TestAReplayRevivesNothing(t *testing.T) {
	only := []cluster.TopicPartition{tp("t", 0)}
	for name, c := range map[string]struct {
		change func(*journalRig, *Log)
		want   string
	}{
		"a truncation": {func(r *journalRig, l *Log) {
			_, err := l.TruncateTo(2)
			r.check(err)
		}, "a b"},
		"a new start": {func(r *journalRig, l *Log) {
			r.check(l.TruncateFullyAndStartAt(0))
			r.produce("a", l)
		}, "a"},
		"a deletion": {func(r *journalRig, l *Log) {
			r.check(r.Delete(only)[l.tp])
			r.produce("a", r.log("t", 0))
		}, "a"},
		"the trash": {func(r *journalRig, l *Log) {
			r.check(r.DeleteForTopic(only)[l.tp])
			r.produce("d", r.log("t", 0))
		}, "a b c d"},
		"a compaction": {func(r *journalRig, l *Log) {
			r.check(rollIf(l, func(*segment.Segment) bool { return true }))
			r.check(flushSealed(l))
			first := (*l.segments.Load())[:1]
			r.check(rewrite{log: l, group: first, out: first[0].NewCleaned(), leavesGaps: true, pace: func(int) error { return nil },
				filter: func(b record.Batch) ([]byte, error) {
					if b.BaseOffset > 0 {
						return nil, nil
					}
					return b.Raw, nil
				}}.run())
		}, "a"},
	} {
		t.Run(name, func(t *testing.T) {
			inJournalRig(t, func(r *journalRig) {
				l := r.journaled("t", "a", "b", "c")
				r.journaled("other", "a", "b")
				c.change(r, l)
				for seed := range uint64(10) {
					b := r.rebooted(r.disk.CrashClone(seed))
					wantValues(b, "t", c.want)
					wantValues(b, "other", "a b")
				}
			})
		})
	}
}

func TestTheTrashKeepsWhatOnlyTheJournalHad(t *testing.T) {
	inJournalRig(t, func(r *journalRig) {
		l := r.journaled("t", "a", "b", "c")
		r.check(r.DeleteForTopic([]cluster.TopicPartition{l.tp})[l.tp])
		b := r.rebooted(r.disk.SyncedClone())
		b.log("t", 0)
		wantValues(b, "t", "a b c")
	})
}

func TestADeletionNeedsNoSpaceInTheJournal(t *testing.T) {
	inJournalRig(t, func(r *journalRig) {
		l := r.journaled("t", "a", "b", "c")
		other := r.journaled("other", "a", "b")
		r.before = func(op vfs.Op) error {
			if _, ok := logfile.ParseJournalName(op.Name); ok && op.Kind == vfs.OpWrite {
				return syscall.ENOSPC
			}
			return nil
		}
		r.produce("c", other)
		r.check(r.Delete([]cluster.TopicPartition{l.tp})[l.tp])
		r.produce("a", r.log("t", 0))
		b := r.rebooted(r.disk.SyncedClone())
		wantValues(b, "t", "a")
		wantValues(b, "other", "a b c")
	})
}

func TestADamagedRoundIsALossWithAVerdict(t *testing.T) {
	inJournalRig(t, func(r *journalRig) {
		r.journaled("t", "a", "b", "damaged", "d")
		r.journaled("other", "a", "b")
		disk := r.disk.SyncedClone()
		f, err := disk.OpenFile(logfile.JournalName(1), os.O_RDWR, 0)
		r.check(err)
		_, err = f.WriteAt([]byte("x"), int64(bytes.Index(journalOn(t, disk), []byte("damaged"))))
		r.check(err)
		b := r.rebooted(disk)
		wantValues(b, "t", "a b")
		wantValues(b, "other", "a b")
		if lost, whole := b.log("t", 0).foundFacts(), b.log("other", 0).foundFacts(); lost.FormerEnd != 4 || whole.Short {
			t.Errorf("the facts are %+v, and those of the other log %+v", lost, whole)
		}
	})
}

func TestAReplayLeavesTheFilesOfOthers(t *testing.T) {
	const name = "t-0/00000000000000000000.log"
	// segmentOf returns the files of another history of the partition.
	segmentOf := func(values ...string) (data []byte) {
		inJournalRig(t, func(r *journalRig) {
			var err error
			r.journaled("t", values...)
			data, err = vfs.ReadFile(r.disk, name)
			r.check(err)
		})
		return data
	}
	for what, c := range map[string]struct {
		file string
		data []byte
		want string
	}{
		"Kafka has appended other records": {name, segmentOf("a", "x"), "a x"},
		"the segment was replaced":         {name, segmentOf("y"), "y"},
		"the directory is another topic's": {"t-0/" + logfile.PartitionMeta, logfile.EncodePartitionMeta(cluster.TopicID{9}), "a"},
		"another start has used the dir":   {logfile.Replicas, []byte(logfile.RegisterStart{ID: "0123"}.Line()), "a"},
		"the dir was closed cleanly":       {logfile.CleanShutdown, nil, "a"},
		"the register is lost":             {logfile.Replicas, nil, "a b c"},
	} {
		t.Run(what, func(t *testing.T) {
			inJournalRig(t, func(r *journalRig) {
				r.journaled("t", "a", "b", "c")
				disk := r.disk.SyncedClone()
				r.check(vfs.WriteFile(disk, c.file, c.data))
				wantValues(r.rebooted(disk), "t", c.want)
			})
		})
	}
}

func TestARemovalEndsWhenTheJournalHasNoneOfItsBytes(t *testing.T) {
	inJournalRig(t, func(r *journalRig) {
		l := r.journaled("t", "a", "secret")
		other := r.journaled("other", "a", "b")
		r.check(r.Delete([]cluster.TopicPartition{l.tp})[l.tp])
		entries, _, done := StoredEntries(r.Manager, "t", cluster.TopicID{})
		if done(); len(entries[0]) != 1 {
			t.Errorf("a search finds the entries %v", entries)
		}
		advance(2 * time.Second)
		r.produce("c", other)
		if len(r.PendingDeletes()) > 0 || bytes.Contains(journalOn(t, r.disk), []byte("secret")) {
			t.Errorf("%v are left, or the journal has the record", r.PendingDeletes())
		}
		wantValues(r.rebooted(r.disk.SyncedClone()), "other", "a b c")
	}, func(b *broker) {
		b.opts.InitialTaskDelay, b.opts.DeleteDelay = time.Millisecond, func() time.Duration { return time.Second }
	})
}

func TestNeitherAnIdleNorAStoppedBrokerHasAJournal(t *testing.T) {
	inJournalRig(t, func(r *journalRig) {
		l := r.journaled("t", "a", "b")
		if advance(journalLife); len(journalOn(t, r.disk)) > 0 || l.RecoveryPoint() != 2 {
			t.Errorf("the journal stays, or the recovery point %d", l.RecoveryPoint())
		}
		r.produce("c", l)
		if r.close(); len(journalOn(t, r.disk.SyncedClone())) > 0 {
			t.Error("the journal outlives a clean stop")
		}
		wantValues(r.rebooted(r.disk.SyncedClone()), "t", "a b c")
	})
}

func TestAFailedSyncFailsTheLogDirAndKeepsItsJournal(t *testing.T) {
	for _, failing := range []string{logfile.JournalName(1), "t-0/00000000000000000000.log"} {
		inJournalRig(t, func(r *journalRig) {
			l := r.journaled("t", "a", "b")
			r.before = func(op vfs.Op) error {
				if op.Kind == vfs.OpSync && op.Name == failing {
					return syscall.EIO
				}
				return nil
			}
			mustAppend(t, l, batchOf(1, 0, nowMs))
			l.AwaitsFlush(3)
			advance(journalLife)
			isConfirmed := l.DurableEnd() == 3
			if !r.HasOfflineDir() || isConfirmed == (failing == logfile.JournalName(1)) {
				t.Errorf("%s has failed: the dirs are %+v, and the log is durable up to %d", failing, r.Dirs(), l.DurableEnd())
			}
			if got := r.rebooted(r.disk.SyncedClone()).log("t", 0).LogEndOffset(); got != l.DurableEnd() {
				t.Errorf("%s has failed: the log ends at %d, want %d", failing, got, l.DurableEnd())
			}
		})
	}
}
