package commitlog

import (
	"bytes"
	"errors"
	"os"
	"path"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"

	"klamm/internal/base/vfs"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/logfile"
	"klamm/internal/storage/segment"
)

// loseWriteBack lets the kernel write its pages back while the disks refuse them.
func loseWriteBack(disks ...*vfs.Mem) {
	for _, disk := range disks {
		disk.RefuseWriteBack(true)
		disk.SyncUnseen()
		disk.RefuseWriteBack(false)
	}
}

// wantOnDisk checks that the disk has the files of a directory as the cache shows them.
func wantOnDisk(t *testing.T, disk *vfs.Mem, dir string) {
	t.Helper()
	disk.SyncUnseen()
	synced := disk.SyncedClone()
	for _, name := range names(t, disk, dir) {
		cached, _ := vfs.ReadFile(disk, path.Join(dir, name))
		if stored, err := vfs.ReadFile(synced, path.Join(dir, name)); err != nil || !bytes.Equal(stored, cached) {
			t.Errorf("the disk lacks bytes of %s/%s: %v", dir, name, err)
		}
	}
}

func TestAStartWritesAgainWhatTheDiskHasLost(t *testing.T) {
	for name, afterLoss := range map[string]func(w endsBroker){
		"nobody has seen the error": func(endsBroker) {},
		"a flush has failed":        func(w endsBroker) { _ = w.log("t", 0).Flush() },
		"the stop has failed":       func(w endsBroker) { _ = w.Close(t.Context()) },
		"the table of ends is lost": func(w endsBroker) {
			_, _ = w.log("t", 0).Flush(), w.dirs[0].SyncAll()
			w.opts.Shared = &vfs.MemShared{}
		},
		"the kill comes during a sync": func(w endsBroker) {
			_, _ = w.log("t", 0).active().Sync(true), w.dirs[0].SyncAll()
		},
	} {
		t.Run(name, func(t *testing.T) {
			disk := vfs.NewMem()
			w := newEndsBroker(t, disk)
			w.check(w.log("t", 0).awaitWritten())
			for p := range int32(manyLogs) {
				w.write(p, 1, 2)
			}
			w.check(w.log("t", 0).writeRest())
			loseWriteBack(disk)
			afterLoss(w)
			w.kill()
			w.start()
			wantOnDisk(t, disk, "t-0")
			w.write(0, 1, 1)
			w.close()
			w.dirs[0] = disk.SyncedClone()
			w.start()
			if got := readAll(t, w.log("t", 0), 0); !slices.Equal(got, offsets(0, 6)) {
				t.Errorf("the disk has the records %v", got)
			}
		})
	}
}

func TestWritesThatTheCacheHasLostTooAreALoss(t *testing.T) {
	disk := vfs.NewMem()
	w := newEndsBroker(t, disk)
	disk.SyncUnseen()
	w.write(0, 1, 2)
	loseWriteBack(disk)
	disk.DropCaches()
	w.kill()
	w.start()
	l := w.log("t", 0)
	if cause, end := l.Loss(cluster.FromISR, false); cause == "" || end != 5 || l.LogEndOffset() != 3 {
		t.Errorf("the log ends at %d, and has ended at %d: %q", l.LogEndOffset(), end, cause)
	}
}

func TestAStartAfterAKillOnlyComparesTheLastWrites(t *testing.T) {
	var compared atomic.Int64
	w := newEndsBroker(t, vfs.NewFault(vfs.NewMem(), func(op vfs.Op) error {
		if op.Kind == vfs.OpReadDisk {
			compared.Add(int64(op.Bytes))
		}
		return nil
	}))
	for p := range int32(manyLogs) {
		w.write(p, 1, 200)
		w.check(w.log("t", p).awaitWritten())
	}
	for _, step := range []struct {
		name string
		stop func()
		want int64
	}{
		{"a kill", func() { w.write(0, 1, 1); w.kill() }, 4096},
		{"a kill without writes", func() { w.kill() }, 0},
		{"a clean stop", func() { w.write(0, 1, 1); w.close() }, 0},
		{"a reboot", func() { w.write(0, 1, 1); w.kill().opts.BootID = "two" }, 0},
	} {
		step.stop()
		w.start()
		if got := compared.Swap(0); got != step.want {
			t.Errorf("after %s, %d bytes were read from the disk, want %d", step.name, got, step.want)
		}
	}
}

func TestRecordsInThePlaceOfTruncatedOnesAreNotWrittenYet(t *testing.T) {
	disk := vfs.NewMem()
	w := newEndsBroker(t, disk)
	w.check(w.log("t", 0).awaitWritten())
	_, err := w.log("t", 0).TruncateTo(1)
	w.check(err)
	w.write(0, 2, 2)
	loseWriteBack(disk)
	w.kill()
	w.start()
	wantOnDisk(t, disk, "t-0")
}

func TestLostWritesInTheTrashAreWrittenAgain(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		disk := vfs.NewMem()
		b := newBroker(t, disk)
		b.opts.Log = quiet
		mustAppend(t, b.open().log("t", 0), batchOf(3, 10, nowMs))
		mustAppend(t, b.log("t", 1), batchOf(3, 10, nowMs))
		b.DeleteForTopic([]cluster.TopicPartition{tp("t", 0)})
		loseWriteBack(disk)
		if restarts {
			b.kill().open()
			disk.DropCaches()
		}
		if got := readAll(t, b.log("t", 0), 0); len(got) != 3 {
			t.Errorf("with a restart %v, the records %v are back", restarts, got)
		}
		wantOnDisk(t, disk, "t-0")
	}
}

func TestNoSyncSucceedsAfterALostWrite(t *testing.T) {
	for name, takeError := range map[string]func(*Log, *vfs.Mem){
		"another sync has got the error": func(l *Log, _ *vfs.Mem) { _ = l.active().Sync(false) },
		"the file has left the cache":    func(l *Log, disk *vfs.Mem) { l.m.files.SuspendIdle(); disk.DropCaches() },
	} {
		disk := vfs.NewMem()
		b := newBroker(t, disk)
		b.opts.Log = quiet
		l := b.open().log("t", 0)
		mustAppend(t, l, batchOf(1, 10, nowMs))
		disk.SyncUnseen()
		mustAppend(t, l, batchOf(1, 10, nowMs))
		loseWriteBack(disk)
		takeError(l, disk)
		if err := l.Flush(); Code(err) != cluster.KafkaStorageError || l.RecoveryPoint() > 0 {
			t.Errorf("%s: %d records count as durable: %v", name, l.RecoveryPoint(), err)
		}
	}
}

func TestALostWriteIsFoundWithoutAFlush(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewMem()
		b := newBroker(t, disk)
		b.opts.Log = quiet
		b.open().run()
		mustAppend(t, b.log("t", 0), batchOf(writeBackStep/1000, 500, nowMs))
		mustAppend(t, b.log("t", 0), batchOf(writeBackStep/1000, 500, nowMs))
		mustAppend(t, b.log("t", 1), batchOf(1, 10, nowMs))
		loseWriteBack(disk)
		mustAppend(t, b.log("t", 2), batchOf(1, 10, nowMs))
		advance(askInterval)
		if got := b.Broken(); !slices.Equal(got, []cluster.TopicPartition{tp("t", 0)}) {
			t.Errorf("offline are %v, want the busy log", got)
		}
		advance((askAllEvery - 1) * askInterval)
		if got := b.Broken(); !slices.Equal(got, []cluster.TopicPartition{tp("t", 0), tp("t", 1)}) {
			t.Errorf("offline are %v, want both logs with lost writes", got)
		}
	})
}

func TestAStopSyncsEachFileIfTheVolumeReportsNoErrors(t *testing.T) {
	disk := vfs.NewMem()
	w := newEndsBroker(t, vfs.NewFault(disk, func(op vfs.Op) error {
		if op.Kind == vfs.OpSyncAll {
			return errors.ErrUnsupported
		}
		return nil
	}))
	for p := range int32(manyLogs) {
		w.write(p, 1, 1)
	}
	loseWriteBack(disk)
	if err := w.Close(t.Context()); !errors.Is(err, syscall.EIO) {
		t.Errorf("closed with %v", err)
	}
}

func TestOnlyTheFailureOfItsFileEndsTheLogOfAReader(t *testing.T) {
	for name, c := range map[string]struct {
		meanwhile func(*Log) error
		isOffline bool
	}{
		"a truncation": {meanwhile: func(l *Log) error { _, err := l.TruncateTo(1); return err }},
		"the deletion of the log": {meanwhile: func(l *Log) error {
			return l.m.Delete([]cluster.TopicPartition{l.tp})[l.tp]
		}},
		"the removal of the segment": {meanwhile: func(l *Log) error {
			s := l.active()
			return errors.Join(l.discard([]*segment.Segment{s}), s.RemoveFiles())
		}},
		"the file has lost its end": {isOffline: true, meanwhile: func(l *Log) error {
			f, err := l.dir.fs.OpenFile(l.active().Path(logfile.LogSuffix), os.O_RDWR, 0)
			return errors.Join(err, f.Truncate(100), f.Close())
		}},
	} {
		w := newEndsBroker(t)
		l := w.log("t", 0)
		w.files.SuspendIdle()
		slice := l.active().Slice(0, int(l.Size())) // of a reader that has not opened the file yet
		if !l.active().Acquire() {
			t.Fatal("the segment was dropped")
		}
		w.check(c.meanwhile(l))
		_, err := slice.ReadInto(make([]byte, slice.Len()))
		slice.Release()
		if isOffline := l.broken.Load() != nil || w.HasOfflineDir(); isOffline != c.isOffline {
			t.Errorf("%s: offline %v after %v", name, isOffline, err)
		}
	}
}
