package commitlog

import (
	"testing"

	"klamm/internal/base/vfs"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/logfile"
)

func TestMarkersAreNoRecordsEvenAfterTheirRemoval(t *testing.T) {
	b := newBroker(t).open()
	l := b.log("t", 0)
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	wantCount := func(from, to int64, batches int, want int64, wantExact bool) {
		t.Helper()
		l.MaybeIncrementHighWatermark(l.LogEndOffset())
		if n, exact := l.CountRecords(t.Context(), from, to, batches); n != want || exact != wantExact {
			t.Errorf("from %d to %d: %d records, exact %t; want %d, %t", from, to, n, exact, want, wantExact)
		}
	}
	removeAll := func() {
		l.MaybeIncrementHighWatermark(l.LogEndOffset())
		l.lockSegments()
		defer l.unlockSegments()
		check(l.deleteOldest(l.Segments()))
	}
	mustAppend(t, l, batchOf(5, 1, 1, transactional(1, 0, 0)))
	mustAppend(t, l, batchOf(5, 1, 1, transactional(2, 0, 0)))
	marker(t, l, 1, record.Commit)
	wantCount(0, 11, 3, 10, true)
	wantCount(3, 7, 3, 4, true)
	wantCount(0, 11, 2, 11, false)
	wantCount(10, 12, 3, 2, false)

	removeAll()
	marker(t, l, 2, record.Commit)
	wantCount(10, 12, 3, 0, true)
	removeAll()
	b.close()
	l = b.open().log("t", 0)
	wantCount(10, 12, 3, 0, true)
	wantCount(9, 12, 3, 1, false)

	check(l.TruncateFullyAndStartAt(10)) // records take the offsets of the markers
	mustAppend(t, l, batchOf(2, 1, 1))
	removeAll()
	wantCount(10, 12, 3, 2, false)

	damaged := logfile.EncodeRemovedMarkers(11, 12)
	damaged[3] = '0'
	check(vfs.WriteFile(l.dir.fs, l.path(logfile.RemovedMarkers), damaged))
	wantCount(10, 12, 3, 2, false)
}
