package ops

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// LeastMillis separates times from offsets. As milliseconds since 1970 it is in September 2001.
const LeastMillis = 1e12

// ParseTime parses 14:30, yesterday, "2026-12-17 14:30", 2h (ago), or milliseconds since 1970. A zone may follow, as
// in "14:30 UTC", and is otherwise that of now. Times before 1970 become 1970, because negative timestamps have other
// meanings for brokers, and no record is older.
func ParseTime(text string, now time.Time) (time.Time, error) {
	if err := checkUnit(strings.TrimSpace(text), now); err != nil {
		return time.Time{}, err
	}
	t, err := parseAnyTime(text, now)
	_, isAge := parseAge(text)
	switch first := time.UnixMilli(0); {
	case err != nil:
		return t, err
	case t.Year() > lastYear || t.Year() < firstYear && !isAge:
		return time.Time{}, implausible("Write a date, or milliseconds since 1970.", "%q is in the year %d", text, t.Year())
	case t.Before(first):
		return first, nil
	}
	return t, nil
}

// parseAge parses 2h, -2h or "2 hours ago".
func parseAge(text string) (time.Duration, bool) {
	age, err := ParseDuration(strings.TrimSuffix(strings.TrimPrefix(text, "-"), " ago"))
	return age, err == nil
}

// zoneNamed returns UTC, an offset, or the summer or winter time of now. It returns nil for other abbreviations, which
// are ambiguous.
func zoneNamed(word string, now time.Time) *time.Location {
	if strings.EqualFold(word, "UTC") || word == "GMT" {
		return time.UTC
	}
	for _, layout := range []string{"Z07:00", "Z0700", "Z07"} {
		if t, err := time.ParseInLocation(layout, word, time.UTC); err == nil {
			return t.Location()
		}
	}
	for months := range 12 {
		t := now.AddDate(0, -months, 0)
		for _, t := range []time.Time{t, t.Local()} {
			if name, offset := t.Zone(); name == word {
				return time.FixedZone(name, offset)
			}
		}
	}
	return nil
}

// parseDate parses a date, which a time of day and its offset may follow. A space can stand for the T.
func parseDate(text string, zone *time.Location) (time.Time, bool) {
	text = strings.Replace(text, " ", "T", 1)
	for _, clock := range []string{"T15:04:05", "T15:04"} {
		for _, offset := range []string{"", "Z07:00", "Z0700", "Z07"} {
			if t, err := time.ParseInLocation(time.DateOnly+clock+offset, text, zone); err == nil {
				return t, true
			}
		}
	}
	t, err := time.ParseInLocation(time.DateOnly, text, zone)
	return t, err == nil
}

func parseAnyTime(typed string, now time.Time) (time.Time, error) {
	words, latest := strings.Fields(typed), now
	if last := len(words) - 1; last > 0 {
		if zone := zoneNamed(words[last], now); zone != nil {
			words, now = words[:last], now.In(zone)
			latest = now.Add(time.Minute) // it may be copied from a broker whose clock is a little ahead
		}
	}
	text := strings.Join(words, " ")
	midnight := time.Date(now.Year(), now.Month(), now.Day(), 0, 0, 0, 0, now.Location())
	switch text {
	case "now":
		return now, nil
	case "today":
		return midnight, nil
	case "yesterday":
		return midnight.AddDate(0, 0, -1), nil
	}
	if ms, err := strconv.ParseInt(text, 10, 64); err == nil && ms >= LeastMillis {
		return time.UnixMilli(ms), nil
	}
	if age, ok := parseAge(text); ok {
		return now.Add(-age), nil
	}
	for _, layout := range []string{"15:04", "15:04:05"} {
		if t, err := time.ParseInLocation(layout, text, now.Location()); err == nil {
			at := time.Date(now.Year(), now.Month(), now.Day(), t.Hour(), t.Minute(), t.Second(), t.Nanosecond(), now.Location())
			if at.After(latest) { // in the morning, 23:00 is last night
				at = at.AddDate(0, 0, -1)
			}
			return at, nil
		}
	}
	if t, ok := parseDate(text, now.Location()); ok {
		return t, nil
	}
	for _, year := range []int{now.Year(), now.Year() - 1} {
		t, err := time.ParseInLocation("2006 2 Jan 15:04:05", fmt.Sprint(year, " ", text), now.Location())
		if err == nil && !t.After(latest) {
			return t, nil
		}
	}
	return time.Time{}, &Error{Kind: Usage, Text: fmt.Sprintf("%q is not a time", typed),
		Next: "Write 14:30, yesterday, 2h, or 2026-12-17T14:30. For another zone, add UTC or an offset, as in '14:30 +01:00'."}
}
