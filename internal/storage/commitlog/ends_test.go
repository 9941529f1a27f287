package commitlog

import (
	"path"
	"syscall"
	"testing"

	"klamm/internal/base/vfs"
	"klamm/internal/config"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/logfile"
)

// endsBroker is a broker that keeps the ends of its logs. Its partitions 0 to 9 have three records of leader epoch 1.
type endsBroker struct {
	*broker
	t      *testing.T
	shared *vfs.MemShared
}

const endsLogs = 10

func newEndsBroker(t *testing.T, dirs ...vfs.FS) endsBroker {
	w := endsBroker{newBroker(t, dirs...), t, &vfs.MemShared{}}
	w.opts.BootID, w.opts.Shared, w.opts.Log = "one", w.shared, quiet
	w.start()
	for p := range int32(endsLogs) {
		w.write(p, 1, 3)
	}
	return w
}

func (w endsBroker) check(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w endsBroker) start() {
	_, err := w.open().JudgeStart(nil)
	w.check(err)
}

func (w endsBroker) write(p int32, epoch cluster.LeaderEpoch, records int) {
	l := w.log("t", p)
	w.check(w.RecordReplicas([]*Log{l}))
	for range records {
		_, err := l.AppendAsLeader(batchOf(1, 10, nowMs), AppendOptions{LeaderEpoch: epoch})
		w.check(err)
	}
}

// snapshot returns a function that kills the broker and rolls its volume back to the present state.
func (w endsBroker) snapshot() (rollBack func()) {
	w.check(w.dirs[0].SyncAll())
	copied := w.dirs[0].(*vfs.Mem).CrashClone(1)
	return func() {
		w.kill()
		w.dirs[0] = copied
	}
}

// wantIncomplete starts the broker, and checks which replicas may lack records.
func (w endsBroker) wantIncomplete(want func(p int32) bool) {
	w.t.Helper()
	w.start()
	for _, l := range w.liveLogs() {
		if got := l.Missing() != cluster.NothingMissing; got != want(l.tp.Partition) {
			w.t.Errorf("%v counts as incomplete: %v", l.tp, got)
		}
	}
}

func noPartition(int32) bool      { return false }
func everyPartition(int32) bool   { return true }
func firstPartition(p int32) bool { return p == 0 }

func TestAKillLeavesChangedLogsComplete(t *testing.T) {
	w := newEndsBroker(t, vfs.NewMem(), vfs.NewMem())
	_, err := w.log("t", 0).TruncateTo(1)
	w.check(err)
	w.check(w.log("t", 1).TruncateFullyAndStartAt(0))
	w.check(w.log("t", 2).TruncateFullyAndStartAt(50))
	w.Delete([]cluster.TopicPartition{tp("t", 3), tp("t", 4)})
	w.write(4, 0, 1)
	w.check(w.startMove(w.log("t", 5)).Finish())
	_, _, err = w.startMove(w.log("t", 6)).Step(1)
	w.check(err)
	w.write(7, 2, 1)
	for range 2 {
		w.kill()
		w.wantIncomplete(noPartition)
	}
}

func TestARestorationThatFailsLeavesNoEnd(t *testing.T) {
	refuses := false
	b := holding(t, vfs.NewFault(vfs.NewMem(), func(op vfs.Op) error {
		if refuses && op.Kind == vfs.OpRename {
			return syscall.EEXIST
		}
		return nil
	}))
	b.o.Shared = &vfs.MemShared{}
	d := b.Manager.dirs[0]
	d.inheritEnds()
	d.startEnds()
	mustAppend(t, b.log("t", 0), batchOf(3, 10, nowMs))
	b.deleteTopicOf(tp("t", 0))
	free := len(d.ends.free)
	refuses = true
	if _, err := b.again("t", 0); err == nil || len(d.ends.free) != free {
		t.Errorf("%d free entries, want %d; %v", len(d.ends.free), free, err)
	}
}

// After a kill, its end would be compared with the log of the next topic of that name.
func TestALogThatIsReadInTheTrashHasNoEnd(t *testing.T) {
	b := holding(t, vfs.NewMem())
	b.o.Shared = &vfs.MemShared{}
	b.Manager.dirs[0].inheritEnds()
	b.Manager.dirs[0].startEnds()
	mustAppend(t, b.log("t", 0), batchOf(3, 10, nowMs))
	b.deleteTopicOf(tp("t", 0))
	l, err := b.loadToRead(b.Held()[0])
	if err != nil || l.endEntry != nil {
		t.Fatalf("the log has an entry in the table, or cannot be loaded: %v", err)
	}
	l.abandon()
	if l, err = b.again("t", 0); err != nil || l.endEntry == nil || l.endEntry[endOffset].Load() != 3 {
		t.Errorf("the restored log lacks its entry: %v", err)
	}
}

func TestARollbackAfterAKillIsNoticed(t *testing.T) {
	for name, test := range map[string]struct {
		change func(endsBroker)
		want   func(int32) bool
	}{
		"without later records": {func(endsBroker) {}, noPartition},
		"by one record":         {func(w endsBroker) { w.write(0, 1, 1) }, firstPartition},
		"to other records at the same offsets": {func(w endsBroker) {
			_, err := w.log("t", 0).TruncateTo(1)
			w.check(err)
			w.write(0, 2, 1)
		}, firstPartition},
		"to before a partition existed": {func(w endsBroker) { w.write(endsLogs, 1, 1) }, everyPartition},
		"to before a log was downloaded": {func(w endsBroker) {
			o := Staging{TopicPartition: tp("restored", 0), ID: cluster.TopicID{9}, Config: config.Default().LogDefaults}
			s, err := w.Stage(w.t.Context(), o, w.Manager.dirs[0].path)
			w.check(err)
			w.check(s.Append(w.t.Context(), keyedBatch(0, nil, "k")))
			w.check(s.Hold())
		}, everyPartition},
		"to before a topic was deleted and created again": {func(w endsBroker) {
			w.Delete([]cluster.TopicPartition{tp("t", 0)})
			w.write(0, 1, 1) // the old log reaches further
		}, everyPartition},
	} {
		t.Run(name, func(t *testing.T) {
			w := newEndsBroker(t)
			rollBack := w.snapshot()
			test.change(w)
			rollBack()
			w.wantIncomplete(test.want)
			w.kill()
			w.wantIncomplete(test.want) // the evidence outlasts the table
		})
	}
}

func TestAKillWithoutTheEndsCountsAsAPowerCut(t *testing.T) {
	t.Run("the memory is new", func(t *testing.T) {
		w := newEndsBroker(t)
		w.kill()
		w.opts.Shared = &vfs.MemShared{}
		w.wantIncomplete(everyPartition)
	})
	t.Run("the memory was full", func(t *testing.T) {
		w := newEndsBroker(t)
		w.shared.Full.Store(true)
		for p := range int32(endsLogs) {
			w.write(endsLogs+p, 1, 1)
		}
		w.kill()
		w.wantIncomplete(everyPartition)
	})
}

func TestACleanStopNeedsNoEndsAndLeavesNone(t *testing.T) {
	w := newEndsBroker(t)
	name := w.Manager.dirs[0].endsName()
	w.close()
	if _, err := w.shared.Read(name); err == nil {
		t.Error("the table is left")
	}
	w.wantIncomplete(noPartition)
}

// copyOver returns a function that copies the present files over the log dir, like "cp -r". It removes no file.
func (w endsBroker) copyOver() func() {
	files := map[string][]byte{}
	var read func(dir string)
	read = func(dir string) {
		entries, err := w.dirs[0].ReadDir(dir)
		w.check(err)
		for _, e := range entries {
			if name := path.Join(dir, e.Name()); e.IsDir() {
				read(name)
			} else {
				files[name], err = vfs.ReadFile(w.dirs[0], name)
				w.check(err)
			}
		}
	}
	read(".")
	return func() {
		for name, data := range files {
			w.check(vfs.WriteFile(w.dirs[0], name, data))
		}
	}
}

func TestOlderFilesAreNoticedAfterACleanStop(t *testing.T) {
	for name, change := range map[string]func(endsBroker){
		"one record is missing": func(w endsBroker) { w.write(0, 1, 1) },
		"other records are at the same offsets": func(w endsBroker) {
			_, err := w.log("t", 0).TruncateTo(1)
			w.check(err)
			w.write(0, 2, 2)
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newEndsBroker(t)
			w.check(w.checkpointAll(w.Manager.dirs[0], w.knownLogs()))
			putBack := w.copyOver()
			change(w)
			w.close()
			putBack()
			w.wantIncomplete(firstPartition)
			w.close()
			w.wantIncomplete(firstPartition) // the evidence outlasts the mark
		})
	}
}

func TestAMarkWithoutEndsCountsAsClean(t *testing.T) {
	for _, mark := range []string{"", `{"version":0,"brokerEpoch":7}`, `{"version":0,"brokerEpoch":-1,"klammEnds":"AA`} {
		w := newEndsBroker(t)
		w.close()
		w.check(vfs.WriteFile(w.dirs[0], logfile.CleanShutdown, []byte(mark)))
		w.wantIncomplete(noPartition)
	}
}

// Older files shorten a segment and leave the later ones, so that the end of the log is right.
func TestOlderFilesInsideALogAreNoticed(t *testing.T) {
	for _, test := range []struct {
		name                        string
		flush, gaps, compact, clean bool
	}{
		{name: "killed before a flush"},
		{name: "killed", flush: true},
		{name: "stopped", clean: true},
		{name: "with gaps, and killed before a flush", gaps: true},
		{name: "compacted and killed", flush: true, compact: true},
		{name: "compacted and stopped", flush: true, compact: true, clean: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			w := newEndsBroker(t)
			w.cfg.SegmentBytes, w.cfg.Compact = 1000, test.compact
			l := w.log("t", 0)
			fill := func(segments int) {
				for l.Segments() < segments {
					b := record.NewBuilder(record.BuilderOptions{})
					b.Append(nowMs, []byte("key"), make([]byte, 60))
					raw, err := b.Build()
					w.check(err)
					_, err = l.AppendAsLeader(raw, AppendOptions{LeaderEpoch: 1})
					w.check(err)
				}
			}
			if test.gaps {
				w.check(l.noteGap())
			}
			fill(2)
			w.check(l.Flush())
			w.check(w.checkpointAll(l.dir, w.knownLogs()))
			putBack := w.copyOver()
			fill(5)
			if test.flush {
				w.check(l.Flush())
			}
			if test.compact {
				_, err := l.SetHighWatermark(l.LogEndOffset())
				w.check(err)
				job, err := newCleanJob(l, w.cfg, nowMs)
				w.check(err)
				w.check(job.run(t.Context(), 1<<20))
			}
			if test.clean {
				w.close()
			} else {
				w.kill()
			}
			putBack()
			for range 2 {
				w.wantIncomplete(firstPartition)
				w.wantMissing(cluster.SegmentsMissing)
				w.close()
			}
		})
	}
}
