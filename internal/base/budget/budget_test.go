package budget

import (
	"context"
	"errors"
	"sync/atomic"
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

func TestOneConnectionLeavesRoomForTheOthers(t *testing.T) {
	b := New(300 * mib)
	greedy := b.Client("User:greedy")
	if got := takeAll(greedy, mib); got != 100*mib {
		t.Errorf("one connection took %d MiB of 300, want a third", got/mib)
	}
	for range 1000 {
		takeAll(b.Client("User:greedy"), mib)
	}
	if got := greedy.group.used.Load(); got > 201*mib+1000*little(300*mib) {
		t.Errorf("one client took %d MiB of 300 with 1,000 connections, want two thirds and a little each", got/mib)
	}
	if b.Used() > b.Max() {
		t.Errorf("%d bytes are used, more than %d", b.Used(), b.Max())
	}
}

func TestAClientBesideAGreedyOneGetsSmallAmounts(t *testing.T) {
	b := New(300 * mib)
	for range 50 {
		takeAll(b.Client("User:greedy"), mib)
	}
	if !b.Client("User:other").Take(64 << 10) {
		t.Error("a small request was refused beside 50 greedy connections")
	}
	if !b.Client("User:greedy").Take(64 << 10) {
		t.Error("a small request of another connection of the greedy client was refused")
	}
}

func TestStrangersShareASmallPart(t *testing.T) {
	b := New(170 * mib)
	for range 1000 {
		takeAll(b.Stranger(), 64<<10)
	}
	if got := b.Used(); got > 10*mib {
		t.Errorf("clients that have not logged in took %d MiB of 170, want a seventeenth", got/mib)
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

func TestStateLeavesHalfOfTheBudgetToRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := New(120 * mib)
		lend := func(client string) (n int) {
			for b.Lend(t.Context(), client, mib, time.Hour, nil, time.Millisecond) == nil {
				n++
			}
			return n
		}
		if greedy, other := lend("greedy"), lend("other"); greedy != 40 || other < 10 {
			t.Errorf("one client has %d MiB of state and another %d, of 60", greedy, other)
		}
		a := b.Client("third")
		if !a.Take(15 * mib) {
			t.Error("no memory for a request beside state")
		}
		a.Give(15 * mib)
		time.Sleep(2 * time.Hour)
		synctest.Wait()
		if b.Used() != 0 || len(b.state.Load().mu.clients) != 0 {
			t.Errorf("%d bytes are used after the state has gone", b.Used())
		}
	})
}

func TestStateCountsForAsLongAsItIsKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, checks := New(100<<20), new(atomic.Int32)
		isKept := func(answer func(bool)) {
			answer(checks.Add(1) < 3)
		}
		if err := b.Lend(t.Context(), "c", 5, time.Minute, isKept, 0); err != nil {
			t.Fatal(err)
		}
		time.Sleep(3*time.Minute - time.Second)
		if b.Used() != 5 || checks.Load() != 2 {
			t.Errorf("%d bytes are used after %d checks", b.Used(), checks.Load())
		}
		time.Sleep(2 * time.Second)
		if b.Used() != 0 || checks.Load() != 3 {
			t.Errorf("%d bytes are used after the last of %d checks", b.Used(), checks.Load())
		}
	})
}

// A client can open many connections, and begin a request of a few hundred kilobytes on each.
func TestManySmallRequestsOfOneClientLeaveRoomForOthers(t *testing.T) {
	const most = 1024 * mib
	b := New(most)
	for range most / (64 << 10) { // the default of max.connections
		a := b.Client("User:greedy")
		for n := int64(mib); n >= 1<<10; n /= 2 {
			a.Take(n)
		}
	}
	if !b.Client("User:other").Take(mib) {
		t.Errorf("one client has %d MiB of %d, and another gets no memory for a batch", b.Used()/mib, most/mib)
	}
}
