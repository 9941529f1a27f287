package shell

import (
	"io"
	"strings"
	"unicode"
)

// Clean returns a line for a terminal. It replaces control characters, which could move the cursor or change the
// clipboard, and bytes that are not UTF-8.
func Clean(line string) string { return cleanExcept(line, "") }

// CleanLines is like Clean for text that is laid out with line feeds and tabs.
func CleanLines(text string) string { return cleanExcept(text, "\n\t") }

func cleanExcept(text, kept string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) && !strings.ContainsRune(kept, r) {
			return unicode.ReplacementChar
		}
		return r
	}, text)
}

// CleanWriter returns a writer that applies CleanLines. Each write must have whole characters.
func CleanWriter(w io.Writer) io.Writer { return cleanWriter{w} }

type cleanWriter struct{ w io.Writer }

// Write implements io.Writer.
func (c cleanWriter) Write(p []byte) (int, error) {
	if _, err := io.WriteString(c.w, CleanLines(string(p))); err != nil {
		return 0, err
	}
	return len(p), nil
}
