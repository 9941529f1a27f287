package wait

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
)

func TestClientsTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		turns := NewTurns(1)
		if !turns.Take(t.Context(), "first") {
			t.Fatal("a free turn is not given")
		}
		var order []string
		enter := func(name string) {
			go func() {
				if turns.Take(context.Background(), name) {
					order = append(order, name) // one at a time
					turns.Give()
				}
			}()
			synctest.Wait()
		}
		for range 5 {
			enter("greedy")
		}
		enter("modest")
		enter("other")
		gone, leave := context.WithCancel(t.Context())
		go turns.Take(gone, "gone")
		synctest.Wait()
		leave()
		synctest.Wait()
		turns.Give()
		synctest.Wait()
		want := []string{"greedy", "modest", "other", "greedy", "greedy", "greedy", "greedy"}
		if !slices.Equal(order, want) {
			t.Errorf("turns were taken by %v, want %v", order, want)
		}
		if turns.free != 1 || turns.Wanted() || !turns.waiting.Empty() || len(turns.waiting.byName) != 0 {
			t.Errorf("%d turns are free, %d clients are kept", turns.free, len(turns.waiting.byName))
		}
	})
}
