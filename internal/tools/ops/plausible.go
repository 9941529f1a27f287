package ops

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"klamm/internal/klammapi"
)

// A broker takes a time after its last record, or an offset after its last one, for the end of the log. So a value in
// the wrong unit would delete or skip everything. This file finds the values that nobody can have meant.

// ErrImplausible is the cause of an error about a value that has the right form.
var ErrImplausible = errors.New("implausible value")

const (
	// aheadMax leaves room for tomorrow's date in any zone, which people write for "up to now".
	aheadMax = 48 * time.Hour
	// firstYear and lastYear limit the times that can be read. Records can have timestamps in the future.
	firstYear, lastYear = 1900, 9999
	// nearYears is the distance from now within which a number looks like a time.
	nearYears = 10
)

func implausible(next, format string, args ...any) error {
	return &Error{Kind: Usage, Text: fmt.Sprintf(format, args...), Next: next, Cause: ErrImplausible}
}

// ZonedTime formats a time in its zone, so that ParseTime reads it again.
func ZonedTime(t time.Time) string { return t.Format("2006-01-02 15:04:05.999 MST") }

// epochUnits are those in which programs count from 1970.
var epochUnits = []struct {
	name string
	unit time.Duration
}{{"seconds", time.Second}, {"milliseconds", time.Millisecond}, {"microseconds", time.Microsecond},
	{"nanoseconds", time.Nanosecond}}

// likelyTime returns the time near now that a number is in some unit. unit is empty if there is none.
func likelyTime(n float64, now time.Time) (t time.Time, unit string) {
	for _, u := range epochUnits {
		seconds := n * u.unit.Seconds()
		if math.Abs(seconds-float64(now.Unix())) < nearYears*365*24*60*60 {
			return time.UnixMilli(int64(math.Round(seconds * 1000))).In(now.Location()), u.name
		}
	}
	return time.Time{}, ""
}

// checkUnit refuses a number that is meant as milliseconds since 1970, but looks like a time in another unit.
func checkUnit(text string, now time.Time) error {
	n, _ := strconv.ParseFloat(text, 64) // 0 is no such time
	t, unit := likelyTime(n, now)
	if unit == "" || unit == "milliseconds" {
		return nil
	}
	return implausible(fmt.Sprintf("For %s, write %d.", ZonedTime(t), t.UnixMilli()),
		"%s looks like %s since 1970, but times are in milliseconds", text, unit)
}

// CheckPast refuses a time far in the future, for a change that would take it for now.
func CheckPast(t, now time.Time) error {
	if t.Before(now.Add(aheadMax)) {
		return nil
	}
	return implausible("Check the date, or write now.", "%s is in the future", ZonedTime(t))
}

// CheckNoTime refuses an offset or a number of records that is beyond the end of a log and looks like a time.
func CheckNoTime(n, end int64, now time.Time) error {
	t, unit := likelyTime(float64(n), now)
	if n/2 <= end || unit == "" { // a long log can have offsets of that size
		return nil
	}
	return implausible(fmt.Sprintf("For that time, write %s.", t.UTC().Format(time.RFC3339Nano)),
		"%d is far beyond the log end offset %d, and looks like %s since 1970", n, end, unit)
}

// checkOffset applies CheckNoTime to the offset or the shift of a seek.
func (to SeekTo) checkOffset(end int64, now time.Time) error {
	if to.Offset != nil {
		return CheckNoTime(*to.Offset, end, now)
	}
	return CheckNoTime(to.By, end, now)
}

// ErrBeyondEnd is the cause of an error about a seek that only SeekTo.Clamp accepts.
var ErrBeyondEnd = errors.New("the offset is beyond the end of the log")

// checkWithinLogs refuses an offset beyond the end of a log, for which the group would skip all that it has not read.
// A partition without unread records may stay at its end after a shift, or if another one has the offset. An offset
// before the start is right as it is: the group gets all records from there on that still exist.
func (to SeekTo) checkWithinLogs(steps []SeekStep) error {
	isWithin := func(s SeekStep) bool { return s.wanted == nil || *s.wanted < int64(s.Next) }
	mayStay := to.IsRelative() || slices.ContainsFunc(steps, func(s SeekStep) bool { return !s.unnamed && isWithin(s) })
	beyond := slices.DeleteFunc(slices.Clone(steps), func(s SeekStep) bool {
		return isWithin(s) || mayStay && !s.hasUnread
	})
	if to.Clamp || len(beyond) == 0 {
		return nil
	}
	s := beyond[0]
	text := fmt.Sprintf("offset %d is beyond the log end offset %d of partition %d of %s", *s.wanted, int64(s.Next),
		s.Partition, s.Topic)
	if len(beyond) > 1 {
		text += ", and likewise in " + klammapi.Plural(len(beyond)-1, "more partition")
	}
	return &Error{Kind: Usage, Text: text, Cause: ErrBeyondEnd,
		Next: "Check the number, or reset to latest to skip all records."}
}

// LimitedNote returns a sentence about the partitions whose logs do not have the offset that a seek names, or "".
func LimitedNote(steps []SeekStep) string {
	limited := 0
	for _, s := range steps {
		if s.wanted != nil {
			limited++
		}
	}
	if limited == 0 {
		return ""
	}
	return fmt.Sprintf("In %s the offset is out of range, so the group gets the log start or log end offset.",
		klammapi.Plural(limited, "partition"))
}
