package zkdoctor

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi/finding"
)

const (
	paragraphWidth = 100
	indent         = "         " // of the text after a severity
)

// page collects the text of a report.
type page struct {
	strings.Builder
	columns int // of the terminal; 0 for a pipe
}

func (p *page) heading(s finding.Severity, text string) {
	p.WriteByte('\n')
	p.line(fmt.Sprintf("%-8s ", strings.ToUpper(string(s))), text)
}

// line writes text that is one line in a pipe, so that grep finds all of it. For a terminal it also splits long words,
// such as the content of a node.
func (p *page) line(label, text string) {
	text = shell.Clean(text)
	if p.columns <= len(label) {
		p.WriteString(label + text + "\n")
		return
	}
	var words []string
	for word := range strings.FieldsSeq(text) {
		for part := range slices.Chunk([]rune(word), p.columns-len(label)) {
			words = append(words, string(part))
		}
	}
	p.wrap(label, words, p.columns)
}

// paragraph writes folded text. A reset of offsets at its end stays in one line, since a part of it is another reset.
func (p *page) paragraph(label, text string) {
	text = shell.Clean(text)
	words := strings.Fields(text)
	if at := strings.Index(text, ": klamm group reset-offsets "); at > 0 {
		words = append(strings.Fields(text[:at+1]), text[at+2:])
	}
	p.wrap(label, words, min(cmp.Or(p.columns, paragraphWidth), paragraphWidth))
}

// command writes one line of any length, also for a link. If a command were folded and pasted, a shell would run a name
// on the second line.
func (p *page) command(label, text string) { p.WriteString(label + shell.Clean(text) + "\n") }

// wrap writes words in indented lines, with the label before the first.
func (p *page) wrap(label string, words []string, width int) {
	line := label
	for i, word := range words {
		if i > 0 && len(line)+1+len(word) > width {
			p.WriteString(line + "\n")
			line = strings.Repeat(" ", len(label))
		} else if i > 0 {
			line += " "
		}
		line += word
	}
	p.WriteString(line + "\n")
}
