package cli

import (
	"time"

	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

// The forms of local times with their zones. parseTime reads both.
const (
	zonedClock = time.TimeOnly + " MST"
	zonedDate  = time.DateTime + " MST"
)

func parseTime(text string, now time.Time) (time.Time, error) { return ops.ParseTime(text, now) }

// parsePast is parseTime for the choice of a restore point.
func parsePast(text string, now time.Time) (time.Time, error) {
	t, err := parseTime(text, now)
	if err != nil {
		return t, err
	}
	return t, ops.CheckPast(t, now)
}

// noteTime shows how a time was understood. It does nothing for the zero time.
func (in *input) noteTime(t time.Time) {
	if t.IsZero() {
		return
	}
	distance, side := in.Now().Sub(t), "ago"
	if distance < 0 {
		distance, side = -distance, "from now"
	}
	in.note("The time is %s, %s %s.", ops.ZonedTime(t.Local()), klammapi.Duration(distance.Round(time.Second)), side)
}
