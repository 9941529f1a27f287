package arch

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"
)

const (
	commentMax  = 120 // characters of a line that is a comment
	trailingMax = 160 // characters of a line of code with a comment behind it
)

// unclearPhrases made readers stop. What to write instead stands behind each.
var unclearPhrases = map[string]*regexp.Regexp{
	"again":                     regexp.MustCompile(`(?i)\banew\b`),
	"reports":                   regexp.MustCompile(`\btells? (of|that)\b`),
	"learns of":                 regexp.MustCompile(`\bhears? of\b`),
	"names, or is about":        regexp.MustCompile(`\b(speaks?|spoken) of\b`),
	"is gone, or no longer":     regexp.MustCompile(`\bis (there )?no more([.,;:)]|$)`),
	"starts the request server": regexp.MustCompile(`\bopens? the doors?\b`),
}

// Comments are read in editors beside other windows, and by people whose first language is not English.
func TestCommentsAreShortAndPlain(t *testing.T) {
	t.Parallel()
	for _, top := range []string{"bench", "cmd", "internal", "interop"} {
		err := filepath.WalkDir(filepath.Join(root, top), func(path string, d fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "words_test.go") {
				return err
			}
			text, err := os.ReadFile(path)
			n := 0
			for line := range strings.SplitSeq(string(text), "\n") {
				n++
				for _, fault := range commentFaults(line) {
					t.Errorf("%s:%d: %s", path, n, fault)
				}
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

var trailingComment = regexp.MustCompile("^\t*[^/\\s].*\\s// [^\"`#]*$")

// commentFaults judges a line with a comment. Directives and preformatted text may be as long as they need.
func commentFaults(line string) (faults []string) {
	if utf8.RuneCountInString(line) > trailingMax && trailingComment.MatchString(line) {
		return []string{"the line is wider than 160 characters: put the comment above it"}
	}
	text, isComment := strings.CutPrefix(strings.TrimLeft(line, "\t"), "//")
	if !isComment || text != "" && text[0] != ' ' {
		return nil
	}
	if n := utf8.RuneCountInString(line); n > commentMax {
		faults = append(faults, "the comment is wider than 120 characters: wrap it")
	}
	for instead, phrase := range unclearPhrases {
		if found := phrase.FindString(text); found != "" {
			faults = append(faults, "write \""+instead+"\" for \""+found+"\"")
		}
	}
	return faults
}

func TestFaultsOfCommentsAreFound(t *testing.T) {
	for line, want := range map[string]int{
		"// A short one.": 0, "\t// " + strings.Repeat("x", 120): 1, "//\t" + strings.Repeat("x", 120): 0, "//go:generate " + strings.Repeat("x", 120): 0,
		"// It begins anew and tells of it.": 2, "x := 1 // anew": 0,
		strings.Repeat("x", 120) + " // the former value": 0, strings.Repeat("x", 150) + " // the former value": 1,
	} {
		if got := commentFaults(line); len(got) != want {
			t.Errorf("%q: %q, want %d faults", line, got, want)
		}
	}
}
