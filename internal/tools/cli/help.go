package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

// foldHelpOf makes the help of all commands fit the terminal.
func foldHelpOf(root *cobra.Command, width int) {
	unfolded := root.HelpFunc()
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		out := cmd.OutOrStdout()
		var text strings.Builder
		cmd.SetOut(&text)
		unfolded(cmd, args)
		cmd.SetOut(out)
		fmt.Fprint(out, FoldHelp(text.String(), width))
	})
}

// Columns in a help.
const (
	continued   = 10 // a line with at least this indentation continues the line above
	belowLabel  = 8  // the indentation of a description that has no room beside its label
	describeMin = 22 // the room that a description needs beside its label
)

// FoldHelp breaks the paragraphs and the descriptions of options that are too wide. It does not break examples, so that
// they can be copied. Width 0 means no limit.
func FoldHelp(text string, width int) string {
	if width <= 0 {
		return text
	}
	var out []string
	for lines := strings.Split(text, "\n"); len(lines) > 0; {
		n, widest := 1, columns(lines[0])
		for ; n < len(lines) && continues(lines[n-1], lines[n]); n++ {
			widest = max(widest, columns(lines[n]))
		}
		if widest <= width {
			out = append(out, lines[:n]...)
		} else {
			out = append(out, foldEntry(lines[:n], width)...)
		}
		lines = lines[n:]
	}
	return strings.Join(out, "\n")
}

func indentation(line string) int { return len(line) - len(strings.TrimLeft(line, " ")) }

// continues reports whether a line belongs to the same paragraph or description as the line above.
func continues(above, line string) bool {
	return above != "" && line != "" && (indentation(line) >= continued || indentation(line) == 0 && indentation(above) == 0)
}

// foldEntry breaks a paragraph, or a label with its description.
func foldEntry(lines []string, width int) []string {
	lead := indentation(lines[0])
	first, margin := lines[0][lead:], lines[0][:lead]
	label, description, described := strings.Cut(first, "  ")
	column := len(lines[0]) - len(strings.TrimLeft(description, " "))
	switch {
	case lead > 0 && described && !strings.HasPrefix(strings.TrimSpace(description), "-"):
	case lead > 0 && (strings.HasPrefix(first, "klamm ") || strings.Contains(first, "| klamm ")):
		return lines
	case lead > 0 && len(lines) > 1: // the label has a line of its own
		label, description, column = first, "", width
	default:
		return fill(margin, lead, strings.Join(lines, " "), width)
	}
	description += " " + strings.Join(lines[1:], " ")
	if width-column >= describeMin {
		return fill(lines[0][:column], column, description, width)
	}
	return append(fill(margin, lead, label, width), fill(strings.Repeat(" ", belowLabel), belowLabel, description, width)...)
}

// fill returns the words of a text in lines. The first line begins with start, and the others are indented.
func fill(start string, indent int, text string, width int) (out []string) {
	line, gap := start, ""
	for word := range strings.FieldsSeq(text) {
		if gap != "" && columns(line+gap+word) > width {
			out, line, gap = append(out, line), strings.Repeat(" ", indent), ""
		}
		line, gap = line+gap+word, " "
	}
	return append(out, line)
}
