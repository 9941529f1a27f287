package loglevel

import (
	"log/slog"
	"strings"
)

// textMax is the largest number of bytes of a value in a log line. Clients choose many of the values, such as names and
// client ids, and these may have megabytes. A client must not fill the disk with them.
const textMax = 4 << 10

// clip shortens the value of an attribute if it is too long, and reports whether it did. Stack traces stay complete.
func clip(a slog.Attr) (slog.Attr, bool) {
	text := ""
	switch v := a.Value; v.Kind() {
	case slog.KindString:
		text = v.String()
	case slog.KindAny:
		if err, ok := v.Any().(error); ok {
			text = err.Error()
		}
	}
	if len(text) <= textMax || a.Key == "stack" {
		return a, false
	}
	return slog.String(a.Key, Clip(text, textMax)), true
}

// Clip shortens text that a client chose to a number of bytes, and marks that with dots.
func Clip(text string, most int) string {
	if len(text) <= most {
		return text
	}
	return strings.ToValidUTF8(text[:most], "") + "..."
}

// clipAll does the same for the attributes of a line.
func clipAll(r slog.Record) slog.Record {
	isLong := false
	r.Attrs(func(a slog.Attr) bool {
		_, isLong = clip(a)
		return !isLong
	})
	if !isLong {
		return r
	}
	short := slog.NewRecord(r.Time, r.Level, r.Message, r.PC)
	r.Attrs(func(a slog.Attr) bool {
		a, _ = clip(a)
		short.AddAttrs(a)
		return true
	})
	return short
}
