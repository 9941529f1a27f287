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

	mu    sync.Mutex
	base  time.Time // when the wall clock showed wall; only its monotonic reading is used
	wall  int64
	since time.Time // of the step that does not count yet; zero if there is none
}

// NewSettled returns a clock that begins at the present time of day. If that is long after last, the latest time that
// the wall clock is known to have shown before, it begins at last and continues there for an hour. A zero last is
// unknown. onStep is called after each large step forward of the wall clock since then, and must not use the clock.
func NewSettled(last time.Time, onStep func(step time.Duration)) *Settled {
	now := time.Now()
	s := &Settled{onStep: onStep, base: now, wall: now.UnixMilli()}
	if !last.IsZero() && now.UnixMilli()-last.UnixMilli() > settledSlack.Milliseconds() {
		s.wall, s.since = last.UnixMilli(), now.Add(settledAtStart-settledAfter)
	}
	return s
}

// Millis returns the clock's time in milliseconds since 1970. It must be called at least every few hours.
func (s *Settled) Millis() int64 {
	now := time.Now()
	return s.at(now, now.UnixMilli())
}

// at returns the time at a moment at which the wall clock shows wall.
func (s *Settled) at(now time.Time, wall int64) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	expected := s.wall + now.Sub(s.base).Milliseconds()
	step := time.Duration(wall-expected) * time.Millisecond
	switch {
	case step <= settledSlack:
	case s.since.IsZero():
		s.since = now
		s.onStep(step)
		return expected
	case now.Sub(s.since) < settledAfter:
		return expected
	}
	s.base, s.wall, s.since = now, wall, time.Time{}
	return wall
}
