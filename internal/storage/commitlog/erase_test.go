package commitlog

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"klamm/internal/base/vfs"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/retention"
)

// eraseUpTo runs a new erasure. Its second step removes a segment that the first has rolled.
func eraseUpTo(b *broker, l *Log, start int64) {
	l.retained.erasure.Store(nil)
	b.Retainer().Erase(l, Erasure{Start: start, End: l.LogEndOffset()})
	for range 2 {
		cleaner{b.Manager}.work(context.Background())
	}
}

// storedOffsets returns those of the records in all segments, without markers.
func storedOffsets(t fataler, l *Log) (out []int64) {
	err := ScanLog(l, func(b record.Batch, _ bool) error {
		if b.IsControl() {
			return nil
		}
		return b.ForEach(0, func(r *record.Record) error { out = append(out, r.Offset); return nil })
	})
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// purgedLog has its floor at 7, within a batch of an aborted transaction. Producer 1 only has earlier records, and the
// transaction of producer 2 is open.
func purgedLog(t *testing.T, fsys vfs.FS) (*broker, *Log) {
	b := erasingBroker(t, fsys)
	l := b.log("t", 0)
	abort := record.EndTxnMarker{ProducerID: 3, TimestampMs: nowMs}
	for i, batch := range [][]byte{batchOf(2, 50, nowMs, idempotent(1, 0, 0)), batchOf(2, 50, nowMs, transactional(3, 0, 0)),
		batchOf(2, 50, nowMs, transactional(2, 0, 0)), batchOf(3, 50, nowMs, transactional(3, 0, 2)), abort.Batch(),
		batchOf(2, 50, nowMs)} {
		record.Assign(batch, l.LogEndOffset(), int32(i), -1)
		if _, err := l.AppendAsFollower(batch); err != nil {
			t.Fatal(err)
		}
	}
	l.MaybeIncrementHighWatermark(12)
	if err := errors.Join(l.CopyStart(7, false), l.Flush()); err != nil {
		t.Fatal(err)
	}
	return b, l
}

func erasingBroker(t *testing.T, fsys vfs.FS) *broker {
	b := newBroker(t, fsys)
	b.opts.Log, b.cfg.RetentionMs = quiet, -1
	return b.open()
}

var afterErasure = []int64{7, 8, 10, 11}

// stateOf describes what an erasure must not change.
func stateOf(l *Log) string {
	epoch, end := l.OffsetForLeaderEpoch(3)
	return fmt.Sprint(l.ActiveProducers(), abortedFrom(l, *l.segments.Load(), 0), epoch, end, l.LogEndOffset(),
		l.HasLostSegments(), l.hasGaps)
}

func TestAFollowerFindsTheSameStateInAnErasedLog(t *testing.T) {
	b, l := purgedLog(t, vfs.NewMem())
	want := stateOf(l)
	eraseUpTo(b, l, 7)
	if n, _ := l.CountRecords(t.Context(), 0, 7, 100); n != 7 {
		t.Errorf("a group has missed %d records, want 7", n)
	}
	follower := erasingBroker(t, vfs.NewMem()).log("t", 0)
	if err := ScanLog(l, func(b record.Batch, _ bool) error { _, err := follower.AppendAsFollower(b.Raw); return err }); err != nil {
		t.Fatal(err)
	}
	for _, l := range []*Log{l, follower} {
		if d := cmp.Diff(want, stateOf(l)) + cmp.Diff(afterErasure, storedOffsets(t, l)); d != "" {
			t.Error(d)
		}
	}
}

// checkInterruptedErasure starts a broker on the files, and finishes the erasure.
func checkInterruptedErasure(t *testing.T, fsys vfs.FS, want string, when any) {
	b := erasingBroker(t, fsys)
	l := b.log("t", 0)
	if got := storedOffsets(t, l); got[0] > l.LogStartOffset() {
		t.Fatalf("%v: the start is %d, and the segments have %v", when, l.LogStartOffset(), got)
	}
	l.MaybeIncrementHighWatermark(12)
	if err := l.CopyStart(7, false); err != nil {
		t.Fatal(err)
	}
	eraseUpTo(b, l, 7)
	if d := cmp.Diff(want, stateOf(l)) + cmp.Diff(afterErasure, storedOffsets(t, l)) + b.Retainer().Erasing(l); d != "" {
		t.Fatalf("%v: %s", when, d)
	}
}

func TestAPowerCutDuringAnErasureLosesNothingElse(t *testing.T) {
	t.Parallel()
	mem, want, cuts := vfs.NewMem(), "", uint64(0)
	b, l := purgedLog(t, vfs.NewFault(mem, func(op vfs.Op) error {
		for i := 0; i < 4 && want != "" && op.Kind != vfs.OpRead; i++ {
			cuts++
			checkInterruptedErasure(t, mem.CrashClone(cuts), want, op)
		}
		return nil
	}))
	want = stateOf(l)
	eraseUpTo(b, l, 7)
	want = ""
	if cuts < 100 {
		t.Errorf("only %d cuts", cuts)
	}
}

func TestADiskErrorAnywhereInAnErasureLosesNothingElse(t *testing.T) {
	t.Parallel()
	for at, isMet := 1, true; isMet; at++ {
		mem, left := vfs.NewMem(), -1
		b, l := purgedLog(t, vfs.NewFault(mem, func(vfs.Op) error {
			if left--; left == 0 {
				return errors.New("disk error")
			}
			return nil
		}))
		want := stateOf(l)
		left = at
		eraseUpTo(b, l, 7)
		isMet, left = left <= 0, -1
		b.kill()
		checkInterruptedErasure(t, mem, want, at)
	}
}

func TestAnOldErasureRewritesNothing(t *testing.T) {
	b, l := purgedLog(t, vfs.NewMem())
	eraseUpTo(b, l, 7)
	mustAppend(t, l, batchOf(1, 50, nowMs))
	b.close()
	l = b.open().log("t", 0)
	if err := l.CopyStart(11, false); err != nil {
		t.Fatal(err)
	}
	before := *l.segments.Load()
	eraseUpTo(b, l, 7)
	if !slices.Equal(before, *l.segments.Load()) || l.Floor() != 11 || b.Retainer().Erasing(l) != "" {
		t.Errorf("the floor is %d, and the segments have %v", l.Floor(), storedOffsets(t, l))
	}
}

func TestAnErasureObeysTheHolds(t *testing.T) {
	b := compactedBroker(t, vfs.NewMem())
	b.cfg.DeleteRetention = 0
	l := b.open().log("t", 0)
	mustAppend(t, l, keyed(nowMs, []string{"a", "hidden", "b", "deleted", "b", "", "c", "live"}))
	l.MaybeIncrementHighWatermark(4)
	if err := l.CopyStart(1, false); err != nil {
		t.Fatal(err)
	}
	var reason retention.Reason
	b.Retainer().AddHolds(func(context.Context, []*Log) func(*Log) []retention.Hold {
		return func(*Log) []retention.Hold { return []retention.Hold{{Reason: reason}} }
	})
	for i, step := range []struct {
		hold retention.Reason
		want []int64
	}{
		{retention.UndoUnreadable, []int64{0, 1, 2, 3}},
		{retention.UnknownSettings, []int64{1, 2, 3}},
		{retention.ReplicaBehind, []int64{2, 3}},
		{retention.ReplicaBehind, []int64{2, 3}},
		{retention.BackupNotAdopted, []int64{3}},
	} {
		reason = step.hold
		b.Retainer().Erase(l, Erasure{AtMs: int64(i), Start: 1, End: 4, Recompacts: true})
		cleaner{b.Manager}.work(t.Context())
		if got := storedOffsets(t, l); !slices.Equal(got, step.want) {
			t.Fatalf("with the hold %s the segments have %v, want %v", reason, got, step.want)
		}
	}
}
