package commitlog

import (
	"cmp"
	"io/fs"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"klamm/internal/base/vfs"
	"klamm/internal/protocol/cluster"
)

// An older copy of a dir has a partition that was moved to another dir later. That stopped the whole broker.
func TestTheSamePartitionInTwoDirsTakesOnlyThatPartitionOffline(t *testing.T) {
	for removed, want := range [][2]int64{{4, 10}, {0, 0}} {
		b := newWitnessed(t, vfs.NewMem(), vfs.NewMem())
		l := b.move(b.written())
		if _, err := l.SetHighWatermark(10); err != nil {
			t.Fatal(err)
		}
		if err := l.MaybeIncrementLogStartOffset(4, "test"); err != nil {
			t.Fatal(err)
		}
		mustAppend(t, b.log("other", 0), batchOf(3, 10, nowMs))
		b.close()
		if err := b.dirs[0].Mkdir("t-0", vfs.DirPerm); err != nil {
			t.Fatal(err)
		}
		for range 2 {
			_, err := b.start().again("t", 0)
			if Code(err) != cluster.KafkaStorageError || !strings.Contains(err.Error(), "duplicate log directories for t-0: /mem/") {
				t.Errorf("the partition with two logs: %v", err)
			}
			if got := b.Broken(); !slices.Equal(got, []cluster.TopicPartition{tp("t", 0)}) || b.log("other", 0).LogEndOffset() != 3 {
				t.Errorf("%v are offline, or the other partition has lost records", got)
			}
			b.close()
		}
		if err := b.dirs[removed].RemoveAll("t-0"); err != nil {
			t.Fatal(err)
		}
		b.start().expect(cluster.EndMissing) // the person may have removed the wrong one
		if l := b.log("t", 0); [2]int64{l.LogStartOffset(), l.LogEndOffset()} != want {
			t.Errorf("without the log in dir %d the offsets are %d to %d, want %v", removed, l.LogStartOffset(), l.LogEndOffset(), want)
		}
	}
}

// The shorter log lost its start offset, so deleted records returned if the person kept it.
func TestTheShorterOfTwoLogsKeepsItsCheckpoints(t *testing.T) {
	longer := newWitnessed(t, vfs.NewMem())
	other, err := longer.GetOrCreate(tp("t", 0), cluster.TopicID{9}, true)
	if err != nil {
		t.Fatal(err)
	}
	mustAppend(t, other, batchOf(15, 10, nowMs))
	longer.close()
	b := newWitnessed(t, vfs.NewMem())
	l := b.written()
	if _, err := l.SetHighWatermark(10); err != nil {
		t.Fatal(err)
	}
	if err := l.MaybeIncrementLogStartOffset(4, "test"); err != nil {
		t.Fatal(err)
	}
	b.close()
	b.dirs = append(b.dirs, longer.dirs...)
	b.start().close()
	if err := b.dirs[1].RemoveAll("t-0"); err != nil {
		t.Fatal(err)
	}
	if l := b.start().log("t", 0); l.LogStartOffset() != 4 || l.HighWatermark() != 10 {
		t.Errorf("the log starts at %d and has the high watermark %d, want 4 and 10", l.LogStartOffset(), l.HighWatermark())
	}
}

// failingMove is a broker with a log whose move has met the failure of a disk.
type failingMove struct {
	*witnessed
	disks []vfs.FS
	end   int64 // of the acknowledged records
}

// failInMove lets a disk fail from an operation on, while a move ends. isHit is false if it has fewer operations.
func failInMove(t *testing.T, disk int, step int64) (_ *failingMove, isHit bool) {
	var left atomic.Int64
	left.Store(math.MaxInt64)
	disks := []vfs.FS{vfs.NewMem(), vfs.NewMem()}
	dirs := slices.Clone(disks)
	dirs[disk] = vfs.NewFault(disks[disk], func(op vfs.Op) error {
		if left.Add(-1) < 0 {
			return &fs.PathError{Op: "access", Path: op.Name, Err: syscall.EIO}
		}
		return nil
	})
	b := &failingMove{witnessed: newWitnessed(t, dirs...), disks: disks}
	b.opts.Shared = new(vfs.MemShared)
	b.close()
	b.start().write(true, 1)
	mv := b.startMove(b.log("t", 0))
	left.Store(step)
	_ = mv.Finish() // the test is about the next start
	return b, left.Load() < 0
}

// write appends a record, unless the replica is offline.
func (b *witnessed) write(isNew bool, epoch cluster.LeaderEpoch) (end int64) {
	l, err := b.GetOrCreate(tp("t", 0), testID, isNew)
	if err == nil {
		err = b.RecordReplicas([]*Log{l})
	}
	if err == nil {
		_, err = l.AppendAsLeader(batchOf(1, 10, nowMs), AppendOptions{LeaderEpoch: epoch})
	}
	if err != nil {
		return 0
	}
	return l.LogEndOffset()
}

func TestADiskThatFailsInAMoveKeepsNoReplicaOffline(t *testing.T) {
	restart := func(b *failingMove) { b.kill(); b.start() }
	write := func(b *failingMove) { b.end = cmp.Or(b.write(false, 2), b.end) }
	assignAgain := func(b *failingMove) {
		b.Delete([]cluster.TopicPartition{tp("t", 0)})
		b.end = b.write(true, 3)
	}
	for name, meanwhile := range map[string][]func(*failingMove){
		"nothing":                   nil,
		"a write":                   {write},
		"a restart without the dir": {restart, write},
		"a new assignment":          {restart, assignAgain},
	} {
		t.Run(name, func(t *testing.T) {
			for disk := range 2 {
				for step, isHit := int64(0), true; isHit; step++ {
					var b *failingMove
					b, isHit = failInMove(t, disk, step)
					b.end = 1
					for _, event := range meanwhile {
						event(b)
					}
					b.kill()
					b.dirs = b.disks
					l, err := b.start().again("t", 0)
					if err != nil {
						t.Fatalf("disk %d, step %d: %v", disk, step, err)
					}
					if b.end > 0 && l.LogEndOffset() != b.end {
						t.Errorf("disk %d, step %d: the log ends at %d, want %d", disk, step, l.LogEndOffset(), b.end)
					}
					b.kill()
					b.dirs[slices.Index(b.Manager.dirs, l.dir)] = vfs.NewMem()
					if l, err = b.start().again("t", 0); err != nil || l.Complete() {
						t.Errorf("disk %d, step %d: the replica is complete without its disk: %v", disk, step, err)
					}
				}
			}
		})
	}
}

func TestOfTwoLogsThatHaveDivergedTheEarlierOneIsSetAside(t *testing.T) {
	earlier, b := newWitnessed(t, vfs.NewMem()), newWitnessed(t, vfs.NewMem())
	for range 3 {
		earlier.write(true, 1)
	}
	b.write(true, 1)
	b.write(true, 2)
	earlier.close()
	b.close()
	b.dirs, b.known = append(b.dirs, earlier.dirs...), append(b.known, earlier.known...)
	b.start().expect(cluster.EndMissing)
	if end, strays := b.log("t", 0).LogEndOffset(), b.Manager.dirs[1].aside.strays; end != 2 || len(strays) != 1 {
		t.Errorf("the log ends at %d, and %v are set aside", end, strays)
	}
}

func TestTheCopyOfAMoveOnlyStaysIfItsLogMayBeLost(t *testing.T) {
	for name, c := range map[string]struct {
		remove func(*witnessed)
		strays int
	}{
		"deleted": {func(b *witnessed) {
			b.Manager.dirs[1].fail(syscall.EIO)
			delete(b.futures, tp("t", 0))
			b.Delete([]cluster.TopicPartition{tp("t", 0)})
		}, 0},
		"removed by hand":    {func(b *witnessed) { b.remove(func(name string) bool { return name == "t-0" }) }, 1},
		"lost with its disk": {func(b *witnessed) { b.dirs[0] = vfs.NewMem() }, 1},
	} {
		b := newWitnessed(t, vfs.NewMem(), vfs.NewMem())
		if _, _, err := b.startMove(b.written()).Step(1 << 20); err != nil {
			t.Fatal(err)
		}
		c.remove(b)
		b.kill()
		b.opts.Witness = b.known
		if strays := b.start().Manager.dirs[1].aside.strays; len(strays) != c.strays || len(b.Futures()) > 0 {
			t.Errorf("%s: %v are set aside, and %d copies remain", name, strays, len(b.Futures()))
		}
	}
}
