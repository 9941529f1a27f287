package clock

import (
	"sync"
	"time"
)

const (
	// settledSlack is the largest step forward of the wall clock that counts at once. Time servers correct a clock in
	// smaller steps.
	settledSlack = time.Minute
	// settledAfter is how long a larger step must last before it counts. A person has that time to notice a wrong clock.
	settledAfter = 24 * time.Hour
	// settledAtStart is the same for the time between the last run of the process and this one. It usually is no error:
	// the process was off. But a machine may start with a wrong clock, which a time server corrects soon.
	settledAtStart = time.Hour
)

// Settled is a clock for deletions by age, which cannot be undone. It shows the time of day. But if the wall clock is
// set forward, Settled continues without that step for a day. Otherwise a clock that was wrong for a moment would
// delete all records that are younger than the retention time. A clock that is set back only delays deletions. It is
// safe for concurrent use.
type Settled struct {
	// onStep is called when the wall clock was set forward.
	onStep func(step time.Duration)
	local  Local

	mu   sync.Mutex
	base time.Time // when the wall clock showed wall; only its monotonic reading is used
	wall int64
	gap  time.Duration // between the last run and this one, while it does not count

	sleep func() time.Duration // see sleepTime
	slept time.Duration        // its last result, which wall includes

	jump     time.Duration // the last large step in either direction, unless it was taken back or counts
	jumpedAt time.Time
}

// NewSettled returns a clock that begins at the present time of day. If that is long after last, the latest time that
// the wall clock is known to have shown before, it begins at last and continues there for an hour. A zero last is
// unknown. onStep is called after each large step forward of the wall clock since then, and must not use the clock.
func NewSettled(last time.Time, onStep func(step time.Duration)) *Settled {
	return newSettled(Local{}, last, onStep)
}

func newSettled(local Local, last time.Time, onStep func(step time.Duration)) *Settled {
	now := time.Now()
	s := &Settled{onStep: onStep, local: local, base: now, wall: local.wallAt(now), sleep: sleepTime, slept: sleepTime()}
	if !last.IsZero() && s.wall-last.UnixMilli() > settledSlack.Milliseconds() {
		s.wall, s.gap = last.UnixMilli(), time.UnixMilli(s.wall).Sub(last)
	}
	return s
}

// Millis returns the clock's time in milliseconds since 1970. It must be called at least every few hours.
func (s *Settled) Millis() int64 {
	now := time.Now()
	return s.at(now, s.local.wallAt(now))
}

// at returns the time at a moment at which the wall clock shows wall.
func (s *Settled) at(now time.Time, wall int64) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	expected := s.expectedLocked(now, wall)
	step := time.Duration(wall-expected) * time.Millisecond
	switch {
	case step < -settledSlack:
		s.jump, s.jumpedAt = step, now
	case step <= settledSlack:
		s.jump = min(s.jump, 0)
	case step <= s.gap+settledSlack:
		s.jump = 0
		if now.Sub(s.base) < settledAtStart {
			return expected
		}
	case s.jump <= 0:
		s.jump, s.jumpedAt = step-s.gap, now
		s.onStep(s.jump)
		return expected
	case now.Sub(s.jumpedAt) < settledAfter:
		return expected
	default:
		s.jump = 0
	}
	s.base, s.wall, s.gap = now, wall, 0
	return wall
}

// expectedLocked returns what the wall clock shows unless it was set. The monotonic clock stands still while a laptop
// sleeps, so it asks the system for that time if the wall clock is ahead.
func (s *Settled) expectedLocked(now time.Time, wall int64) int64 {
	expected := s.wall + now.Sub(s.base).Milliseconds()
	if wall-expected < time.Second.Milliseconds() {
		return expected
	}
	slept := (s.sleep() - s.slept).Truncate(time.Second) // two readings differ a little without any sleep
	if slept <= 0 {
		return expected
	}
	s.slept += slept
	s.wall += slept.Milliseconds()
	return expected + slept.Milliseconds()
}

// accept takes the wall clock for right.
func (s *Settled) accept(now time.Time, wall int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.base, s.wall, s.gap, s.jump = now, wall, 0, 0
}

func (s *Settled) lastJump() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.jumpedAt) >= settledAfter {
		return 0
	}
	return s.jump
}
