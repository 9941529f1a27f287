package filter

import (
	"math"
	"strings"
	"time"
)

// moment is a time, a date or a time of day. One without a zone counts as UTC, in which klamm prints decoded times. So
// a filter finds the same records on each machine.
type moment struct {
	time.Time
	kind   momentKind
	digits int // after the point of the seconds
}

type momentKind int

const (
	zoned momentKind = iota
	zoneless
	wholeDay
	timeOfDay // on 1 January 1970
)

// momentOf returns the moment of a time, or of a text in the manner of ISO 8601.
func momentOf(value any) (moment, bool) {
	switch v := value.(type) {
	case time.Time:
		if v.Year() == 0 { // from date("14:30:00")
			return moment{Time: v.AddDate(1970, 0, 0), kind: timeOfDay}, true
		}
		return moment{Time: v}, true
	case string:
		return parseMoment(v)
	}
	return moment{}, false
}

func parseMoment(text string) (m moment, ok bool) {
	const dateSize, longest = len(time.DateOnly), 80
	switch {
	case len(text) < len("9:00") || len(text) > longest || text[0]-'0' > 9:
		return m, false
	case text[1] == ':' || text[2] == ':':
		return parseClock(text)
	case len(text) < dateSize || text[4] != '-' || text[7] != '-':
		return m, false
	}
	if len(text) > dateSize && text[len(text)-1] == 'Z' { // time.Parse is several times faster with this layout
		if t, err := time.Parse(time.RFC3339, text); err == nil {
			return moment{Time: t, digits: max(len(text)-len("2006-01-02T15:04:05.Z"), 0)}, true
		}
	}
	day, err := time.Parse(time.RFC3339, text[:dateSize]+"T00:00:00Z")
	if err != nil || len(text) == dateSize {
		return moment{Time: day, kind: wholeDay}, err == nil
	}
	clock, zone := text[dateSize+1:], ""
	if i := strings.IndexFunc(clock, func(r rune) bool { return (r < '0' || r > ':') && r != '.' && r != ',' }); i >= 0 {
		clock, zone = clock[:i], strings.TrimSpace(clock[i:])
	}
	if m, ok = parseClock(clock); !ok || !strings.Contains("Tt ", text[dateSize:dateSize+1]) {
		return m, false
	}
	m.Time, m.kind = day.Add(time.Duration(m.UnixNano())), zoned
	if i := strings.IndexAny(zone, " ["); i > 0 { // Go and Java add the name of the zone
		zone = zone[:i]
	}
	switch zone {
	case "":
		m.kind = zoneless
		return m, true
	case "Z", "z", "UTC", "GMT":
		return m, true
	}
	for _, layout := range []string{"-07:00", "-0700", "-07"} {
		if t, err := time.ParseInLocation(layout, zone, time.UTC); err == nil {
			_, offset := t.Zone()
			m.Time = m.Add(-time.Duration(offset) * time.Second).In(t.Location())
			return m, true
		}
	}
	return m, false
}

func parseClock(text string) (moment, bool) {
	layout := time.TimeOnly
	if len(text) <= len("15:04") {
		layout = "15:04"
	}
	t, err := time.Parse(layout, text)
	_, fraction, _ := strings.Cut(text, ".")
	return moment{Time: t.AddDate(1970, 0, 0), kind: timeOfDay, digits: len(fraction)}, err == nil
}

// momentBeside returns the moment for which a number stands in a comparison with other. From 1973 on, the size of a
// number tells its unit. A smaller one is what Avro stores for other: days, or the unit of its last digit.
func momentBeside(number any, other moment) (moment, bool) {
	m, size := moment{}, math.Abs(floatOf(number))
	var perSecond int
	switch {
	case size >= math.MaxInt64:
		return m, false
	case other.kind == timeOfDay:
		m.kind = timeOfDay
	case size >= 1e17:
		perSecond = 1e9
	case size >= 1e14:
		perSecond = 1e6
	case size >= 1e11:
		perSecond = 1e3
	case size >= 1e9 && size < 1e10:
		perSecond = 1
	case other.kind == wholeDay && size < 3e6:
		return moment{Time: time.Unix(0, 0).UTC().AddDate(0, 0, int(floatOf(number))), kind: wholeDay}, true
	}
	if perSecond == 0 {
		if other.digits != 3 && other.digits != 6 && other.digits != 9 {
			return m, false
		}
		perSecond = int(math.Pow10(other.digits))
	}
	if n, ok := number.(int); ok {
		m.Time = time.Unix(int64(n/perSecond), int64(n%perSecond*(1e9/perSecond)))
	} else {
		seconds, fraction := math.Modf(floatOf(number) / float64(perSecond))
		m.Time = time.Unix(int64(seconds), int64(math.Round(fraction*1e6))*1e3)
	}
	return m, true
}

func (m moment) includes(other moment) bool {
	seconds := other.Unix() - m.Unix()
	return m.kind == wholeDay && seconds >= 0 && seconds < 24*60*60
}

// compareMoments applies one of == < <= > >=. A date begins at midnight, but equals each time of its day.
func compareMoments(operator string, a, b moment) verdict {
	if (a.kind == timeOfDay) != (b.kind == timeOfDay) {
		return unfit
	}
	if strings.HasSuffix(operator, "=") && (a.includes(b) || b.includes(a)) {
		return yes
	}
	return ordered(operator, a.Compare(b.Time))
}
