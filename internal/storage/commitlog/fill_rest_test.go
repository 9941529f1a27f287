package commitlog

import (
	"errors"
	"slices"
	"testing"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
)

// backupOfSegmented returns the batches of segmented's log that begin below an offset, and their end.
func backupOfSegmented(t *testing.T, below int64) (batches []byte, end int64) {
	b, _ := segmented(t)
	err := (&Staged{l: b.open().returned("t", 0)}).Scan(func(batch []byte) error {
		h, err := record.ParseHeader(batch)
		if h.BaseOffset < below {
			batches, end = append(batches, batch...), h.NextOffset()
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return batches, end
}

func beginFill(t *testing.T, l *Log, rest *Rest) *Filling {
	f, err := Fill(l, Staging{Start: DeletedBelow(l)}, Continue, rest, func(step func() error) error { return step() })
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func TestTheRecordsAfterTheBackupOutlastAPowerCutDuringAFill(t *testing.T) {
	withLostSegment(t, func(t *testing.T, b *broker, from, to int64) {
		l := b.returned("t", 0)
		end := l.LogEndOffset()
		batches, copied := backupOfSegmented(t, to+5)
		beginFill(t, l, RestFrom(l, copied))
		l = b.powerCut(uint64(from)).open().returned("t", 0)
		rest, err := SavedRest(l)
		if r := l.Report(); err != nil || r.End != end || r.Missing < cluster.AllMissing {
			t.Fatalf("it reports %v: %v", r, err)
		}
		f := beginFill(t, l, rest)
		if err := errors.Join(f.Append(t.Context(), batches), f.Finish(t.Context(), copied)); err != nil {
			t.Fatal(err)
		}
		l = b.powerCut(uint64(to)).open().returned("t", 0)
		if got := readAll(t, l, 0); !slices.Equal(got, offsets(0, end)) || l.HasLostSegments() {
			t.Errorf("records %v, holes %v", got, l.Holes())
		}
	})
}

func TestThePartOfAHoleThatTheBackupLacksStaysLost(t *testing.T) {
	b, bases := segmented(t)
	removeSegment(t, b, bases[1])
	l := b.open().returned("t", 0)
	batches, copied := backupOfSegmented(t, bases[1]+5)
	want := append(offsets(0, copied), offsets(bases[2], l.LogEndOffset())...)
	f := beginFill(t, l, RestFrom(l, copied))
	if err := errors.Join(f.Append(t.Context(), batches), f.Finish(t.Context(), copied)); err != nil {
		t.Fatal(err)
	}
	l = b.kill().open().returned("t", 0)
	holes := []cluster.OffsetRange{{From: copied, To: bases[2]}}
	if got := readAll(t, l, 0); !slices.Equal(got, want) || !slices.Equal(l.Holes(), holes) {
		t.Errorf("records %v, holes %v", got, l.Holes())
	}
}

func TestAnElectionDuringAFillSetsTheRecordsAfterTheBackupAside(t *testing.T) {
	b, bases := segmented(t)
	removeSegment(t, b, bases[1])
	l := b.open().returned("t", 0)
	rest := RestFrom(l, bases[3])
	beginFill(t, l, rest)
	if err := b.SetComplete([]*Log{l}); err != nil {
		t.Fatal(err)
	}
	isRest := func(a *SetAside) bool { return a.Offset == rest.From && int64(a.Records) == rest.End-rest.From }
	if !slices.ContainsFunc(b.SetAside(), isRest) {
		t.Errorf("the records from %d to %d are not set aside", rest.From, rest.End)
	}
}

// The backup may have the same records, and the election after a fill reports what is lost.
func TestAFillReportsNoLossForWhatItTruncates(t *testing.T) {
	b, bases := segmented(t)
	l := b.open().returned("t", 0)
	l.MaybeIncrementHighWatermark(l.LogEndOffset())
	if err := beginFill(t, l, nil).join(bases[1]); err != nil {
		t.Fatal(err)
	}
	if len(b.SetAside()) != 1 || len(b.AcknowledgedCuts()) > 0 {
		t.Errorf("%d sets are kept, with the losses %v", len(b.SetAside()), b.AcknowledgedCuts())
	}
}
