package commitlog

import (
	"errors"
	"io/fs"
	"slices"
	"strings"
	"syscall"
	"testing"

	"klamm/internal/base/vfs"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/logfile"
)

// witnessed is a broker whose starts are judged with the witness of the start before.
type witnessed struct {
	*broker
	known Witness
}

func newWitnessed(t *testing.T, dirs ...vfs.FS) *witnessed {
	b := &witnessed{broker: newBroker(t, dirs...)}
	b.opts.BootID, b.opts.Log = "one", quiet
	return b.start()
}

func (b *witnessed) start() *witnessed {
	b.open()
	b.known, _ = b.JudgeStart(b.known) // a dir that fails is offline
	return b
}

// written gives partition t-0 ten records.
func (b *witnessed) written() *Log {
	b.unwritten("t", 1)
	l := b.log("t", 0)
	mustAppend(b.t, l, batchOf(10, 10, nowMs))
	return l
}

// expect names t-0 like a controller after a restart, and checks which records the log may lack.
func (b *witnessed) expect(want cluster.MissingRecords) {
	b.t.Helper()
	l, err := b.again("t", 0)
	if err == nil {
		err = b.RecordReplicas([]*Log{l})
	}
	if err != nil {
		b.t.Fatal(err)
	}
	if got := l.Missing(); got != want {
		b.t.Errorf("the log is taken for %q, want %q", got, want)
	}
}

// remove removes the entries of the first log dir whose names match.
func (b *witnessed) remove(match func(name string) bool) {
	b.t.Helper()
	entries, err := b.dirs[0].ReadDir(".")
	for _, e := range entries {
		if err == nil && match(e.Name()) {
			err = b.dirs[0].RemoveAll(e.Name())
		}
	}
	if err != nil {
		b.t.Fatal(err)
	}
}

// A replica without a directory counted as complete and empty in each of these cases. It led, and the other replicas
// truncated their logs.
func TestAReplicaWithoutFilesIsOnlyCompleteWithProof(t *testing.T) {
	visible := func(name string) bool { return !strings.HasPrefix(name, ".") }
	for _, c := range []struct {
		name    string
		removed func(name string) bool
		killed  bool
		want    cluster.MissingRecords
	}{
		{"rm -r *", visible, false, cluster.AllMissing},
		{"rm -r * after a kill", visible, true, cluster.AllMissing},
		{"rm -r * except meta.properties", func(name string) bool { return visible(name) && name != logfile.Meta }, false, cluster.EndMissing},
		{"only meta.properties is left", func(name string) bool { return name != logfile.Meta }, false, cluster.EndMissing},
		{"the directory is removed before a checkpoint lists it", func(name string) bool { return name == "t-0" }, true, cluster.EndUnproven},
	} {
		t.Run(c.name, func(t *testing.T) {
			b := newWitnessed(t)
			b.written()
			if c.killed {
				b.kill()
			} else {
				b.close()
			}
			b.remove(c.removed)
			b.start().expect(c.want)
		})
	}
	t.Run("a copy of the running broker's dir, from before the replica", func(t *testing.T) {
		b := newWitnessed(t)
		b.kill()
		b.start().expect(cluster.EndUnproven)
	})
}

func TestAReplicaWithoutRecordsIsCompleteAfterACleanStop(t *testing.T) {
	for _, removed := range []string{"", logfile.Meta} {
		dir := vfs.NewMem()
		if err := dir.Mkdir("lost+found", vfs.DirPerm); err != nil {
			t.Fatal(err)
		}
		b := newWitnessed(t, dir)
		b.unwritten("t", 1)
		b.close()
		b.remove(func(name string) bool { return name == removed })
		b.start().expect(cluster.NothingMissing)
	}
}

// The second start after a power cut took an empty replica for a lost one, which waits for an unclean election. And a
// power cut let a lost one lead without such an election.
func TestARestartDoesNotChangeWhichRecordsAreMissing(t *testing.T) {
	t.Run("after a power cut", func(t *testing.T) {
		b := newWitnessed(t)
		b.unwritten("t", 1)
		b.kill().opts.BootID = "two"
		b.start().expect(cluster.EndMissing)
		b.close()
		b.start().expect(cluster.EndMissing)
	})
	t.Run("after a power cut that removed a new directory", func(t *testing.T) {
		b := newWitnessed(t)
		b.written()
		if err := b.CheckpointHighWatermarks(); err != nil {
			t.Fatal(err)
		}
		b.kill().opts.BootID = "two"
		b.remove(func(name string) bool { return name == "t-0" })
		b.start().expect(cluster.EndMissing)
		b.close()
		b.start().expect(cluster.EndMissing)
	})
	t.Run("with a new disk", func(t *testing.T) {
		b := newWitnessed(t)
		b.written()
		b.kill().dirs[0] = vfs.NewMem()
		b.start().expect(cluster.AllMissing)
		b.kill().opts.BootID = "two"
		b.start().expect(cluster.AllMissing)
	})
}

// The witness forgot a dir that was full at a start. When a new disk replaced it, its replicas counted as complete.
func TestALogDirThatFailsAtTheStartStaysKnown(t *testing.T) {
	full := false
	b := newWitnessed(t, vfs.NewFault(vfs.NewMem(), func(op vfs.Op) error {
		if full && op.Kind == vfs.OpWrite {
			return &fs.PathError{Op: "write", Path: op.Name, Err: syscall.ENOSPC}
		}
		return nil
	}), vfs.NewMem())
	b.written()
	b.close()
	full = true
	if !b.start().HasOfflineDir() {
		t.Fatal("the full dir is online")
	}
	b.close()
	b.dirs[0] = vfs.NewMem()
	b.start().expect(cluster.AllMissing)
}

// The checkpoints that showed the loss were replaced when the broker stopped before a controller had named the replica.
func TestALogThatEndsBeforeItsCheckpointIsStillIncompleteAtTheNextStart(t *testing.T) {
	b := newWitnessed(t)
	b.written()
	b.close()
	damage(t, b.dirs[0], "t-0/"+logfile.Name(0, logfile.LogSuffix), func(f vfs.File, _ int64) error { return f.Truncate(0) })
	b.start().close()
	b.start().expect(cluster.EndMissing)
}

// Checkpoints name partitions without a topic id. Their entries for a deleted topic were applied to its successor,
// which then counted as lost, or began after its first records.
func TestTheCheckpointsOfADeletedTopicSayNothingAboutItsSuccessor(t *testing.T) {
	deleted := func(t *testing.T) *witnessed {
		b := newWitnessed(t)
		l := b.written()
		l.MaybeIncrementHighWatermark(10)
		if err := errors.Join(l.MaybeIncrementLogStartOffset(5, "test"), b.SaveLogStarts([]*Log{l}), b.CheckpointHighWatermarks()); err != nil {
			t.Fatal(err)
		}
		return b
	}
	t.Run("killed after the creation", func(t *testing.T) {
		b := deleted(t)
		b.Delete([]cluster.TopicPartition{tp("t", 0)})
		b.unwritten("t", 1)
		b.kill()
		b.start().expect(cluster.EndUnproven)
	})
	t.Run("also killed during the deletion", func(t *testing.T) {
		b := deleted(t)
		if err := b.deleteLog(b.log("t", 0), map[*logDir]int{}, false); err != nil {
			t.Fatal(err)
		}
		b.kill()
		b.start().written()
		b.kill()
		if l := b.start().log("t", 0); l.LogStartOffset() != 0 || l.HighWatermark() != 0 {
			t.Errorf("the new log starts at %d with high watermark %d", l.LogStartOffset(), l.HighWatermark())
		}
	})
}

// The register of the other dir listed a replica whose move had not ended. When the replica's own dir was lost, an
// empty log took its place there.
func TestAnUnfinishedMoveIsNoTraceOfTheReplica(t *testing.T) {
	moving := func(t *testing.T) (*witnessed, *Move) {
		b := newWitnessed(t, vfs.NewMem(), vfs.NewMem())
		mv := b.startMove(b.written())
		if _, _, err := mv.Step(1 << 20); err != nil {
			t.Fatal(err)
		}
		return b, mv
	}
	loseDir := func(b *witnessed) {
		b.close()
		b.dirs[0] = vfs.NewMem()
		b.start().expect(cluster.AllMissing)
	}
	t.Run("it failed at its end", func(t *testing.T) {
		b, mv := moving(t)
		if err := b.dirs[1].MkdirAll("t-0/in-the-way", vfs.DirPerm); err != nil {
			t.Fatal(err)
		}
		if mv.Finish() == nil {
			t.Fatal("the move has ended")
		}
		if err := b.dirs[1].RemoveAll("t-0"); err != nil {
			t.Fatal(err)
		}
		loseDir(b)
	})
	t.Run("it was cancelled after a power cut", func(t *testing.T) {
		b, _ := moving(t)
		b.kill().opts.BootID = "two"
		if err := b.start().DropFuture(tp("t", 0)); err != nil {
			t.Fatal(err)
		}
		loseDir(b)
	})
}

func TestAMoveKeepsTheDoubtsAboutALog(t *testing.T) {
	b := newWitnessed(t, vfs.NewMem(), vfs.NewMem())
	b.written()
	b.kill()
	b.move(b.start().log("t", 0))
	b.expect(cluster.EndUnproven)
	b.kill().dirs[1] = vfs.NewMem()
	b.start().expect(cluster.AllMissing)
	b.move(b.log("t", 0))
	b.expect(cluster.AllMissing)
}

// The move continued from the empty log that replaced the lost one, and truncated the copy.
func TestTheCopyOfALostLogIsSetAside(t *testing.T) {
	for _, offline := range []bool{false, true} {
		b := newWitnessed(t, vfs.NewMem(), vfs.NewMem())
		if _, _, err := b.startMove(b.written()).Step(1 << 20); err != nil {
			t.Fatal(err)
		}
		b.close()
		b.dirs[0] = vfs.NewMem()
		if offline { // the log may return with its dir
			if err := b.dirs[0].Mkdir(logfile.Replicas, vfs.DirPerm); err != nil {
				t.Fatal(err)
			}
		}
		_, moving := b.start().Future(tp("t", 0))
		entries, err := b.dirs[1].ReadDir(".")
		if err != nil {
			t.Fatal(err)
		}
		aside := slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return logfile.IsSpecialDir(e.Name(), logfile.StrayDirSuffix) })
		if b.HasOfflineDir() != offline || moving != offline || aside == offline {
			t.Errorf("a dir is offline: %v; the move continues: %v; the copy is set aside: %v", b.HasOfflineDir(), moving, aside)
		}
		if !offline {
			b.expect(cluster.AllMissing)
		}
	}
}
