package commitlog

import (
	"testing"

	"klamm/internal/base/vfs"
)

func TestALogDoesNotVouchForTombstonesOfAnotherLogOrProcess(t *testing.T) {
	w := newEndsBroker(t, vfs.NewMem())
	copyBatch := func(base, wantKnownFrom int64) {
		t.Helper()
		_, err := w.log("t", 0).AppendAsFollower(batchOf(1, 10, nowMs, at(base, 1)))
		w.check(err)
		if _, knownFrom := w.log("t", 0).RemovedTombstones(); knownFrom != wantKnownFrom {
			t.Errorf("after offset %d, tombstones are known from %d on, want %d", base, knownFrom, wantKnownFrom)
		}
	}
	copyBatch(3, 0)
	copyBatch(6, 7)
	copyBatch(7, 7)
	w.close()
	w.start()
	copyBatch(8, 8)
}
