package commitlog

import (
	"testing"

	"klamm/internal/base/vfs"
)

// emptyAt checks that a partition has no records and continues at an offset.
func (b *broker) emptyAt(when string, offset int64) {
	b.t.Helper()
	l, err := b.again("t", 0)
	if err != nil {
		b.t.Fatalf("%s: %v", when, err)
	}
	if l.LogStartOffset() != offset || l.LogEndOffset() != offset {
		b.t.Errorf("%s: an empty log from %d to %d, want %d", when, l.LogStartOffset(), l.LogEndOffset(), offset)
	}
}

// A follower that began at its leader's log start had no file, and was at offset 0 after the next restart. Groups then
// skipped new records.
func TestAFollowerOfAnEmptyLogKeepsItsOffsetsOverRestarts(t *testing.T) {
	b := newBroker(t).open()
	l := b.log("t", 0)
	if err := l.TruncateFullyAndStartAt(100); err != nil {
		t.Fatal(err)
	}
	b.kill().open()
	b.emptyAt("after kill -9", 100)
	b.close()
	b.open()
	b.emptyAt("after a clean stop", 100)
	mustAppend(t, b.log("t", 0), batchOf(1, 10, nowMs))
	if end := b.log("t", 0).LogEndOffset(); end != 101 {
		t.Errorf("the next record got offset %d", end-1)
	}
}

func TestTheOffsetsOfAnEmptiedLogSurviveAPowerCut(t *testing.T) {
	for _, c := range []struct {
		name    string
		records int
		offset  int64
	}{
		{"it had no file", 0, 100},
		{"it had records before", 3, 100},
		{"it starts where a segment does", 3, 2},
		{"it starts at 0 again", 3, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			for seed := range uint64(40) {
				b := newBroker(t)
				b.opts.Log = quiet
				b.cfg.SegmentBytes = 200
				b.open()
				l := b.log("t", 0)
				for range c.records {
					mustAppend(t, l, batchOf(1, 100, nowMs))
				}
				if seed%2 == 0 {
					if err := l.Flush(); err != nil {
						t.Fatal(err)
					}
				}
				if err := l.TruncateFullyAndStartAt(c.offset); err != nil {
					t.Fatal(err)
				}
				b.powerCut(seed).open()
				b.emptyAt("after a power cut", c.offset)
			}
		})
	}
}

// After a power cut at any point the log is unchanged, or empty at the new offset. It never begins at 0 or has a hole.
func TestAPowerCutWhileALogIsEmptiedLosesNoOffset(t *testing.T) {
	mem := vfs.NewMem()
	began := false
	n := uint64(0)
	b := newBroker(t)
	b.dirs = []vfs.FS{vfs.NewFault(mem, func(op vfs.Op) error {
		if n++; !began || op.Kind == vfs.OpLock {
			return nil
		}
		for seed := range uint64(5) {
			after := newBroker(t, mem.CrashClone(n*100+seed))
			after.opts.Log = quiet
			after.open()
			l, err := after.again("t", 0)
			if err != nil {
				t.Fatal(err)
			}
			from, to := l.LogStartOffset(), l.LogEndOffset()
			if from != 40 || to != 40 {
				if from != 0 || to != 10 || len(readAll(t, l, 0)) != 10 {
					t.Errorf("operation %d (%v), seed %d: a log from %d to %d", n, op, seed, from, to)
				}
			}
		}
		return nil
	})}
	b.opts.Log = quiet
	b.cfg.SegmentBytes = 400
	b.open()
	l := b.log("t", 0)
	for range 10 {
		mustAppend(t, l, batchOf(1, 100, nowMs))
	}
	if err := l.Flush(); err != nil {
		t.Fatal(err)
	}
	began = true
	if err := l.TruncateFullyAndStartAt(40); err != nil {
		t.Fatal(err)
	}
}

// The checkpoint of log starts may be ahead of a log that was truncated below its start. Later records were then
// removed.
func TestATruncationBelowTheStartLosesNoLaterRecord(t *testing.T) {
	b := newBroker(t).open()
	l := b.log("t", 0)
	for range 10 {
		mustAppend(t, l, batchOf(1, 100, nowMs))
	}
	if _, err := l.SetHighWatermark(10); err != nil {
		t.Fatal(err)
	}
	if err := l.MaybeIncrementLogStartOffset(9, "test"); err != nil {
		t.Fatal(err)
	}
	if err := b.SaveLogStarts([]*Log{l}); err != nil {
		t.Fatal(err)
	}
	if _, err := l.TruncateTo(5); err != nil {
		t.Fatal(err)
	}
	mustAppend(t, l, batchOf(2, 100, nowMs))
	b.kill().open()
	l = b.log("t", 0)
	if from, to := l.LogStartOffset(), l.LogEndOffset(); from != 5 || to != 7 {
		t.Errorf("a log from %d to %d, want 5 to 7", from, to)
	}
}
