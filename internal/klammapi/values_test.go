package klammapi

import (
	"strings"
	"testing"
	"time"
)

func TestAmounts(t *testing.T) {
	for n, want := range map[Bytes]string{-1: "-", 999: "999 B", 1200: "1.2 kB", 999_999: "1.0 MB", 72_000_000_000: "72 GB"} {
		if got := n.String(); got != want {
			t.Errorf("%d bytes are %q, want %q", int64(n), got, want)
		}
	}
	if got := Count(74_821_557).String(); got != "74,821,557" {
		t.Error(got)
	}
	if got := Duration(41*time.Minute + 3*time.Second); got != "41 min" {
		t.Error(got)
	}
}

func TestPatterns(t *testing.T) {
	for _, c := range []struct {
		pattern, name string
		want          bool
	}{{"*", "a/b", true}, {"ord*", "orders", true}, {"ord*", "words", false}, {"*-dlq", "a-dlq-dlq", true}, {"a?c", "abc", true}, {"a?c", "ac", false}, {"orders", "orders", true}, {"orders", "orders2", false}, {"*a*b*", "xxaxxbxx", true}, {"*a*b", "ab-", false}} {
		if got := Matches(c.pattern, c.name); got != c.want {
			t.Errorf("%q for %q: %v", c.pattern, c.name, got)
		}
	}
}

// A client could keep a processor of the broker busy for ever with such a pattern.
func TestPatternsWithManyStarsEnd(t *testing.T) {
	if Matches(strings.Repeat("*a", 40)+"b", strings.Repeat("a", 249)) {
		t.Error("the pattern matches a name without b")
	}
}
