package kafkatool

import (
	"maps"
	"slices"
	"strings"
)

const (
	helpColumn = 41
	helpWidth  = 100
)

// help lists the options.
func (t *tool) help() string {
	var b strings.Builder
	wrap(&b, t.name+":", len(t.name)+2, t.does)
	if t.commands != nil {
		wrap(&b, "Commands:", len("Commands: "), strings.Join(t.commands, ", "))
	}
	for _, command := range slices.Sorted(maps.Keys(t.refused)) {
		wrap(&b, "", len("Commands: "), command+" is not supported. "+t.refused[command])
	}
	b.WriteString("\n")
	wrap(&b, "Option", helpColumn, "Description")
	wrap(&b, "------", helpColumn, "-----------")
	for _, o := range slices.Concat(t.options, common) {
		name, text := "--"+o.name, o.help
		if o.newName != "" {
			name += ", --" + o.newName
		}
		if o.short != "" {
			name += ", -" + o.short
		}
		if o.arg != "" {
			name += " <" + o.arg + ">"
		}
		if o.instead != "" {
			text = "Not supported. " + o.instead
		}
		wrap(&b, name, helpColumn, text)
	}
	if t.notes != nil {
		b.WriteString("\n")
		wrap(&b, "", 0, t.notes())
	}
	return b.String()
}

// wrap writes left, padded to the column, and then the text, wrapped to the width of the help.
func wrap(b *strings.Builder, left string, column int, text string) {
	line := left
	if left != "" && len(left) >= column {
		b.WriteString(left + "\n")
		line = ""
	}
	for _, word := range strings.Fields(text) {
		if len(line) > column && len(line)+1+len(word) > helpWidth {
			b.WriteString(line + "\n")
			line = ""
		}
		if len(line) <= column {
			line += strings.Repeat(" ", column-len(line)) + word
		} else {
			line += " " + word
		}
	}
	b.WriteString(line + "\n")
}
