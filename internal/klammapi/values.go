package klammapi

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// Bytes is an amount of data. It is a plain number in JSON. Negative means unknown.
type Bytes int64

// String returns the amount with two digits and a unit, or - if it is unknown.
func (b Bytes) String() string {
	if b < 0 {
		return "-"
	}
	if b < 1000 {
		return strconv.Itoa(int(b)) + " B"
	}
	v, unit := float64(b), ""
	for _, unit = range []string{"kB", "MB", "GB", "TB", "PB"} {
		if v /= 1000; v < 999.5 {
			break
		}
	}
	if v < 9.95 {
		return strconv.FormatFloat(v, 'f', 1, 64) + " " + unit
	}
	return strconv.FormatFloat(v, 'f', 0, 64) + " " + unit
}

// Rate is a number of bytes a second.
type Rate int64

// String returns the rate with a unit, or - for 0.
func (r Rate) String() string {
	if r <= 0 {
		return "-"
	}
	return Bytes(r).String() + "/s"
}

// Count is a number of records, or an offset. It is a plain number in JSON. Negative means unknown.
type Count int64

// String returns the number with commas, or - if it is unknown.
func (c Count) String() string {
	if c < 0 {
		return "-"
	}
	digits := strconv.FormatInt(int64(c), 10)
	var out strings.Builder
	for i, d := range digits {
		if i > 0 && (len(digits)-i)%3 == 0 {
			out.WriteByte(',')
		}
		out.WriteRune(d)
	}
	return out.String()
}

// Brokers is a list of broker ids.
type Brokers []int32

// String returns the ids with commas between them.
func (b Brokers) String() string {
	if len(b) == 0 {
		return "-"
	}
	parts := make([]string, len(b))
	for i, id := range b {
		parts[i] = strconv.Itoa(int(id))
	}
	return strings.Join(parts, ",")
}

// Named returns "broker 2" or "brokers 2,3".
func (b Brokers) Named() string {
	if len(b) == 1 {
		return "broker " + b.String()
	}
	return "brokers " + b.String()
}

// Plural returns "1 partition", "2 partitions".
func Plural(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	if strings.HasSuffix(noun, "y") && !strings.HasSuffix(noun, "ay") && !strings.HasSuffix(noun, "ey") {
		noun = strings.TrimSuffix(noun, "y") + "ie"
	}
	return Count(n).String() + " " + noun + "s"
}

// PluralWith is Plural with the verb for one or for several: "1 record waits", "2 records wait".
func PluralWith(n int, noun, one, several string) string {
	if n == 1 {
		return Plural(n, noun) + " " + one
	}
	return Plural(n, noun) + " " + several
}

// Duration returns a duration in readable form: "7 days", "41 min", "3 s".
func Duration(d time.Duration) string {
	units := []struct {
		size time.Duration
		name string
	}{{24 * time.Hour, "day"}, {time.Hour, "h"}, {time.Minute, "min"}, {time.Second, "s"}, {time.Millisecond, "ms"}}
	for i, u := range units {
		if d < u.size {
			continue
		}
		text := fmt.Sprintf("%d %s", d/u.size, u.name)
		if u.name == "day" {
			text = Plural(int(d/u.size), "day")
		}
		if rest := d % u.size; i+1 < len(units) && d/u.size < 10 && rest >= units[i+1].size && i < 3 {
			text += " " + Duration(rest/units[i+1].size*units[i+1].size)
		}
		return text
	}
	return "0 s"
}

// Age is the time since a record was written, in milliseconds. It is 0 if it is unknown.
type Age int64

// Duration returns the age, in whole seconds from one second on.
func (a Age) Duration() time.Duration {
	d := time.Duration(a) * time.Millisecond
	if d >= time.Second {
		d = d.Truncate(time.Second)
	}
	return d
}

// String returns the age in readable form, or - if it is unknown.
func (a Age) String() string {
	if a <= 0 {
		return "-"
	}
	return Duration(a.Duration())
}

// Decimal returns a number with one decimal below ten, and without decimals from there on.
func Decimal(v float64) string {
	if v > 0 && v < 10 {
		return fmt.Sprintf("%.1f", max(v, 0.1))
	}
	return Count(v).String()
}

// Some returns the first names, and the number of the others.
func Some(names []string) string {
	if len(names) <= SomeNames {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:SomeNames], ", "), len(names)-SomeNames)
}

// SomeNames limits the names in a sentence.
const SomeNames = 5
