package cli

import (
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/width"
)

// columns returns the width of a text on a terminal.
func columns(s string) (n int) {
	for _, r := range s {
		n += runeColumns(r)
	}
	return n
}

func runeColumns(r rune) int {
	if r < utf8.RuneSelf {
		return 1
	}
	if unicode.In(r, unicode.Mn, unicode.Me, unicode.Cf) {
		return 0
	}
	if kind := width.LookupRune(r).Kind(); kind == width.EastAsianWide || kind == width.EastAsianFullwidth {
		return 2
	}
	return 1
}

// shorten cuts a text that is wider than room, and marks the cut.
func shorten(s string, room int) string {
	if columns(s) <= room {
		return s
	}
	for i, r := range s {
		if room -= runeColumns(r); room < 1 {
			return s[:i] + "…"
		}
	}
	return s
}
