package wait

import (
	"context"
	"time"
)

const (
	// paceSlice is the least work between two pauses. Timers are not more exact.
	paceSlice = time.Millisecond
	// pacePauseMax keeps one slow step from causing a long pause.
	pacePauseMax = 50 * time.Millisecond
)

// Pace gives background work a share of the time, in slices that are short enough for a request to wait behind one.
// Unlike a rate, a share fits both fast and slow machines. Only one goroutine may use it.
type Pace struct {
	share float64
	since time.Time // of the present slice
	// overslept is the time by which pauses have lasted too long, at most paceSlice. Later ones are shorter for it.
	// Without that, the work would get much less than its share, because timers are late.
	overslept time.Duration
}

// NewPace returns a Pace for work that begins now. With a share of 1 or more, it never pauses.
func NewPace(share float64) *Pace { return &Pace{share: share, since: time.Now()} }

// Pause is called after each step of the work. It returns false if ctx has ended.
func (p *Pace) Pause(ctx context.Context) bool {
	if worked := time.Since(p.since); worked >= paceSlice && p.share < 1 {
		pause, began := min(time.Duration(float64(worked)/p.share)-worked, pacePauseMax)-p.overslept, time.Now()
		Sleep(ctx, pause)
		p.since = time.Now()
		p.overslept = min(max(p.since.Sub(began)-pause, 0), paceSlice)
	}
	return ctx.Err() == nil
}
