package cli

import (
	"strings"

	"klamm/internal/base/shell"
)

// labelled is the column of the text after a label, as in "  keeps     7 days".
const labelled = 16

// fold breaks a sentence between words so that it fits the width. It does not break a command at the end, so that it
// can be copied.
func fold(line string, width int) []string {
	if width <= 0 || columns(line) <= width {
		return []string{line}
	}
	command := ""
	if at := strings.LastIndex(shell.MaskQuoted(line), ": klamm "); at > 0 {
		line, command = line[:at+1], line[at+2:]
	}
	indent := strings.Repeat(" ", hanging(line))
	var out []string
	rest := line
	for columns(rest) > width {
		at := lastBlank(rest, width, len(indent))
		if at < 0 {
			break // one long word
		}
		out = append(out, strings.TrimRight(rest[:at], " "))
		rest = indent + strings.TrimLeft(rest[at:], " ")
	}
	switch {
	case command == "":
		return append(out, rest)
	case columns(rest)+1+columns(command) <= width:
		return append(out, rest+" "+command)
	}
	return append(out, rest, indent+command)
}

// hanging returns the indentation of the continuation lines: that of the text after a label, or of the line.
func hanging(line string) int {
	lead := len(line) - len(strings.TrimLeft(line, " "))
	if lead == 0 {
		return 0
	}
	if at := strings.Index(line[lead:], "  "); at >= 0 && lead+at < labelled {
		text := strings.TrimLeft(line[lead+at:], " ")
		return len(line) - len(text)
	}
	return lead
}

// lastBlank returns the position of the last blank within the width and after the indentation, or -1.
func lastBlank(line string, width, indent int) int {
	at, n := -1, 0
	for i, r := range line {
		if n > width {
			break
		}
		if r == ' ' && n > indent {
			at = i
		}
		n += runeColumns(r)
	}
	return at
}
