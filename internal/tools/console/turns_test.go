package console

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

func TestAVisitorWithManySlowPagesLeavesPlacesToOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, end := newPageTurns(), make(chan struct{})
		var running, refused atomic.Int32
		open := func(name string, pages int) {
			for range pages {
				go func() {
					ctx, cancel := context.WithTimeout(t.Context(), pageTimeout)
					defer cancel()
					if errors.Is(p.run(ctx, name, func() { running.Add(1); <-end }), errBusy) {
						refused.Add(1)
					}
				}()
			}
			synctest.Wait()
		}
		open("greedy", 20)
		open("mira", 1)
		if n := running.Load(); n != pagesOfOneMax+1 {
			t.Errorf("%d pages of two visitors are in work", n)
		}
		open("third", 20)
		open("fourth", 20)
		if n := running.Load(); n != pagesMax {
			t.Errorf("%d pages of four visitors are in work", n)
		}
		late, cancel := context.WithTimeout(t.Context(), 2*pageTimeout)
		defer cancel()
		<-late.Done()
		close(end)
		synctest.Wait()
		if n := refused.Load(); n != 61-pagesMax {
			t.Errorf("%d pages were refused", n)
		}
	})
}
