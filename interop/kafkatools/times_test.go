//go:build interop

package kafkatools

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"klamm/internal/base/javatime"
	"klamm/interop/jvm"
)

// combinations returns every text that has one choice of each part.
func combinations(parts ...[]string) []string {
	texts := []string{""}
	for _, choices := range parts {
		var longer []string
		for _, text := range texts {
			for _, choice := range choices {
				longer = append(longer, text+choice)
			}
		}
		texts = longer
	}
	return texts
}

func TestDatesAndDurationsAreThoseOfJava(t *testing.T) {
	java := startJava(t)
	compare := func(parser string, texts []string, klamm func(text string) (result any, ok bool)) {
		answers := strings.Split(java.Run(t, jvm.TimesClass, append([]string{parser}, texts...), "").Stdout, "\n")
		for i, text := range texts {
			got, ok := klamm(text)
			if !ok {
				got = "refused"
			}
			if fmt.Sprint(got) != answers[i] {
				t.Errorf("%s %q: klamm has %v, Java %s", parser, text, got, answers[i])
			}
		}
	}
	compare("datetime", combinations(
		[]string{"2026-03-01", "2026-3-1", "2024-02-29", "2026-02-29", "2026-13-01", "2026-00-10", "1969-12-31", "12026-03-01", "2026/03/01", " 2026-03- 1", "0000-01-01", ""},
		[]string{"T02:30:00", "T2:3:4", "T23:59:59", "T24:00:00", "T02:60:00", "T02:30:60", "T02:30", " 02:30:00", "t02:30:00"},
		[]string{".000", ".5", ".999", ".0123", ".1000", ".123456", ",000", ".", ""},
		[]string{"", "Z", "z", "+01", "+0100", "-0800", "+01:00", "-03:30", "+05:45", "+14:00", "-12", "+24:00", "+1", "+1:00", "UTC", " +01:00", "+01:00[Europe/Berlin]", "ZZ"},
	), func(text string) (any, bool) {
		at, ok := javatime.ParseDateTime(text)
		return at.UnixMilli(), ok
	})
	compare("duration", combinations(
		[]string{"P", "p", "-P", "+P", ""},
		[]string{"", "2D", "-1d", "0D", "400000D", "1W", "1M", "1Y", "1.5D", "99999999999999999999D"},
		[]string{"", "T", "T1H", "t36h", "T-5M", "T1H30M", "T30M1H", "T1H-30M+2S", "T0.5S", "T-0.5S", "T1,25S", "T1.S", "T1.123000000S", "T1.1234567890S", "T1.5H", "T5"},
	), func(text string) (any, bool) { return javatime.ParseDuration(text) })
	for _, ms := range []int64{1772332200007, 1798675199999} {
		patterns := []string{"yyyy-MM-dd HH:mm:ss:SSS", "yy/M/d h:m:s.S a", "EEE, dd MMM yyyy Z", "EEEE MMMM", "yyyy-MM-dd'T'HH:mm:ssXXX", "X XX", "'o''clock' ''", "'open", "q"}
		compare(fmt.Sprint(ms), patterns, func(pattern string) (any, bool) {
			text, err := javatime.Format(time.UnixMilli(ms), pattern)
			return text, err == nil
		})
	}
}
