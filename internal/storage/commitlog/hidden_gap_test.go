package commitlog

import (
	"errors"
	"slices"
	"testing"

	"klamm/internal/base/vfs"
	"klamm/internal/protocol/cluster"
)

// hiddenGap describes a log that has lost the records from one offset to another, and none from its start to its end.
type hiddenGap struct{ from, to, start, end int64 }

// withHiddenGap runs a test for each way to lose hidden records, and each way to load the log again afterwards.
func withHiddenGap(t *testing.T, test func(t *testing.T, b *broker, gap hiddenGap)) {
	const hidden, all = 2, -1 // segments
	losses := map[string][2]int{"the first segment": {0, 1}, "a later one": {1, 2}, "the end": {1, all}, "all": {0, all}}
	restarts := map[string]func(*broker){
		"":              func(*broker) {},
		", a kill":      func(b *broker) { b.kill().open() },
		", a power cut": func(b *broker) { b.powerCut(1).open() },
		", a shutdown":  func(b *broker) { b.close(); b.open() },
	}
	for what, lost := range losses {
		for how, restart := range restarts {
			t.Run(what+how, func(t *testing.T) {
				b, bases := segmented(t)
				l := b.open().returned("t", 0)
				gap := hiddenGap{from: bases[lost[0]], to: 240, start: 240, end: 240}
				if lost[1] != all {
					gap.to, gap.start = bases[lost[1]], bases[hidden]
				}
				err := errors.Join(l.MaybeIncrementLogStartOffset(gap.start, "test"), b.SaveLogStarts(b.Logs()))
				if lost[1] == all {
					err = errors.Join(err, l.removeSegmentList()) // it lacks segments that were not durable
				}
				if err != nil {
					t.Fatal(err)
				}
				b.kill()
				for _, base := range bases {
					if gap.from <= base && base < gap.to {
						removeSegment(t, b, base)
					}
				}
				restart(b.open())
				b.wantMissing(cluster.EndMissing)
				if l = b.returned("t", 0); l.LogStartOffset() != gap.start || l.HiddenGapEnd() != gap.to {
					t.Fatalf("the start is %d, and the gap ends at %d; want %+v", l.LogStartOffset(), l.HiddenGapEnd(), gap)
				}
				test(t, b, gap)
			})
		}
	}
}

// wantAfterUndo checks the records that an undo shows after a restart.
func (b *broker) wantAfterUndo(from, to int64) {
	b.t.Helper()
	l := b.kill().open().returned("t", 0)
	if err := l.Show(0); err != nil || l.HasLostSegments() {
		b.t.Fatalf("error %v, lost segments %v", err, l.lostEntries())
	}
	if got := readAll(b.t, l, l.LogStartOffset()); !slices.Equal(got, offsets(from, to)) {
		b.t.Errorf("records %v, want those from %d to %d", got, from, to)
	}
}

func TestAFollowerContinuesAtAHiddenGap(t *testing.T) {
	withHiddenGap(t, func(t *testing.T, b *broker, gap hiddenGap) {
		l := b.returned("t", 0)
		if err := l.TruncateAtLostSegment(); err != nil {
			t.Fatal(err)
		}
		if l.LogStartOffset() != gap.from || l.LogEndOffset() != gap.from {
			t.Fatalf("the log is from %d to %d, want %d for both", l.LogStartOffset(), l.LogEndOffset(), gap.from)
		}
		if _, err := l.AppendAsFollower(batchOf(2, 10, nowMs, at(gap.from, 0))); err != nil {
			t.Fatal(err)
		}
		b.wantAfterUndo(0, gap.from+2)
		b.wantMissing(cluster.EndMissing)
	})
}

func TestALeaderBeginsAfterAHiddenGap(t *testing.T) {
	withHiddenGap(t, func(t *testing.T, b *broker, gap hiddenGap) {
		l := b.returned("t", 0)
		if err := l.GiveUpLostSegments(); err != nil {
			t.Fatal(err)
		}
		var aside int64
		for _, a := range b.SetAside() {
			aside += int64(a.Records)
		}
		if aside != gap.from || slices.ContainsFunc(b.SetAside(), (*SetAside).Lost) {
			t.Errorf("%d records are set aside, want %d and no note about a loss", aside, gap.from)
		}
		mustAppend(t, l, batchOf(2, 10, nowMs))
		b.wantAfterUndo(gap.to, gap.end+2)
	})
}

// So the controller prefers a replica that has the records.
func TestALogThatEndsInAHiddenGapReportsNoRecord(t *testing.T) {
	withHiddenGap(t, func(t *testing.T, b *broker, gap hiddenGap) {
		if r := b.returned("t", 0).Report(); (r.Epoch == cluster.NoLeaderEpoch) != (gap.to == gap.end) {
			t.Errorf("the report is %+v", r)
		}
	})
}

func TestAPowerCutWhileAHiddenGapIsResolved(t *testing.T) {
	for role, resolve := range map[string]func(*Log) error{
		"follower": (*Log).TruncateAtLostSegment,
		"leader":   (*Log).GiveUpLostSegments,
	} {
		withHiddenGap(t, func(t *testing.T, b *broker, gap hiddenGap) {
			var cuts []vfs.FS
			disk := b.kill().dirs[0].(*vfs.Mem)
			b.dirs[0] = vfs.NewFault(disk, func(vfs.Op) error {
				cuts = append(cuts, disk.CrashClone(uint64(len(cuts))))
				return nil
			})
			b.opts.Log = quiet
			l := b.open().returned("t", 0)
			cuts = nil
			if err := resolve(l); err != nil {
				t.Fatal(err)
			}
			for i, cut := range cuts {
				b.dirs[0] = cut
				l := b.open().returned("t", 0)
				if err := resolve(l); err != nil {
					t.Fatal(err)
				}
				if l.LogStartOffset() < min(gap.start, l.LogEndOffset()) {
					t.Fatalf("%s, cut %d: deleted records are back from %d on", role, i, l.LogStartOffset())
				}
				if role == "leader" {
					b.wantAfterUndo(gap.to, gap.end)
				} else {
					b.wantAfterUndo(0, gap.from)
				}
			}
		})
	}
}
