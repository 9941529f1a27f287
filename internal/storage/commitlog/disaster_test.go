package commitlog

import (
	"errors"
	"flag"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"klamm/internal/base/vfs"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/logfile"
	"klamm/internal/testkit/testsize"
)

// The long form checks every file operation with many seeds: go test ./internal/storage/commitlog -run Disaster
// -commitlog.seeds 200
var (
	disasterSeeds = flag.Uint64("commitlog.seeds", 2, "seeds for each file operation of the disaster tests")
	disasterFirst = flag.Uint64("commitlog.first", 1, "the first of them")
)

// history is the life of a log with its guarantees so far: the durable records, the acknowledged ones, and the start of
// the log.
type history struct {
	b              *broker
	durable, acked int64 // the log ends there at least, after a power cut and after the death of the process
	start          int64 // it starts there at least
	known          bool  // the broker has received this partition before
	gone           bool  // it was deleted
	deleting       bool  // it is being deleted
	hasGaps        bool  // it counts as once compacted, so that recovery does not cut it at a gap
}

// log returns the partition's log. It is new only the first time.
func (h *history) log() (*Log, error) {
	l, err := h.b.GetOrCreate(tp("t", 0), testID, !h.known)
	if err == nil && !h.known {
		err = h.b.RecordReplicas([]*Log{l})
		h.known = err == nil
	}
	return l, err
}

func (h *history) with(do func(*Log) error) error {
	l, err := h.log()
	if err != nil {
		return err
	}
	return do(l)
}

func (h *history) append(n int) error {
	for range n {
		l, err := h.log()
		if err != nil {
			return err
		}
		info, err := l.AppendAsLeader(batchOf(1, 100, nowMs, idempotent(5, 0, int32(l.LogEndOffset()))), AppendOptions{})
		if err != nil {
			return err
		}
		h.acked = info.LastOffset + 1
		if h.hasGaps {
			if err := l.noteGap(); err != nil {
				return err
			}
		}
		if _, err := l.SetHighWatermark(h.acked); err != nil {
			return err
		}
	}
	return nil
}

func (h *history) flush() error {
	l, err := h.log()
	if err == nil {
		err = l.Flush()
	}
	if err == nil {
		h.durable = h.acked
	}
	return err
}

func (h *history) deleteRecords(before int64) error {
	l, err := h.log()
	if err == nil {
		err = l.MaybeIncrementLogStartOffset(before, "test")
	}
	if err == nil {
		err = h.b.SaveLogStarts([]*Log{l})
	}
	if err == nil {
		h.start = before
	}
	return err
}

func (h *history) truncate(to int64) error {
	l, err := h.log()
	if err != nil {
		return err
	}
	h.durable, h.acked, h.start = min(h.durable, to), min(h.acked, to), min(h.start, to)
	_, err = l.TruncateTo(to)
	return err
}

func (h *history) move() error {
	l, err := h.log()
	if err != nil {
		return err
	}
	to := h.b.Dirs()[0].Path
	if l.Dir() == to {
		to = h.b.Dirs()[1].Path
	}
	f, err := h.b.CreateFuture(l, to)
	if err != nil {
		return err
	}
	mv, err := NewMove(l, f)
	if err != nil {
		return err
	}
	if err = mv.Finish(); err == nil {
		h.durable = h.acked
	}
	return err
}

// restart stops the broker cleanly, or kills it, and starts it again.
func (h *history) restart(clean bool) error {
	if clean {
		if err := h.b.Close(h.b.t.Context()); err != nil {
			return err
		}
		h.durable = h.acked
	} else {
		h.b.kill()
	}
	m, err := Open(h.b.t.Context(), h.b.options())
	if err == nil {
		h.b.use(m)
	}
	return err
}

// live applies all kinds of changes to a log, until the first error.
func (h *history) live() error {
	b := h.b
	steps := []func() error{
		func() error { return h.append(7) },
		func() error { return h.with((*Log).saveLater) },
		h.flush,
		func() error { return h.append(6) },
		func() error { return h.restart(false) },
		func() error { return h.append(3) },
		func() error { return h.deleteRecords(5) },
		func() error { return h.with(func(l *Log) error { _, err := l.applyRetention(nowMs); return err }) },
		func() error { return h.truncate(12) },
		func() error { return h.append(5) },
		h.move,
		func() error { return h.append(4) },
		func() error { return h.restart(true) },
		func() error { return h.append(4) },
		h.flush,
		func() error { return h.deleteRecords(h.acked) },
		func() error { return h.with(func(l *Log) error { _, err := l.applyRetention(nowMs); return err }) },
		func() error { return h.restart(false) },
		func() error { return h.append(2) },
		h.flush,
		func() error {
			h.deleting = true
			failed := b.Delete([]cluster.TopicPartition{tp("t", 0)})
			if err := failed[tp("t", 0)]; err != nil {
				return err
			}
			h.gone = true
			return nil
		},
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// check opens copies of the disks and compares the log with its guarantees.
func (h *history) check(t *testing.T, when string, end int64, disks ...vfs.FS) {
	t.Helper()
	after := newBroker(t, disks...)
	after.opts.Log, after.cfg = quiet, h.b.cfg
	m, err := Open(t.Context(), after.options())
	if err != nil {
		t.Fatalf("%s: the broker does not start: %v", when, err)
	}
	after.use(m)
	l, ok := after.Get(tp("t", 0))
	switch {
	case h.gone && ok:
		t.Fatalf("%s: the deleted log is back", when)
	case !ok && !h.deleting && end > 0:
		t.Fatalf("%s: the log is gone", when)
	case !ok:
		return
	}
	if l.HasLostSegments() && !h.hasGaps {
		t.Fatalf("%s: segments %v count as lost", when, l.segmentList.lost())
	}
	if l.LogEndOffset() < end || l.LogStartOffset() < h.start {
		t.Fatalf("%s: a log from %d to %d, want %d to %d", when, l.LogStartOffset(), l.LogEndOffset(), h.start, end)
	}
	if err := l.TruncateAtLostSegment(); err != nil {
		t.Fatalf("%s: it cannot follow a leader: %v", when, err)
	}
	if got, want := readAll(t, l, l.LogStartOffset()), offsets(l.LogStartOffset(), l.LogEndOffset()); !slices.Equal(got, want) {
		t.Fatalf("%s: records %v, want %v", when, got, want)
	}
	if _, err := l.AppendAsLeader(batchOf(1, 10, nowMs), AppendOptions{}); err != nil {
		t.Fatalf("%s: it takes no more records: %v", when, err)
	}
}

// newHistory returns a log on two disks. before is called before each file operation, with its number.
func newHistory(t *testing.T, before func(n uint64, op vfs.Op) error) (h *history, disks []*vfs.Mem) {
	h = &history{}
	var mu sync.Mutex // log dirs are loaded side by side
	n := uint64(0)
	disks = []*vfs.Mem{vfs.NewMem(), vfs.NewMem()}
	hook := func(op vfs.Op) error {
		if op.Kind == vfs.OpLock || op.Kind == vfs.OpUsage || h.b.Manager == nil {
			return nil
		}
		mu.Lock()
		defer mu.Unlock()
		n++
		return before(n, op)
	}
	h.b = newBroker(t, vfs.NewFault(disks[0], hook), vfs.NewFault(disks[1], hook))
	h.b.opts.Log = quiet
	h.b.cfg.SegmentBytes, h.b.cfg.IndexIntervalBytes, h.b.cfg.RetentionMs = 600, 100, -1
	h.b.open()
	return h, disks
}

func TestDisasterPowerCutAtEveryFileOperation(t *testing.T) { cutPowerAtEveryOperation(t, false) }

func TestDisasterPowerCutInALogWithGaps(t *testing.T) { cutPowerAtEveryOperation(t, true) }

func cutPowerAtEveryOperation(t *testing.T, hasGaps bool) {
	t.Parallel()
	operations := uint64(0)
	var h *history
	var disks []*vfs.Mem
	h, disks = newHistory(t, func(n uint64, op vfs.Op) error {
		if op.Kind == vfs.OpRead || op.Kind == vfs.OpSize || op.Kind == vfs.OpStat || op.Kind == vfs.OpReadDir || op.Kind == vfs.OpOpen {
			return nil // they change nothing
		}
		operations++
		for seed := *disasterFirst; seed < *disasterFirst+*disasterSeeds; seed++ {
			when := fmt.Sprintf("power cut before operation %d (%s %s), -commitlog.first %d", n, op.Kind, op.Name, seed)
			h.check(t, when, h.durable, disks[0].CrashClone(n<<20+seed), disks[1].CrashClone(n<<20+seed))
		}
		return nil
	})
	h.hasGaps = hasGaps
	if err := h.live(); err != nil {
		t.Fatal(err)
	}
	if operations < 200 {
		t.Errorf("only %d operations", operations)
	}
}

func TestDisasterFailureOfEveryFileOperation(t *testing.T) {
	t.Parallel()
	for _, errno := range []syscall.Errno{syscall.ENOSPC, syscall.EIO} {
		for at, failed := uint64(1), true; failed; at++ {
			failed = false
			first := at
			var what vfs.Op
			h, disks := newHistory(t, func(n uint64, op vfs.Op) error {
				if n < at || errno == syscall.EIO && n > at {
					return nil
				}
				if errno == syscall.ENOSPC && op.Kind != vfs.OpCreate && op.Kind != vfs.OpMkdir && op.Kind != vfs.OpWrite && op.Kind != vfs.OpSync {
					return nil // a full disk can still be read
				}
				if !failed {
					failed, what, first = true, op, n
				}
				return errno
			})
			_ = h.live() // may fail; only acknowledged records count
			// The process dies, space is found, the disk is mended.
			h.check(t, fmt.Sprintf("%v at operation %d (%s %s)", errno, at, what.Kind, what.Name), h.acked, disks[0].Clone(), disks[1].Clone())
			at = first // a failure from an earlier operation on would be the same
			if !testsize.IsFull() {
				at += 7
			}
		}
	}
}

// The disk refuses one write-back. The broker is killed at once, or goes on until it sees the error. After its restart
// and a flush, all acknowledged records must outlast a power cut.
func TestDisasterLostWriteBackAtEveryFileOperation(t *testing.T) {
	t.Parallel()
	for _, isKilled := range []bool{true, false} {
		for at, failed := uint64(1), true; failed; at += testsize.Pick[uint64](7, 1) {
			failed = false
			var h *history
			var disks []*vfs.Mem
			h, disks = newHistory(t, func(n uint64, _ vfs.Op) error {
				if n == at {
					failed = true
					loseWriteBack(disks...)
				}
				if failed && isKilled {
					return syscall.ENXIO
				}
				return nil
			})
			_ = h.live() // may fail; only acknowledged records count
			h.b.kill()
			when := fmt.Sprintf("lost write-back before operation %d, killed at once: %v", at, isKilled)
			next := newBroker(t, disks[0], disks[1])
			next.opts.Log, next.cfg = quiet, h.b.cfg
			if err := next.open().Close(t.Context()); err != nil {
				t.Fatalf("%s: %v", when, err)
			}
			h.check(t, when, h.acked, disks[0].SyncedClone(), disks[1].SyncedClone())
		}
	}
}

func TestDisasterDerivedFilesMissingOrDamaged(t *testing.T) {
	for _, clean := range []bool{true, false} {
		h, disks := newHistory(t, func(uint64, vfs.Op) error { return nil })
		for _, step := range []func() error{
			func() error { return h.append(20) }, h.flush, func() error { return h.deleteRecords(3) },
			func() error { return h.b.CheckpointHighWatermarks() }, func() error { return h.append(3) },
		} {
			if err := step(); err != nil {
				t.Fatal(err)
			}
		}
		if clean {
			h.b.close()
		}
		h.start = 0 // the checkpoint of log starts is among the files
		var files []string
		for _, dir := range []string{".", "t-0"} {
			for _, name := range names(t, disks[0], dir) {
				if fi, err := disks[0].Stat(path.Join(dir, name)); err == nil && !fi.IsDir() && !strings.HasSuffix(name, logfile.LogSuffix) && name != logfile.Lock && name != logfile.Meta {
					files = append(files, path.Join(dir, name))
				}
			}
		}
		if len(files) < 15 {
			t.Fatalf("only %v", files)
		}
		for _, name := range files {
			for how, hurt := range map[string]func(fsys *vfs.Mem) error{
				"missing": func(fsys *vfs.Mem) error { return fsys.Remove(name) },
				"empty":   func(fsys *vfs.Mem) error { return vfs.WriteFile(fsys, name, nil) },
				"garbage": func(fsys *vfs.Mem) error {
					return vfs.WriteFile(fsys, name, []byte("this is what a bad sector may hold"))
				},
				"cut": func(fsys *vfs.Mem) error {
					data, err := vfs.ReadFile(fsys, name)
					return errors.Join(err, vfs.WriteFile(fsys, name, data[:len(data)/2]))
				},
			} {
				disk := disks[0].Clone()
				if err := hurt(disk); err != nil {
					t.Fatal(err)
				}
				h.check(t, fmt.Sprintf("%s is %s, clean stop %v", name, how, clean), 23, disk, disks[1].Clone())
			}
		}
	}
}
