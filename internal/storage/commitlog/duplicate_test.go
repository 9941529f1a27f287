package commitlog

import (
	"slices"
	"strings"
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
	mustAppend(t, longer.written(), batchOf(5, 10, nowMs))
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
