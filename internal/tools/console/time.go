package console

import "time"

// All times of the console are in UTC, whatever the zones of broker and browser. Each names the zone, so that a copied
// one means the same moment in a field or in a command.

func clock(t time.Time) string { return t.UTC().Format("15:04:05 MST") }

// when returns the time of an event, without the date if it is earlier today.
func when(now, t time.Time) string { return dateOf(now, t) + clock(t) }

// millis is when with milliseconds.
func millis(t time.Time) string { return dateOf(time.Now(), t) + t.UTC().Format("15:04:05.000 MST") }

func dateOf(now, t time.Time) string {
	date := t.UTC().Format(time.DateOnly)
	if date == now.UTC().Format(time.DateOnly) && t.Before(now.Add(time.Minute)) {
		return ""
	}
	return date + " "
}
