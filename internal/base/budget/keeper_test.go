package budget

import (
	"errors"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"
)

// fill lends groups to a client until it has to wait, and returns them.
func fill(t *testing.T, b *Budget, client string, first int) (items []Item) {
	for i := first; ; i++ {
		item := GroupItem(strconv.Itoa(i))
		if b.Lend(t.Context(), client, int64(item.Bytes), time.Hour, nil, time.Second) != nil {
			return items
		}
		items = append(items, item)
	}
}

func TestRestartsDoNotLetAClientAddTheSameAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const most, restarts = 64 << 20, 10
		var stored []Item
		var b *Budget
		for range restarts {
			b = New(most)
			b.Keeper().Count(slices.Values(stored), 0)
			stored = append(stored, fill(t, b, "greedy", len(stored))...)
		}
		if limit := int64(most/stateShare + restarts*littleMin); b.Used() > limit || b.Used() < most/3 {
			t.Errorf("%d bytes are in use, and the limit is %d", b.Used(), limit)
		}
	})
}

func TestMoreLoadedStateThanMemoryLeavesRoomForRequestsAndSmallClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const most = 64 << 20
		b := New(most)
		keeper := b.Keeper()
		keeper.Count(slices.Values([]Item{}), 2*most)
		if b.Used() != 2*most || !b.Client("a").Take(most/8) {
			t.Errorf("a request gets no memory, or %d bytes count", b.Used())
		}
		if err := b.Lend(t.Context(), "a", 10<<10, time.Hour, nil, time.Second); err != nil {
			t.Errorf("a little state: %v", err)
		}
		if err := b.Lend(t.Context(), "a", 1<<20, time.Hour, nil, time.Second); !errors.Is(err, ErrFull) {
			t.Errorf("much state: %v", err)
		}
		lent := make(chan error)
		go func() { lent <- b.Lend(t.Context(), "a", 1<<20, time.Hour, nil, time.Minute) }()
		if synctest.Wait(); b.Waiting() != 1 || b.Stalls() != 2 {
			t.Errorf("%d clients wait, after %d stalls", b.Waiting(), b.Stalls())
		}
		keeper.Close()
		if err := <-lent; err != nil {
			t.Errorf("after the state has gone: %v", err)
		}
	})
}

func TestAKeeperLeavesTheItemsOfClientsAlone(t *testing.T) {
	b := New(1 << 20)
	charged, loaded := GroupItem("charged"), GroupItem("loaded")
	b.Ledger().Mark(charged)
	keeper := b.Keeper()
	for range 2 {
		if keeper.Count(slices.Values([]Item{charged, loaded, loaded}), 0); b.Used() != int64(loaded.Bytes) {
			t.Errorf("%d bytes count, want %d", b.Used(), loaded.Bytes)
		}
	}
	keeper.Close()
	if added := b.Ledger().Mark(charged, loaded); b.Used() != 0 || !slices.Equal(added, []int{1}) {
		t.Errorf("%d bytes count, and the items %v were not marked", b.Used(), added)
	}
}
