package schemas

import (
	"cmp"
	"fmt"
	"math/big"
	"strconv"
	"strings"
	"time"

	"klamm/internal/base/lazy"
)

// timeForm says which parts the text of a time has.
type timeForm uint8

const (
	dateOnly timeForm = iota
	timeOfDay
	localTime
	instant
)

// timeType is a type that counts time.
type timeType struct {
	form timeForm
	unit time.Duration
	// layout has all digits of the unit, so that the texts sort like the times.
	layout string
}

// avroTimes has the logical types that count time.
var avroTimes = map[string]*timeType{
	"date":                   {dateOnly, 24 * time.Hour, time.DateOnly},
	"time-millis":            {timeOfDay, time.Millisecond, "15:04:05.000"},
	"time-micros":            {timeOfDay, time.Microsecond, "15:04:05.000000"},
	"timestamp-millis":       {instant, time.Millisecond, "2006-01-02T15:04:05.000Z"},
	"timestamp-micros":       {instant, time.Microsecond, "2006-01-02T15:04:05.000000Z"},
	"timestamp-nanos":        {instant, time.Nanosecond, "2006-01-02T15:04:05.000000000Z"},
	"local-timestamp-millis": {localTime, time.Millisecond, "2006-01-02T15:04:05.000"},
	"local-timestamp-micros": {localTime, time.Microsecond, "2006-01-02T15:04:05.000000"},
	"local-timestamp-nanos":  {localTime, time.Nanosecond, "2006-01-02T15:04:05.000000000"},
}

const secondsPerDay = 24 * 60 * 60

// time returns the time that is n units after the beginning of 1970. It returns false if n is no time of a day.
func (t *timeType) time(n int64) (_ time.Time, ok bool) {
	if t.form == dateOnly {
		return time.Unix(n*secondsPerDay, 0).UTC(), n == int64(int32(n))
	}
	perSecond := int64(time.Second / t.unit)
	ok = t.form != timeOfDay || 0 <= n && n < secondsPerDay*perSecond
	return time.Unix(n/perSecond, n%perSecond*int64(t.unit)).UTC(), ok
}

// units is the inverse of time. It returns false for a time between two units, or beyond 64 bits.
func (t *timeType) units(at time.Time) (int64, bool) {
	if t.form == dateOnly {
		return at.Unix() / secondsPerDay, true
	}
	perSecond, fraction := int64(time.Second/t.unit), int64(at.Nanosecond())/int64(t.unit)
	isWhole := int64(at.Nanosecond())%int64(t.unit) == 0
	if seconds := at.Unix(); max(seconds, -seconds) < 1<<33 {
		return seconds*perSecond + fraction, isWhole
	}
	n := big.NewInt(at.Unix())
	n.Mul(n, big.NewInt(perSecond)).Add(n, big.NewInt(fraction))
	return n.Int64(), isWhole && n.IsInt64()
}

// append appends the text of a time. A year beyond 9999 has a sign, as in ISO 8601.
func (t *timeType) append(b []byte, at time.Time) []byte {
	if at.Year() > 9999 {
		b = append(b, '+')
	}
	return at.AppendFormat(b, t.layout)
}

// isUsualYear reports whether the types of all languages can hold a time. Those of Python and .NET are the narrowest.
func isUsualYear(at time.Time) bool { return 1 <= at.Year() && at.Year() <= 9999 }

// checkNumber returns an Ambiguity if the number of a time is probably one of another unit, or the digits of a date.
func (t *timeType) checkNumber(n int64, typeName string) error {
	at, ok := t.time(n)
	if !ok || t.form == timeOfDay {
		return nil
	}
	likely := ""
	if day, err := time.Parse("20060102", strconv.FormatInt(n, 10)); err == nil && t.form == dateOnly {
		likely = fmt.Sprintf(", but it looks like %q", day.Format(time.DateOnly))
	}
	for _, other := range otherUnits {
		if there, _ := other.time(n); other.unit != t.unit && 2001 <= there.Year() && there.Year() < 2100 {
			likely = fmt.Sprintf(", but it looks like %q in %s", t.append(nil, there), other.name)
		}
	}
	if likely == "" && isUsualYear(at) {
		return nil
	}
	return ambiguity([]Dialect{AvroJSON}, "as a %s, %d is %q%s; write the time as such a text", typeName, n,
		t.append(nil, at), likely)
}

var otherUnits = []struct {
	timeType
	name string
}{
	{timeType{form: instant, unit: time.Second}, "seconds"},
	{timeType{form: instant, unit: time.Millisecond}, "milliseconds"},
	{timeType{form: instant, unit: time.Microsecond}, "microseconds"},
	{timeType{form: instant, unit: time.Nanosecond}, "nanoseconds"},
}

// timeText matches times as ISO 8601, SQL and the usual languages write them. Each of its parts may be missing.
var timeText = lazy.Regexp(`^(?:(\d{4}|[+-]\d{4,9})(-\d\d-\d\d))?[Tt ]?` +
	`(?:(\d\d:\d\d)(:\d\d(?:[.,]\d{1,9}0*)?)?)? ?([Zz]|UTC|[+-]\d\d(?::?\d\d)?)?$`)

// parseTime reads the text of a time. One without a zone counts as UTC, and one without a date as in the day 0.
func parseTime(text []byte, form timeForm) (_ time.Time, ok bool) {
	switch form {
	case instant:
		var at time.Time
		if len(text) <= len("2006-01-02T15:04:05.999999999Z") && at.UnmarshalText(text) == nil {
			return at, true
		}
	case dateOnly:
		if at, err := time.Parse(time.DateOnly, string(text)); err == nil {
			return at, true
		}
	}
	m := timeText().FindStringSubmatch(string(text))
	if m == nil {
		return time.Time{}, false
	}
	yearText, day, clock, seconds, zone := m[1], m[2], m[3], m[4], m[5]
	if (day == "") != (form == timeOfDay) || (clock == "") != (form == dateOnly) || (zone != "") != (form == instant) {
		return time.Time{}, false
	}
	if zone = strings.ReplaceAll(zone, ":", ""); len(zone) < 3 || zone == "UTC" {
		zone = "+00"
	}
	// The library only reads four digits of a year, and the calendar repeats after 400 years.
	year, _ := strconv.Atoi(cmp.Or(yearText, "1970"))
	like := 2000 + year%400
	whole := fmt.Sprint(like, cmp.Or(day, "-01-01"), " ", cmp.Or(clock, "00:00"), cmp.Or(seconds, ":00"), (zone + "00")[:5])
	at, err := time.Parse("2006-01-02 15:04:05-0700", whole)
	return at.UTC().AddDate(year-like, 0, 0), err == nil
}
