// Package clock measures time that is kept as a number. The wall clock can be set by hours at any moment, in both
// directions, so the difference of two of its readings is no duration. Numbers of this package are: they follow the
// monotonic clock, as time.Time values do that come from time.Now.
package clock

import (
	"math"
	"time"
)

// origin is long before any time that a process can see, so that every reading is above 0 and 0 can stand for none.
var origin = time.Now().Add(-100 * 365 * 24 * time.Hour)

// Nanos returns the nanoseconds since a moment that is fixed for the process. It is above 0 and never goes back.
func Nanos() int64 { return int64(time.Since(origin)) }

// NanosAt returns the value of Nanos at t, which must come from time.Now.
func NanosAt(t time.Time) int64 { return int64(t.Sub(origin)) }

// Millis returns the milliseconds since the same moment.
func Millis() int64 { return time.Since(origin).Milliseconds() }

// Steady is a clock that shows the time of day when it is made and follows the monotonic clock from then on: it does
// not notice that somebody sets the wall clock. The zero value is not ready for use, see NewSteady.
type Steady struct {
	local  Local
	base   time.Time
	skewMs int64 // from base to the wall clock at that time
}

// NewSteady returns a clock that starts at the present time of day.
func NewSteady() Steady { return NewSteadyOf(nil) }

// NewSteadyOf is NewSteady with another wall clock; see Local.Wall.
func NewSteadyOf(wall func() int64) Steady {
	local, now := Local{Wall: wall}, time.Now()
	return Steady{local, now, local.wallAt(now) - now.UnixMilli()}
}

// Millis returns the clock's time in milliseconds since 1970.
func (s Steady) Millis() int64 { return s.millisAfter(time.Since(s.base)) }

func (s Steady) millisAfter(d time.Duration) int64 {
	return s.base.UnixMilli() + s.skewMs + d.Milliseconds()
}

// Shift returns how far the wall clock was moved since the clock was made, in milliseconds. It is 0 for corrections of
// less than a second.
func (s Steady) Shift() int64 {
	now := time.Now()
	if by := s.local.wallAt(now) - s.millisAfter(now.Sub(s.base)); by <= -1000 || by >= 1000 {
		return by
	}
	return 0
}

// Wall translates a time of this clock to the wall clock as it is now, for people and other machines.
func (s Steady) Wall(ms int64) int64 {
	return Add(Add(ms, -s.Millis()), s.local.wallAt(time.Now()))
}

// Add returns the sum of times or durations. It stops at the ends of the range instead of overflowing, because settings
// use the largest value for "forever".
func Add[T ~int64](a, b T) T {
	switch sum := a + b; {
	case b > 0 && sum < a:
		return math.MaxInt64
	case b < 0 && sum > a:
		return math.MinInt64
	default:
		return sum
	}
}

// Times returns n times a duration, or the longest one if that overflows. Neither may be negative.
func Times(n int, d time.Duration) time.Duration {
	if n > 0 && d > math.MaxInt64/time.Duration(n) {
		return math.MaxInt64
	}
	return time.Duration(n) * d
}
