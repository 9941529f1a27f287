package commitlog

import (
	"slices"
	"testing"

	"klamm/internal/base/vfs"
	"klamm/internal/protocol/cluster"
)

func TestAPurgeTakesNoRecordOfALaterEpoch(t *testing.T) {
	w := newEndsBroker(t, vfs.NewMem())
	for i, c := range []struct {
		purge      cluster.Purge
		start, end int64
	}{
		{cluster.Purge{}, 0, 6},
		{cluster.Purge{Start: 2, Epoch: 1}, 2, 6},
		{cluster.Purge{Start: 5, Epoch: 0}, 0, 6},
		{cluster.Purge{Start: 5, Epoch: 1}, 3, 6},
		{cluster.Purge{Start: 9, Epoch: 3}, 3, 6},
		{cluster.Purge{Start: 5, Epoch: 4}, 5, 6},
		{cluster.Purge{Start: 9, Epoch: 5}, 9, 9},
	} {
		w.write(int32(i), 4, 3) // after three records of epoch 1
		l := w.log("t", int32(i))
		w.check(l.TakeStart(cluster.StoredStart{Purged: c.purge}))
		got := readAll(t, l, l.LogStartOffset())
		if !slices.Equal(got, offsets(c.start, c.end)) || l.LogEndOffset() != c.end {
			t.Errorf("after %+v the log has %v and ends at %d, want %d to %d", c.purge, got, l.LogEndOffset(), c.start, c.end)
		}
	}
}
