package manual

import (
	"regexp"
	"strings"
	"testing"
)

// Example is a command of a page, with the lines of output that the page shows.
type Example struct {
	Command string
	Shown   []string
}

// Examples returns the commands between a heading of a page and the next one. A block of the language sh is one
// command. In one of the language console, a command begins with "$ ", and continues after a backslash.
func Examples(t testing.TB, page, heading string) (examples []Example) {
	t.Helper()
	var section, language string
	var inBlock bool
	for line := range strings.SplitSeq(Read(t, page), "\n") {
		last := &Example{}
		if len(examples) > 0 {
			last = &examples[len(examples)-1]
		}
		switch name, isFence := strings.CutPrefix(strings.TrimSpace(line), "```"); {
		case isFence:
			language, inBlock = name, !inBlock
			if section == heading && language == "sh" {
				examples = append(examples, Example{})
			}
		case !inBlock && strings.HasPrefix(line, "#"):
			section = strings.TrimLeft(line, "# ")
		case section != heading || language != "sh" && language != "console":
		case language == "sh" || strings.HasSuffix(last.Command, `\`):
			last.Command = strings.TrimPrefix(last.Command+"\n"+line, "\n")
		case strings.HasPrefix(line, "$ "):
			examples = append(examples, Example{Command: line[2:]})
		default:
			last.Shown = append(last.Shown, line)
		}
	}
	if examples == nil {
		t.Fatalf("docs/%s has no commands under %q", page, heading)
	}
	return examples
}

// Missing returns the first shown line that some output lacks, or "". The lines must come in their order, but the page
// may fold them and leave others out. Figures, times, ids and the rows of tables may differ.
func (e Example) Missing(output string) string {
	rest := withoutFigures(output)
	inTable := false
	for _, line := range e.Shown {
		if inTable && strings.Contains(line, "  ") {
			continue
		}
		inTable = tableHeading.MatchString(line)
		for part := range strings.SplitSeq(line, "...") {
			_, after, found := strings.Cut(rest, strings.Trim(withoutFigures(part), "#")) // a fold may split figures
			if !found {
				return line
			}
			rest = after
		}
	}
	return ""
}

const (
	id     = `[\w-]{22}`
	number = `\d[\d,.:TZ-]*( (ms|s|min|h|days?|[kMG]?B|Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec)\b)?`
)

var (
	tableHeading = regexp.MustCompile(`^[A-Z]+  [A-Z -]+$`)
	figures      = regexp.MustCompile(`(` + id + `|\b` + number + `)( ` + number + `)*`)
	plural       = regexp.MustCompile(`s\b`)
)

func withoutFigures(text string) string {
	text = figures.ReplaceAllString(strings.Join(strings.Fields(text), " "), "#")
	return plural.ReplaceAllString(text, "")
}

// sourceFile matches a code block whose first line is a comment with the name of its file.
var sourceFile = regexp.MustCompile("(?ms)^```[a-z]+\n((?:#|//) ([\\w/]+\\.\\w+)\n.*?)^```$")

// Files returns the programs of a page by the names of their files.
func Files(t testing.TB, page string) map[string]string {
	t.Helper()
	files := map[string]string{}
	for _, m := range sourceFile.FindAllStringSubmatch(Read(t, page), -1) {
		files[m[2]] = m[1]
	}
	return files
}
