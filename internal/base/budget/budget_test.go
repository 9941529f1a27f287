package budget

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

const mib = 1 << 20

func takeAll(a *Account, step int64) (taken int64) {
	for a.Take(step) {
		taken += step
	}
	return taken
}

func TestOneConnectionMayUseAllButTheReserve(t *testing.T) {
	b := New(320 * mib)
	if got := takeAll(b.Connection("User:greedy"), mib); got != 280*mib {
		t.Errorf("one connection took %d MiB of 320, want seven eighths", got/mib)
	}
	if got := takeAll(b.Connection("User:other"), mib); got != 20*mib {
		t.Errorf("another client took %d MiB, want a sixteenth", got/mib)
	}
}

func TestOneConnectionAtATimeMayOverdrawTheBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := New(320 * mib)
		first, second, small := b.Connection("a"), b.Connection("a"), b.Connection("b")
		first.Add(140 * mib)
		second.Add(140 * mib)
		for range 2 {
			if err := first.WaitBeside(t.Context(), 50*mib, first.Used(), 0); err != nil {
				t.Fatal(err)
			}
		}
		if !small.Take(mib) {
			t.Error("the overdraft has used up the reserve")
		}
		order := make(chan *Account, 2)
		for _, a := range []*Account{second, small} {
			go func() {
				_ = a.WaitBeside(t.Context(), 50*mib, a.Used(), time.Hour)
				order <- a
			}()
			synctest.Wait()
		}
		if b.Waiting() != 2 {
			t.Errorf("%d wait, want 2", b.Waiting())
		}
		first.Give(100 * mib)
		if synctest.Wait(); len(order) != 1 || <-order != small {
			t.Error("the smaller client is not the only next one")
		}
		small.Give(small.Used())
		<-order
	})
}

func TestAClientBesideAGreedyOneGetsSmallAmounts(t *testing.T) {
	b := New(300 * mib)
	for range 50 {
		takeAll(b.Connection("User:greedy"), mib)
	}
	if !b.Client("User:other").Take(64 << 10) {
		t.Error("a small request was refused beside 50 greedy connections")
	}
	if !b.Connection("User:greedy").Take(64 << 10) {
		t.Error("a small request of another connection of the greedy client was refused")
	}
}

func TestStrangersShareASmallPart(t *testing.T) {
	b := New(160 * mib)
	for range 1000 {
		takeAll(b.Stranger(), 64<<10)
	}
	if got := b.Used(); got > 10*mib {
		t.Errorf("clients that have not logged in took %d MiB of 160, want a sixteenth", got/mib)
	}
	if !b.Stranger().Take(1 << 10) {
		t.Error("a client cannot send the few bytes of a log-in beside others")
	}
}

func TestWaitingEndsWhenMemoryIsGivenBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := New(30 * mib)
		greedy, other := b.Client("a"), b.Client("b")
		greedy.Add(30 * mib)
		done := make(chan error, 1)
		go func() { done <- other.Wait(context.Background(), mib, time.Minute) }()
		synctest.Wait()
		if b.Waiting() != 1 {
			t.Fatalf("%d accounts wait, want 1", b.Waiting())
		}
		greedy.Give(30 * mib)
		synctest.Wait()
		select {
		case err := <-done:
			if err != nil {
				t.Error(err)
			}
		default:
			t.Error("still waiting with the whole budget free")
		}
		if b.Used() != mib || b.Waiting() != 0 || b.Stalls() != 1 {
			t.Errorf("used %d, waiting %d, stalls %d", b.Used(), b.Waiting(), b.Stalls())
		}
	})
}

func TestWaitingEndsByTimeContextOrImpossibility(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := New(30 * mib)
		b.Client("a").Add(30 * mib)
		a := b.Client("b")
		if err := a.Wait(context.Background(), mib, time.Second); !errors.Is(err, ErrFull) {
			t.Errorf("after the timeout: %v", err)
		}
		if err := a.Wait(context.Background(), 20*mib, time.Hour); !errors.Is(err, ErrTooMuch) {
			t.Errorf("for two thirds of the budget: %v", err)
		}
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		if err := a.Wait(ctx, mib, time.Hour); !errors.Is(err, context.Canceled) {
			t.Errorf("without a connection: %v", err)
		}
		if a.Used() != 0 {
			t.Errorf("%d bytes were taken by waits that failed", a.Used())
		}
	})
}

func TestClosedClientsAreForgotten(t *testing.T) {
	b := New(mib)
	first, second := b.Client("a"), b.Client("a")
	first.Take(100)
	first.Close()
	second.Close()
	first.Give(100)
	if len(b.mu.clients) != 0 || b.Used() != 0 {
		t.Errorf("%d clients are known and %d bytes used after all have gone", len(b.mu.clients), b.Used())
	}
}

func BenchmarkTakeAndGive(b *testing.B) {
	budget := New(1 << 30)
	b.RunParallel(func(pb *testing.PB) {
		a := budget.Client("a")
		for pb.Next() {
			a.Take(1000)
			a.Give(1000)
		}
	})
}

// A client can open many connections, and begin a request of a few hundred kilobytes on each.
func TestManySmallRequestsOfOneClientLeaveRoomForOthers(t *testing.T) {
	const most = 1024 * mib
	b := New(most)
	for range 10_000 {
		a := b.Connection("User:greedy")
		for n := int64(mib); n >= 1<<10; n /= 2 {
			a.Take(n)
		}
	}
	if !b.Client("User:other").Take(mib) {
		t.Errorf("one client has %d MiB of %d, and another gets no memory for a batch", b.Used()/mib, most/mib)
	}
}
