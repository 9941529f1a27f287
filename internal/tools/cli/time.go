package cli

import (
	"time"

	"klamm/internal/tools/ops"
)

// The forms of local times with their zones. parseTime reads both.
const (
	zonedClock = time.TimeOnly + " MST"
	zonedDate  = time.DateTime + " MST"
)

func parseTime(text string, now time.Time) (time.Time, error) { return ops.ParseTime(text, now) }
