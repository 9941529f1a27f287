package textfile

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"unicode"
)

// List returns all items of a list of hosts, topics or numbers, as people paste it. Commas, semicolons and white space
// separate them. It drops the brackets and quotes of JSON, and the dashes, comments and document markers of YAML. It
// does not suit names that may have such characters, as those of groups, users and files do.
func List(text string) []string {
	return strings.FieldsFunc(strings.Join(listLines(text), ","), isSeparator)
}

// CheckList returns an error if List would have to guess: at a gap, which an unset variable leaves, and at a table.
func CheckList(text string) error {
	if text != "" && len(List(text)) == 0 {
		return errors.New("the list is empty")
	}
	lines := listLines(text)
	for _, line := range lines {
		for cell := range strings.SplitSeq(strings.TrimSuffix(strings.ReplaceAll(line, ";", ","), ","), ",") {
			switch words := strings.FieldsFunc(cell, isSeparator); {
			case len(words) == 0:
				return errors.New("an item of the list is empty")
			case len(words) > 1 && (len(lines) > 1 || cell != line):
				return fmt.Errorf("%q has several words; put a comma between items, and remove all else", strings.TrimSpace(cell))
			}
		}
	}
	return nil
}

func isSeparator(r rune) bool {
	return unicode.IsSpace(r) || strings.ContainsRune(",;\"'‘’“”`\u200b", r)
}

// listLines returns the lines that have items.
func listLines(text string) []string {
	text = strings.TrimSpace(strings.NewReplacer(BOM, "", "\r", "\n").Replace(text))
	if marker, rest, ok := strings.Cut(text, "\n"); ok && strings.TrimSpace(marker) == "---" {
		text = strings.TrimSpace(rest) // it may be followed by a list in brackets
	}
	if strings.HasPrefix(text, "[") && strings.HasSuffix(text, "]") {
		first, _, _ := strings.Cut(text[1:], "]")
		if ip, _ := netip.ParseAddr(first); !ip.Is6() {
			text = text[1 : len(text)-1]
		}
	}
	var lines []string
	for _, line := range Lines(text) {
		words := strings.Fields(strings.TrimPrefix(line, "- "))
		if at := slices.IndexFunc(words, func(w string) bool { return w[0] == '#' }); at >= 0 {
			words = words[:at]
		}
		if len(words) > 0 && !isMarker(words, text) {
			lines = append(lines, strings.Join(words, " "))
		}
	}
	return lines
}

// isMarker reports whether a line begins or ends a document of YAML. By itself, it may be the name of a topic.
func isMarker(words []string, text string) bool {
	return len(words) == 1 && (words[0] == "---" || words[0] == "...") && strings.Contains(text, "\n")
}
