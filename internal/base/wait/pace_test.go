package wait

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestPacedWorkGetsItsShareOfTheTime(t *testing.T) {
	for _, tc := range []struct {
		share      float64
		step, want time.Duration
	}{
		{0.25, 100 * time.Microsecond, 4 * time.Second},
		{0.5, 10 * time.Millisecond, 2 * time.Second},
		{0.25, time.Second, time.Second + pacePauseMax},
		{2, time.Millisecond, time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			pace, began := NewPace(tc.share), time.Now()
			for range time.Second / tc.step {
				time.Sleep(tc.step) // simulated time
				pace.Pause(t.Context())
			}
			if got := time.Since(began); got != tc.want {
				t.Errorf("%+v: a second of work takes %v", tc, got)
			}
		})
	}
}

func TestLaterPausesMakeUpForOneThatWasTooLong(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pace, began := NewPace(0.8), time.Now()
		pace.overslept = 600 * time.Microsecond // simulated timers are never late
		for range 4 {
			time.Sleep(time.Millisecond) // simulated time, which stands for a step of the work
			pace.Pause(t.Context())
		}
		if got, want := time.Since(began), 5*time.Millisecond-600*time.Microsecond; got != want {
			t.Errorf("the work takes %v, want %v", got, want)
		}
	})
}
