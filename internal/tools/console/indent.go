package console

import "strings"

// indented returns valid JSON with a line for each value, cut after about max bytes. A few bytes of deeply nested JSON
// would otherwise become megabytes of spaces. Numbers stay as they were written.
func indented(text string, max int) string {
	var out strings.Builder
	depth := 0
	line := func() {
		out.WriteByte('\n')
		out.WriteString(strings.Repeat("  ", min(depth, max)))
	}
	for i := 0; i < len(text); i++ {
		if out.Len() > max {
			return out.String() + "…"
		}
		switch c := text[i]; c {
		case ' ', '\t', '\r', '\n':
		case '"':
			end := endOfText(text, i)
			out.WriteString(text[i:end])
			i = end - 1
		case '{', '[':
			out.WriteByte(c)
			if next := strings.TrimLeft(text[i+1:], " \t\r\n"); next[0] == '}' || next[0] == ']' { // it is empty
				out.WriteByte(next[0])
				i = len(text) - len(next)
				continue
			}
			depth++
			line()
		case '}', ']':
			depth--
			line()
			out.WriteByte(c)
		case ',':
			out.WriteByte(c)
			line()
		case ':':
			out.WriteString(": ")
		default:
			out.WriteByte(c)
		}
	}
	return out.String()
}

// endOfText returns the index after the closing quote of the JSON string that begins at i, or the length of the text.
func endOfText(text string, i int) int {
	for i++; i < len(text) && text[i] != '"'; i++ {
		if text[i] == '\\' {
			i++
		}
	}
	return min(i+1, len(text))
}
