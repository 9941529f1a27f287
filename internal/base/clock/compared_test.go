package clock

import (
	"testing"
	"testing/synctest"
	"time"
)

const day = 24 * time.Hour

func skewed(by *time.Duration, doubt time.Duration) *Compared {
	wall := func() int64 { return time.Now().Add(*by).UnixMilli() }
	return NewCompared(Local{wall, doubt}, time.Time{}, func(time.Duration) {})
}

func readings(skews ...time.Duration) (all []Reading) {
	for _, by := range skews {
		all = append(all, skewed(&by, 0).Read())
	}
	return all
}

func skewOf(ms int64) time.Duration { return time.Until(time.UnixMilli(ms)).Round(time.Second) }

func TestTheEarliestClockDeletesAndMostClocksStamp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, tc := range []struct {
			own        time.Duration
			others     []Reading
			age, stamp time.Duration
		}{
			{day, nil, day, day},
			{day, readings(0, 0), 0, 0},
			{-day, readings(0, 0), -day, 0},
			{0, readings(-day, 0), -day, 0},
			{0, readings(day, 0), 0, 0},
			{0, readings(day), 0, 0},
			{0, readings(day, day, 0), 0, 0},
			{time.Second, readings(0, 0), 0, time.Second},
		} {
			c := skewed(&tc.own, 0)
			c.Compare(tc.others, 0)
			<-time.After(2 * day)
			if age, stamp := skewOf(c.Millis()), skewOf(c.Stamp()); age != tc.age || stamp != tc.stamp {
				t.Errorf("%+v: age %v, stamp %v", tc, age, stamp)
			}
		}
		if ms := skewed(new(day), Unknown).Millis(); ms != 0 {
			t.Errorf("a clock that was never compared shows %d", ms)
		}
	})
}

func TestAJumpCountsEarlyOnlyIfTheOthersHaveNotJumped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var by time.Duration
		c, other := skewed(&by, 0), skewed(&by, 0)
		want := func(when string, jump, age time.Duration) {
			if c.Read().Jump != jump || skewOf(c.Millis()) != age {
				t.Errorf("%s: jump %v, age %v", when, c.Read().Jump, skewOf(c.Millis()))
			}
		}
		by = day
		want("forward", day, 0)
		by = 0
		want("taken back", 0, 0)
		by = -day
		want("back", -day, -day)
		<-time.After(day)
		want("a day later", 0, -day)
		other.Read()
		by = 0
		c.Compare([]Reading{other.Read()}, 0)
		want("both have jumped", day, -day)
		c.Compare(readings(0), 0)
		want("confirmed", 0, 0)
	})
}

func TestAJumpInTheHourAfterAStartWaitsForADay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var by time.Duration
		c := NewCompared(skewed(&by, 0).own.local, time.Now().Add(-time.Hour), func(time.Duration) {})
		by = day
		c.Read()
		<-time.After(2 * time.Hour)
		if c.Read().Jump != day || skewOf(c.Millis()) != -time.Hour {
			t.Errorf("jump %v, age %v", c.Read().Jump, skewOf(c.Millis()))
		}
	})
}
