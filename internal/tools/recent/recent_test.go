package recent

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestACallerGetsTheErrorOfTheRequestThatItWaitedFor(t *testing.T) {
	silent := errors.New("the controller does not answer")
	for afterTheCall, want := range map[time.Duration]error{time.Hour: silent, -time.Hour: context.DeadlineExceeded} {
		r := Answer[int]{err: silent, failedAt: time.Now().Add(afterTheCall)}
		if _, err := r.Get(time.Second, func() (int, error) { return 0, context.DeadlineExceeded }); err != want {
			t.Errorf("after a failure at %v: %v", afterTheCall, err)
		}
	}
}

type idleHold struct{}

func (idleHold) Seal() error { return nil }
func (idleHold) Share()      {}
func (idleHold) Release()    {}

func TestACountedAnswerIsFreedWhenItIsOld(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r Answer[[]int]
		r.CountIn(func() Hold { return idleHold{} })
		_, _ = r.Get(time.Second, func() ([]int, error) { return make([]int, 1), nil })
		time.Sleep(time.Minute) // advances synctest's clock
		if synctest.Wait(); r.value != nil {
			t.Error("the old answer is kept")
		}
	})
}
