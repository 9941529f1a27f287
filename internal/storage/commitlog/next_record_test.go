package commitlog

import (
	"testing"

	"klamm/internal/protocol/record"
)

func TestNextRecordPassesWhatAConsumerDoesNotGet(t *testing.T) {
	l := newBroker(t).open().log("t", 0)
	compacted := record.NewBuilder(record.BuilderOptions{})
	for _, offset := range []int64{0, 3} {
		compacted.AppendAt(offset, 1, []byte("key"), nil)
	}
	batch, err := compacted.Build()
	if err == nil {
		_, err = l.AppendAsFollower(batch)
	}
	if err != nil {
		t.Fatal(err)
	}
	mustAppend(t, l, batchOf(2, 1, 1, transactional(1, 0, 0))) // 4 and 5
	marker(t, l, 1, record.Abort)
	mustAppend(t, l, batchOf(2, 1, 1, transactional(1, 0, 2))) // 7 and 8
	marker(t, l, 1, record.Commit)
	mustAppend(t, l, batchOf(1, 1, 1, transactional(2, 0, 0))) // 10 stays open
	l.MaybeIncrementHighWatermark(l.LogEndOffset())
	for from, want := range []int64{0, 3, 3, 3, 7, 7, 7, 7, 8, 10, 10, 11} {
		at, isRecord, err := l.NextRecord(t.Context(), int64(from), TxnCommitted)
		if at != want || isRecord != (want < 10) || err != nil {
			t.Errorf("from %d: %d, %t, %v; want %d", from, at, isRecord, err, want)
		}
	}
	if at, isRecord, err := l.NextRecord(t.Context(), 9, HighWatermark); at != 10 || !isRecord || err != nil {
		t.Errorf("with uncommitted records: %d, %t, %v", at, isRecord, err)
	}
	if _, _, err := l.NextRecord(t.Context(), 12, TxnCommitted); err == nil {
		t.Error("no error beyond the end")
	}
}
