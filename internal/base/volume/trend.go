package volume

import "time"

const (
	// trendWindow covers three checks of the retention at their default interval.
	trendWindow = 15 * time.Minute
	trendStep   = 5 * time.Second
	// horizon is the longest time that is worth predicting.
	horizon = 365 * 24 * time.Hour
)

// trend has samples of a volume's available space, the oldest first.
type trend []sample

type sample struct {
	at        time.Time
	available int64
}

// add notes the available space, and returns Status.FullIn and Status.Sustained for the room that is left.
func (t *trend) add(now time.Time, available, room int64) (fullIn time.Duration, sustained bool) {
	if n := len(*t); n == 0 || now.Sub((*t)[n-1].at) >= trendStep {
		*t = append(*t, sample{now, available})
	}
	for len(*t) > 1 && now.Sub((*t)[1].at) >= trendWindow {
		*t = (*t)[1:]
	}
	elapsed, taken := now.Sub((*t)[0].at), (*t)[0].available-available
	if elapsed < trendStep || taken <= 0 {
		return 0, false
	}
	left := float64(elapsed) * float64(room) / float64(taken)
	if left > float64(horizon) {
		return 0, false
	}
	return time.Duration(left), elapsed >= trendWindow && t.isSteady(taken)
}

// isSteady reports whether each third of the samples has taken a fair part of some space, which an import has not.
func (t trend) isSteady(taken int64) bool {
	for i, last := 0, len(t)-1; i < 3; i++ {
		if t[i*last/3].available-t[(i+1)*last/3].available < taken/12 {
			return false
		}
	}
	return true
}

// pace has the bytes that a volume had admitted at two recent times, a trendStep apart.
type pace struct {
	at           time.Time // of newer
	older, newer int64
}

// add notes the bytes that the volume has admitted since its start, and returns Facts.Written.
func (p *pace) add(now time.Time, admitted int64) int64 {
	if now.Sub(p.at) >= trendStep {
		*p = pace{now, p.newer, admitted}
	}
	return admitted - p.older
}
