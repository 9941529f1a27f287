package clock

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestASteadyClockStartsAtTheTimeOfDayAndCountsDurations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now().UnixMilli()
		s, nanos, millis := NewSteady(), Nanos(), Millis()
		time.Sleep(time.Hour) // advances synctest's clock
		if got, want := s.Millis(), began+time.Hour.Milliseconds(); got != want {
			t.Errorf("after an hour it shows %d, want %d", got, want)
		}
		if got := time.Duration(Nanos() - nanos); got != time.Hour {
			t.Errorf("Nanos measures %v", got)
		}
		if got := Millis() - millis; got != time.Hour.Milliseconds() {
			t.Errorf("Millis measures %d ms", got)
		}
	})
}

// A clock whose start was read an hour off the true time of day stands for one after which the wall clock was set.
func TestTimesAreShownByTheWallClockOfNow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := Steady{base: time.Now().Add(time.Hour)}
		time.Sleep(2 * time.Hour) // advances synctest's clock
		tenMinutesAgo := s.Millis() - (10 * time.Minute).Milliseconds()
		if got, want := s.Wall(tenMinutesAgo), time.Now().Add(-10*time.Minute).UnixMilli(); got != want {
			t.Errorf("ten minutes ago is shown as %v, want %v", time.UnixMilli(got), time.UnixMilli(want))
		}
	})
}

func TestASettledClockFollowsAStepForwardOnlyAfterADay(t *testing.T) {
	steps := 0
	s := NewSettled(time.Time{}, func(time.Duration) { steps++ })
	start, wrong := s.base, int64(0) // wrong is the error of the wall clock
	show := func(after time.Duration) int64 {
		return s.at(start.Add(after), start.Add(after).UnixMilli()+wrong) - start.UnixMilli()
	}
	for _, c := range []struct {
		name        string
		after       time.Duration
		wrong, want time.Duration
	}{
		{"a small correction", time.Hour, 10 * time.Second, time.Hour + 10*time.Second},
		{"ten hours ahead", 2 * time.Hour, 10 * time.Hour, 2*time.Hour + 10*time.Second},
		{"still ahead", 25 * time.Hour, 10 * time.Hour, 25*time.Hour + 10*time.Second},
		{"correct again", 26 * time.Hour, 0, 26 * time.Hour},
		{"an hour behind", 27 * time.Hour, -time.Hour, 26 * time.Hour},
		{"ahead again", 28 * time.Hour, time.Hour, 27 * time.Hour},
		{"ahead for a day", 52 * time.Hour, time.Hour, 53 * time.Hour},
	} {
		wrong = c.wrong.Milliseconds()
		if got := time.Duration(show(c.after)) * time.Millisecond; got != c.want {
			t.Errorf("%s: it shows %v, want %v", c.name, got, c.want)
		}
	}
	if steps != 2 {
		t.Errorf("%d steps were reported", steps)
	}
}

func TestASettledClockDoubtsTheTimeOfDayForAnHourAfterTheStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		last := time.Now()
		time.Sleep(10 * time.Hour) // the process was off, or the clock is wrong
		s := NewSettled(last, func(time.Duration) { t.Error("it reports a step") })
		for _, c := range []struct{ after, want time.Duration }{{0, 0}, {50 * time.Minute, 50 * time.Minute}, {20 * time.Minute, 11*time.Hour + 10*time.Minute}} {
			time.Sleep(c.after) // advances synctest's clock
			if got := time.Duration(s.Millis()-last.UnixMilli()) * time.Millisecond; got != c.want {
				t.Errorf("it shows %v, want %v", got, c.want)
			}
		}
		now := time.Now()
		if s := NewSettled(now.Add(time.Hour), nil); s.Millis() != now.UnixMilli() {
			t.Error("it does not begin at the time of day after a clock that was ahead")
		}
	})
}

func TestTheSleepOfAMachineIsNoStepOfItsClock(t *testing.T) {
	var steps []time.Duration
	s := NewSettled(time.Time{}, func(step time.Duration) { steps = append(steps, step) })
	start, slept := s.base, time.Duration(0)
	s.sleep, s.slept = func() time.Duration { return slept }, 0
	show := func(wrong time.Duration) time.Duration {
		return time.Duration(s.at(start, start.Add(slept+wrong).UnixMilli())-start.UnixMilli()) * time.Millisecond
	}
	for _, sleep := range []time.Duration{30 * time.Second, 8 * time.Hour} {
		slept += sleep
		if got := show(0); got != slept || steps != nil {
			t.Errorf("after a sleep of %v it shows %v, and has reported the steps %v", slept, got, steps)
		}
	}
	slept += time.Hour
	if got := show(2 * time.Hour); got != slept || len(steps) != 1 || steps[0] != 2*time.Hour {
		t.Errorf("after a sleep of %v and a step it shows %v, and has reported the steps %v", slept, got, steps)
	}
}
