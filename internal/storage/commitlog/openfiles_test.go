package commitlog

import (
	"errors"
	"io/fs"
	"sync"
	"syscall"
	"testing"

	"klamm/internal/base/vfs"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/segment"
)

// countingFS counts the open files and records the maximum.
type countingFS struct {
	vfs.FS
	count *fileCount
}

type fileCount struct {
	mu        sync.Mutex
	now, most int
}

func (c *fileCount) add(n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.now += n
	c.most = max(c.most, c.now)
}

func (c countingFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := c.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	c.count.add(1)
	return countedFile{f, c.count}, nil
}

type countedFile struct {
	vfs.File
	count *fileCount
}

func (f countedFile) Close() error {
	f.count.add(-1)
	return f.File.Close()
}

// There is one descriptor for each log, and a few more briefly. So 10,000 partitions fit the limit of a usual shell.
func TestALogKeepsOneFileOpenThroughStopAndCrash(t *testing.T) {
	const partitions, passing = 100, 40
	count := &fileCount{}
	b := newBroker(t, countingFS{vfs.NewMem(), count})
	b.opts.Log = quiet
	b.open()
	logs := func(do func(l *Log) error) {
		for p := range int32(partitions) {
			if err := do(b.log("t", p)); err != nil {
				t.Fatal(err)
			}
		}
	}
	write := func(l *Log) error {
		_, err := l.AppendAsLeader(batchOf(2, 100, nowMs), AppendOptions{})
		return err
	}
	logs(write)
	logs((*Log).saveLater)
	b.close()
	b.open()
	logs(write)
	b.kill()
	for _, l := range b.liveLogs() {
		l.release()
	}
	b.open()
	logs(write)
	logs(func(l *Log) error { _, err := l.TruncateTo(1); return err })
	if count.most > partitions+passing {
		t.Errorf("%d files open at once with %d logs", count.most, partitions)
	}
	b.close()
	if count.now != 0 {
		t.Errorf("%d files are open after close", count.now)
	}
}

func TestAStartLeavesNoSegmentOpen(t *testing.T) {
	b := newBroker(t)
	b.opts.Log = quiet
	b.open()
	for p := range int32(30) {
		mustAppend(t, b.log("t", p), batchOf(2, 100, nowMs))
	}
	for _, stop := range []func(){func() { b.kill() }, func() { b.close() }} {
		stop()
		if u := b.open().OpenFiles(); u.Open != 0 {
			t.Errorf("after the start: %+v", u)
		}
	}
}

func TestLogDirsStayUsableWhileTheCloseWaits(t *testing.T) {
	dir, err := vfs.OpenOS(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	b := newBroker(t, dir)
	b.open()
	err = errors.New("the close has not waited")
	closeErr := b.CloseBeside(t.Context(), func() { err = vfs.WriteFileAtomic(dir, ".other", nil) })
	if err != nil || closeErr != nil {
		t.Errorf("write: %v, close: %v", err, closeErr)
	}
}

func TestALogDirStaysOnlineWhenTooManyFilesAreOpen(t *testing.T) {
	full := false
	b := newBroker(t, vfs.NewFault(vfs.NewMem(), func(op vfs.Op) error {
		if full && (op.Kind == vfs.OpOpen || op.Kind == vfs.OpCreate) {
			return syscall.EMFILE
		}
		return nil
	}))
	b.opts.Log = quiet
	b.open()
	full = true
	if _, err := b.log("t", 0).AppendAsLeader(batchOf(1, 10, nowMs), AppendOptions{}); Code(err) != cluster.KafkaStorageError {
		t.Errorf("append with too many open files: %v", err)
	}
	full = false
	mustAppend(t, b.log("t", 0), batchOf(1, 10, nowMs))
	b.close()
	b.open()
	if end := b.log("t", 0).LogEndOffset(); end != 1 {
		t.Errorf("the log ends at %d", end)
	}
}

// With 2,000 partitions and a limit of 1,500 files, a producer to all of them used to hang, and the broker accepted no
// connection.
func TestFilesOfLogsAreClosedWhenThereAreTooMany(t *testing.T) {
	const partitions, most, passing = 200, 32, 8
	count := &fileCount{}
	b := newBroker(t, countingFS{vfs.NewMem(), count})
	b.opts.Log, b.opts.MaxOpenFiles = quiet, most
	b.open()
	held, err := func() (*segment.Slice, error) {
		mustAppend(t, b.log("held", 0), batchOf(1, 100, nowMs))
		r, err := b.log("held", 0).Read(0, ReadOptions{MaxBytes: 1 << 20, Isolation: LogEnd})
		return r.Records, err
	}()
	if err != nil {
		t.Fatal(err)
	}
	for round := range int64(4) {
		for p := range int32(partitions) {
			if info := mustAppend(t, b.log("t", p), batchOf(1, 100, nowMs)); info.FirstOffset != round {
				t.Fatalf("partition %d, round %d: offset %d", p, round, info.FirstOffset)
			}
		}
	}
	if u := b.OpenFiles(); u.Open > most || u.Max != most || !u.Reached {
		t.Errorf("%+v", u)
	}
	if count.most > most+passing {
		t.Errorf("%d files were open at once", count.most)
	}
	if failed := b.Delete([]cluster.TopicPartition{tp("held", 0)}); len(failed) > 0 {
		t.Fatal(failed)
	}
	if n, err := held.ReadInto(make([]byte, held.Len())); err != nil || n != held.Len() {
		t.Errorf("what a reader held of a deleted log: %d bytes, %v", n, err)
	}
	held.Release()
	for p := range int32(partitions) {
		if got := readAll(t, b.log("t", p), 0); len(got) != 4 {
			t.Errorf("partition %d has %d records", p, len(got))
		}
	}
	b.close()
	if count.now != 0 || b.OpenFiles().Open != 0 {
		t.Errorf("%d files are open after close", count.now)
	}
}

func TestLogsAreUsedAtOnceWhileTheirFilesAreClosedAndOpenedAgain(t *testing.T) {
	b := newBroker(t)
	b.opts.Log, b.opts.MaxOpenFiles, b.cfg.SegmentBytes = quiet, 4, 2000
	b.open()
	var group sync.WaitGroup
	for g := range int32(8) {
		group.Go(func() {
			for i := range int32(200) {
				l, err := b.GetOrCreate(tp("t", (g+i)%12), testID, true)
				if err == nil {
					_, err = l.AppendAsLeader(batchOf(1, 100, nowMs), AppendOptions{})
				}
				if err == nil && i%9 == 0 {
					err = l.Flush()
				}
				if err == nil {
					var r ReadResult
					if r, err = l.Read(l.LogStartOffset(), ReadOptions{MaxBytes: 500, Isolation: LogEnd, MinOneMessage: true}); err == nil {
						_, err = r.Records.ReadInto(make([]byte, r.Records.Len()))
						r.Records.Release()
					}
				}
				if err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	group.Wait()
	sum := int64(0)
	for p := range int32(12) {
		sum += int64(len(readAll(t, b.log("t", p), 0)))
	}
	if sum != 8*200 {
		t.Errorf("%d records", sum)
	}
}
