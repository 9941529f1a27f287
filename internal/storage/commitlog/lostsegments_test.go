package commitlog

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"

	"klamm/internal/base/vfs"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/logfile"
)

// removeSegment removes all files of a segment of t-0.
func removeSegment(t *testing.T, b *broker, base int64) {
	t.Helper()
	for _, kind := range []string{logfile.LogSuffix, logfile.IndexSuffix, logfile.TimeIndexSuffix, logfile.SnapshotSuffix} {
		if err := removeIfThere(b.dirs[0].Remove("t-0/" + logfile.Name(base, kind))); err != nil {
			t.Fatal(err)
		}
	}
}

// withLostSegment runs a test for each way to lose the records from one offset to another, or a part of them.
func withLostSegment(t *testing.T, test func(t *testing.T, b *broker, from, to int64)) {
	shorten := func(size int) func(*testing.T, *broker, int64) {
		return func(t *testing.T, b *broker, base int64) {
			overwrite(t, b, "t-0/"+logfile.Name(base, logfile.LogSuffix), func(data []byte) []byte { return data[:size] })
		}
	}
	for how, lose := range map[string]func(*testing.T, *broker, int64){"removed": removeSegment, "emptied": shorten(0), "shortened": shorten(2000)} {
		for i := range 2 {
			for _, killed := range []bool{false, true} {
				t.Run(fmt.Sprintf("segment %d %s, killed %v", i, how, killed), func(t *testing.T) {
					b, bases := segmented(t)
					if killed {
						b.open().kill()
					}
					lose(t, b, bases[i])
					test(t, b.open(), bases[i], bases[i+1])
				})
			}
		}
	}
}

func (b *broker) wantMissing(want cluster.MissingRecords) {
	b.t.Helper()
	if got := b.returned("t", 0).Missing(); got != want {
		b.t.Fatalf("the log counts as %q, want %q", got, want)
	}
}

func TestEveryStartNoticesALostSegment(t *testing.T) {
	withLostSegment(t, func(t *testing.T, b *broker, _, _ int64) {
		b.wantMissing(cluster.SegmentsMissing)
		b.close()
		b.open().wantMissing(cluster.SegmentsMissing)
	})
}

func TestAFollowerSetsTheRecordsAfterALostSegmentAside(t *testing.T) {
	withLostSegment(t, func(t *testing.T, b *broker, from, to int64) {
		l := b.returned("t", 0)
		end := l.LogEndOffset()
		if err := l.TruncateAtLostSegment(); err != nil {
			t.Fatal(err)
		}
		if aside := b.SetAside(); len(aside) != 1 || int64(aside[0].Records) < end-to {
			t.Errorf("set aside %+v, want at least %d records", aside, end-to)
		}
		if _, err := l.AppendAsFollower(batchOf(2, 10, nowMs, at(from, 0))); err != nil {
			t.Fatal(err)
		}
		b.close()
		b.open().wantMissing(cluster.EndMissing)
		if got := readAll(t, b.returned("t", 0), 0); !slices.Equal(got, offsets(0, from+2)) {
			t.Errorf("records %v, want those below %d", got, from+2)
		}
	})
}

func TestALeaderServesTheRecordsAroundALostSegment(t *testing.T) {
	withLostSegment(t, func(t *testing.T, b *broker, from, to int64) {
		l := b.returned("t", 0)
		if err := errors.Join(l.GiveUpLostSegments(), b.SetComplete([]*Log{l})); err != nil {
			t.Fatal(err)
		}
		got := slices.DeleteFunc(readAll(t, l, l.LogStartOffset()), func(o int64) bool { return from <= o && o < to })
		if want := append(offsets(0, from), offsets(to, 240)...); !slices.Equal(got, want) {
			t.Errorf("records %v, want %v", got, want)
		}
		b.close()
		b.open().wantMissing(cluster.NothingMissing)
	})
}

func TestANoteAboutLostSegmentsSurvivesARestart(t *testing.T) {
	withLostSegment(t, func(t *testing.T, b *broker, from, to int64) {
		if err := b.returned("t", 0).GiveUpLostSegments(); err != nil {
			t.Fatal(err)
		}
		b = b.kill().open()
		notes := slices.DeleteFunc(b.SetAside(), func(a *SetAside) bool { return !a.Lost() })
		if len(notes) != 1 || notes[0].Offset != from {
			t.Fatalf("the notes are %+v, want one about offset %d", notes, from)
		}
		about, err := vfs.ReadFile(b.dirs[0], "t-0/"+notes[0].name+"/"+logfile.About)
		if want := fmt.Sprintf("segments: 1\noffset: %d\nnext intact offset: %d\n", from, to); string(about) != want {
			t.Errorf("the note is %q (%v), want %q", about, err, want)
		}
		if err := b.dirs[0].RemoveAll("t-0/" + notes[0].name); err != nil {
			t.Fatal(err)
		}
		if b.Manager.dirs[0].forgetRemovedAside(); slices.ContainsFunc(b.SetAside(), (*SetAside).Lost) {
			t.Error("the note is still listed after its removal")
		}
	})
}

func TestALogLeadsWithoutSpaceForTheNoteAboutLostSegments(t *testing.T) {
	b, bases := segmented(t)
	removeSegment(t, b, bases[1])
	b.dirs[0] = vfs.NewFault(b.dirs[0], func(op vfs.Op) error {
		if op.Kind == vfs.OpMkdir && strings.Contains(op.Name, logfile.LostPrefix) {
			return syscall.ENOSPC
		}
		return nil
	})
	if l := b.open().returned("t", 0); l.GiveUpLostSegments() != nil || l.HasLostSegments() {
		t.Error("the log cannot lead")
	}
}

func TestALogWithALostSegmentIsNeverCompleteAfterAPowerCut(t *testing.T) {
	t.Parallel()
	withLostSegment(t, func(t *testing.T, b *broker, _, _ int64) {
		disk, seed := b.kill().dirs[0].(*vfs.Mem), uint64(0)
		if err := disk.SyncAll(); err != nil {
			t.Fatal(err)
		}
		b.dirs[0] = vfs.NewFault(disk, func(op vfs.Op) error {
			if op.Kind == vfs.OpSync || op.Kind == vfs.OpRename {
				seed++
				after := newBroker(t, disk.CrashClone(seed))
				after.opts.Log = quiet
				if after.open().returned("t", 0).Complete() {
					t.Errorf("complete after a power cut before %s %s, seed %d", op.Kind, op.Name, seed)
				}
			}
			return nil
		})
		if err := b.open().returned("t", 0).TruncateAtLostSegment(); err != nil {
			t.Fatal(err)
		}
	})
}

func TestALostSegmentOfACompactedLogIsNoticed(t *testing.T) {
	b, _ := compactedOnce(t)
	b.close()
	b.open().wantMissing(cluster.NothingMissing)
	b.close()
	removeSegment(t, b, 0)
	b.open().wantMissing(cluster.SegmentsMissing)
}

func TestASegmentWithDeletedRecordsIsNotLost(t *testing.T) {
	b, bases := segmented(t)
	l := b.open().returned("t", 0)
	err := errors.Join(l.MaybeIncrementLogStartOffset(bases[1], "test"), b.Retainer().Check(t.Context(), b.Logs()))
	if err != nil || l.FirstStoredOffset() != bases[1] {
		t.Fatalf("the first segment is at %d, want %d: %v", l.FirstStoredOffset(), bases[1], err)
	}
	b.close()
	for range 2 {
		b.open().wantMissing(cluster.NothingMissing)
		b.close()
	}
}

// An undo could show the records.
func TestASegmentWithHiddenRecordsIsLostLikeAnyOther(t *testing.T) {
	b, bases := segmented(t)
	start := bases[1] + 1
	if err := b.open().returned("t", 0).MaybeIncrementLogStartOffset(start, "test"); err != nil {
		t.Fatal(err)
	}
	b.close()
	removeSegment(t, b, 0)
	for range 2 {
		b.open().wantMissing(cluster.SegmentsMissing)
		if got := b.returned("t", 0).LogStartOffset(); got != start {
			t.Errorf("the start is %d, want %d", got, start)
		}
		b.close()
	}
}

func TestAPowerCutLeavesTheRecordsBelowASavedStart(t *testing.T) {
	saves := map[string]func(*broker) error{
		"for a request": func(b *broker) error { return b.SaveLogStarts(b.Logs()) },
		"in passing":    func(b *broker) error { return b.checkpointLogStarts(b.Manager.dirs[0], b.Logs()) },
	}
	for name, save := range saves {
		for seed := range uint64(20) {
			b := newBroker(t)
			b.cfg.SegmentBytes, b.opts.Log = 1000, quiet
			l := b.open().log("t", 0)
			for range 40 {
				mustAppend(t, l, batchOf(1, 100, nowMs))
			}
			l.MaybeIncrementHighWatermark(40)
			if err := errors.Join(l.MaybeIncrementLogStartOffset(30, "test"), save(b)); err != nil {
				t.Fatal(err)
			}
			b.powerCut(seed).open()
			if err := save(b); err != nil { // the recovery point is lower now
				t.Fatal(err)
			}
			l = b.kill().open().returned("t", 0)
			start := l.LogStartOffset()
			if err := l.Show(0); err != nil || start != 30 && name == "for a request" {
				t.Fatalf("%s, seed %d: the start is %d: %v", name, seed, start, err)
			}
			if got := readAll(t, l, l.LogStartOffset()); start > 0 && !slices.Equal(got, offsets(0, l.LogEndOffset())) {
				t.Errorf("%s, seed %d: an undo shows %v", name, seed, got)
			}
		}
	}
}

func TestTheSegmentListOfAnotherPartitionIsIgnored(t *testing.T) {
	b, bases := segmented(t)
	overwrite(t, b, "t-0/"+logfile.SegmentListName(bases[len(bases)-1]), func([]byte) []byte {
		return logfile.EncodeSegmentList(testID, 1, []logfile.ListedSegment{{Base: 7, Size: 100}})
	})
	b.open().wantMissing(cluster.NothingMissing)
}

func TestRetentionWorksIfTheSegmentListCannotBeWritten(t *testing.T) {
	b, bases := segmented(t)
	b.dirs[0] = vfs.NewFault(b.dirs[0], func(op vfs.Op) error {
		if op.Kind == vfs.OpWrite && strings.Contains(op.Name, ".klamm_segments.") {
			return syscall.ENOSPC
		}
		return nil
	})
	l := b.open().returned("t", 0)
	b.cfg.RetentionBytes = l.Size() - 4000
	if _, err := l.applyRetention(nowMs); err != nil || l.LogStartOffset() != bases[1] {
		t.Fatalf("the log starts at %d, want %d: %v", l.LogStartOffset(), bases[1], err)
	}
	b.kill().open().wantMissing(cluster.NothingMissing)
}

// A power cut can keep a segment and lose the last batches of the one before. In a log that may have gaps, the replica
// continued from its end and never got these records again.
func TestAPowerCutLeavesNoUnnoticedGapInACompactedLog(t *testing.T) {
	gaps := 0
	for seed := range uint64(40) {
		b, kept := compactedOnce(t)
		l := b.log("t", 0)
		for segments := l.Segments() + 2; l.Segments() < segments; {
			mustAppend(t, l, batchOf(1, 100, nowMs))
		}
		all := append(kept, offsets(100, l.LogEndOffset())...)
		b.powerCut(seed).opts.BootID = "b"
		l = b.open().returned("t", 0)
		got, _ := readRecords(t, l, 0)
		if slices.Equal(got, all[:len(got)]) && got[len(got)-1] == l.LogEndOffset()-1 {
			if l.HasLostSegments() {
				t.Errorf("seed %d: a log without a new gap has lost segments", seed)
			}
			continue
		}
		gaps++
		// The evidence outlasts a recovery point above the gap, and another power cut.
		if err := errors.Join(l.Flush(), b.checkpointRecoveryPoints(l.dir, []*Log{l})); err != nil {
			t.Fatal(err)
		}
		b.powerCut(seed).opts.BootID = "c"
		l = b.open().returned("t", 0)
		if l.Missing() != cluster.SegmentsMissing {
			t.Fatalf("seed %d: the log has %v and counts as %q", seed, got, l.Missing())
		}
		if err := l.TruncateAtLostSegment(); err != nil {
			t.Fatal(err)
		}
		if got = readAll(t, l, 0); !slices.Equal(got, all[:len(got)]) {
			t.Errorf("seed %d: a follower continues after %v", seed, got)
		}
	}
	if gaps == 0 {
		t.Error("no power cut has left a gap")
	}
}

func TestTheGapsOfACompactionAreNoLoss(t *testing.T) {
	for seed := range uint64(20) {
		b, kept := compactedWithoutFlush(t)
		b.powerCut(seed).opts.BootID = "b"
		l := b.open().returned("t", 0)
		if got, _ := readRecords(t, l, 0); l.HasLostSegments() || !slices.Equal(got, kept[:len(got)]) {
			t.Errorf("seed %d: the log has %v and counts as %q", seed, got, l.Missing())
		}
	}
}
