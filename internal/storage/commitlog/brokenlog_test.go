package commitlog

import (
	"errors"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"

	"klamm/internal/base/vfs"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/logfile"
)

// One bad sector used to take a whole log dir offline, with all its partitions.
func TestAnErrorOfOneFileTakesItsPartitionOfflineAlone(t *testing.T) {
	for name, use := range map[string]func(*Log) error{
		"write": func(l *Log) error { _, err := l.AppendAsLeader(batchOf(1, 10, nowMs), AppendOptions{}); return err },
		"sync":  (*Log).Flush,
		"read": func(l *Log) error {
			r, err := l.Read(0, ReadOptions{MaxBytes: 1000, Isolation: LogEnd, MinOneMessage: true})
			if err != nil {
				return err
			}
			defer r.Records.Release()
			_, err = r.Records.ReadInto(make([]byte, r.Records.Len()))
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var sick atomic.Bool
				disk := vfs.NewMem()
				b := newBroker(t, vfs.NewFault(disk, func(op vfs.Op) error {
					if sick.Load() && strings.HasPrefix(op.Name, "t-0/") && strings.HasSuffix(op.Name, logfile.LogSuffix) {
						return syscall.EIO
					}
					return nil
				}))
				b.opts.BootID = "a"
				var told []cluster.TopicPartition
				b.opts.OnLogFailure = func(tp cluster.TopicPartition, err error) { told = append(told, tp) }
				b.opts.OnDirFailure = func(dir string, err error) { t.Errorf("log dir %s is offline: %v", dir, err) }
				b.open().run()
				victim, other := b.log("t", 0), b.log("t", 1)
				mustAppend(t, victim, batchOf(1, 10, nowMs))
				mustAppend(t, other, batchOf(1, 10, nowMs))
				sick.Store(true)
				for range 2 {
					if err := use(victim); Code(err) != cluster.KafkaStorageError || !errors.Is(err, syscall.EIO) {
						t.Errorf("got %v", err)
					}
				}
				synctest.Wait()
				if len(told) != 1 || told[0] != tp("t", 0) || len(b.Broken()) != 1 {
					t.Errorf("told of %v, broken are %v", told, b.Broken())
				}
				if _, found := b.Get(tp("t", 0)); found {
					t.Error("the partition is served")
				}
				if _, err := b.GetOrCreate(tp("t", 0), testID, false); Code(err) != cluster.KafkaStorageError {
					t.Errorf("asked to serve it again: %v", err)
				}
				mustAppend(t, other, batchOf(1, 10, nowMs))
				b.close()
				if _, err := disk.Stat(logfile.CleanShutdown); err == nil {
					t.Error("the next start would take the log as it is")
				}
				// The disk is mended.
				again := newBroker(t, disk)
				again.opts.BootID = "a"
				again.open()
				if l := again.log("t", 0); l.LogEndOffset() != 1 || l.Complete() {
					t.Errorf("the log ends at %d, complete %v", l.LogEndOffset(), l.Complete())
				}
				if l := again.log("t", 1); l.LogEndOffset() != 2 || !l.Complete() {
					t.Errorf("the other log ends at %d, complete %v", l.LogEndOffset(), l.Complete())
				}
				again.close()
			})
		})
	}
}

// The same happened at a start.
func TestAFileThatCannotBeReadAtTheStartKeepsItsPartitionOfflineAlone(t *testing.T) {
	disk := vfs.NewMem()
	b := newBroker(t, disk)
	b.open()
	mustAppend(t, b.log("t", 0), batchOf(1, 10, nowMs))
	mustAppend(t, b.log("t", 1), batchOf(1, 10, nowMs))
	b.close()
	b.dirs[0] = vfs.NewFault(disk, func(op vfs.Op) error {
		if op.Name == "t-0/"+logfile.Name(0, logfile.LogSuffix) {
			return syscall.EIO
		}
		return nil
	})
	b.open()
	if _, found := b.Get(tp("t", 0)); found || !b.IsDirOnline(b.Manager.dirs[0].path) {
		t.Errorf("found %v, dirs %+v", found, b.Dirs())
	}
	mustAppend(t, b.log("t", 1), batchOf(1, 10, nowMs))
	b.close()
}
