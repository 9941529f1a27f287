// Package javatime reads and writes times and durations in the forms that Kafka takes from Java.
package javatime

import (
	"cmp"
	"errors"
	"fmt"
	"math/big"
	"strconv"
	"strings"
	"time"

	"klamm/internal/base/lazy"
)

var dateTime = lazy.Regexp(`^(\d+)-[ \t]*(\d+)-[ \t]*(\d+)T[ \t]*(\d+):[ \t]*(\d+):[ \t]*(\d+)\.[ \t]*(\d+)` +
	`[ \t]*(?:$|Z|([-+])(\d\d)(?::?(\d\d))?)`)

// ParseDateTime reads a time like Kafka's Utils.getDateTime: 2026-03-01T02:30:00.000, in UTC or with a zone such as Z,
// +01, +0100 or +01:00. As in Java, the digits after the dot count milliseconds, so .5 is .005, and text after the
// zone is ignored. Unlike Java, it does not drop the minutes of a zone such as +0530.
func ParseDateTime(text string) (time.Time, bool) {
	m := dateTime().FindStringSubmatch(strings.TrimSpace(text))
	if m == nil {
		return time.Time{}, false
	}
	valid := true
	field := func(i, least, most int) int {
		n, err := strconv.Atoi(cmp.Or(m[i], "0"))
		valid = valid && err == nil && least <= n && n <= most
		return n
	}
	zone := field(9, 0, 23)*3600 + field(10, 0, 59)*60
	if m[8] == "-" {
		zone = -zone
	}
	day := field(3, 1, 31)
	t := time.Date(field(1, 1, 292_278_993), time.Month(field(2, 1, 12)), day, field(4, 0, 23), field(5, 0, 59), field(6, 0, 59),
		field(7, 0, 999)*1e6, time.FixedZone("", zone))
	return t, valid && t.Day() == day
}

var duration = lazy.Regexp(`(?i)^([-+]?)P(?:([-+]?\d+)D)?(T(?:([-+]?\d+)H)?(?:([-+]?\d+)M)?(?:([-+]?\d+)(?:[.,](\d{0,9}))?S)?)?$`)

// ParseDuration reads a duration like Java's Duration.parse, such as P1DT12H or -pt0.5s. It returns milliseconds,
// because a time.Duration ends at 292 years.
func ParseDuration(text string) (ms int64, ok bool) {
	m := duration().FindStringSubmatch(strings.TrimSpace(text))
	if m == nil || m[3] == "T" || m[2]+m[4]+m[5]+m[6] == "" {
		return 0, false
	}
	fraction := (m[7] + "000")[:3]
	if strings.HasPrefix(m[6], "-") {
		fraction = "-" + fraction
	}
	sum := new(big.Int)
	for unit, digits := range map[int64]string{86_400_000: m[2], 3_600_000: m[4], 60_000: m[5], 1000: m[6], 1: fraction} {
		n, _ := new(big.Int).SetString(cmp.Or(digits, "0"), 10) // the expression admits only numbers
		sum.Add(sum, n.Mul(n, big.NewInt(unit)))
	}
	if m[1] == "-" {
		sum.Neg(sum)
	}
	return sum.Int64(), sum.IsInt64()
}

var patternPart = lazy.Regexp(`'(?:[^']|'')*'|y+|M+|d+|H+|h+|m+|s+|S+|a+|E+|z+|Z+|X+|[^a-zA-Z']+|.`)

// Format writes a time like a SimpleDateFormat in English, for patterns with the letters y M d H h m s S a E z Z X.
func Format(t time.Time, pattern string) (string, error) {
	var b strings.Builder
	for _, part := range patternPart().FindAllString(pattern, -1) {
		n, letter := len(part), part[0]
		number, isNumber := map[byte]int{'y': t.Year(), 'M': int(t.Month()), 'd': t.Day(), 'H': t.Hour(), 'h': (t.Hour()+11)%12 + 1,
			'm': t.Minute(), 's': t.Second(), 'S': t.Nanosecond() / 1e6}[letter]
		// The layouts of Go by the number of letters. The last one is also for more letters.
		layouts := map[byte][]string{'M': {"1", "01", "Jan", "January"}, 'E': {"Mon", "Mon", "Mon", "Monday"}, 'a': {"PM"},
			'z': {"MST"}, 'Z': {"-0700"}, 'X': {"Z07", "Z0700", "Z07:00"}}[letter]
		switch {
		case part == "yy":
			b.WriteString(t.Format("06"))
		case layouts != nil:
			b.WriteString(t.Format(layouts[min(n, len(layouts))-1]))
		case isNumber:
			fmt.Fprintf(&b, "%0*d", n, number)
		case part == "'":
			return "", errors.New("a quote is not closed")
		case letter == '\'':
			b.WriteString(cmp.Or(strings.ReplaceAll(part[1:n-1], "''", "'"), "'"))
		case 'a' <= letter|0x20 && letter|0x20 <= 'z':
			return "", fmt.Errorf("the letter %s is not one of y M d H h m s S a E z Z X; put plain text in single quotes", part)
		default:
			b.WriteString(part)
		}
	}
	return b.String(), nil
}
