package finding

import (
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("finding.update", false, "write the catalogue into docs/reference/findings.md")

func TestTheReferencePageIsTheCatalogue(t *testing.T) {
	const (
		name  = "../../../docs/reference/findings.md"
		begin = "<!-- Findings: written by `go test ./internal/protocol/finding -finding.update` -->\n"
		end   = "<!-- End of the findings -->\n"
	)
	page, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	before, rest, begins := strings.Cut(string(page), begin)
	documented, after, ends := strings.Cut(rest, end)
	switch {
	case !begins || !ends:
		t.Fatalf("%s has no place for the findings", name)
	case documented == Reference():
	case !*update:
		t.Fatalf("%s differs from the catalogue: run go test ./internal/protocol/finding -finding.update", name)
	default:
		if err := os.WriteFile(name, []byte(before+begin+Reference()+end+after), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// A rule sets a code in a literal or in an assignment, mostly together with the severity.
var setsCode = regexp.MustCompile(`Code(?::|(?:, \w+\.\w+)? =) "([a-z-]+)"(?:, (?:Severity: )?(?:finding\.)?(Info|Warning|Error)\b)?`)

func TestTheCatalogueHasTheFindingsOfAllRules(t *testing.T) {
	for dir, sources := range map[string][]source{".": {brokers}, "../../tools/doctor": {tree, treeAndBrokers, logDirs}} {
		rules, listed := rulesIn(t, dir), map[string][]Severity{}
		for _, k := range catalogue() {
			for _, s := range sources {
				if k.from[s] != nil {
					listed[k.spelling(s)] = append(listed[k.spelling(s)], k.from[s]...)
				}
			}
		}
		for code := range listed {
			if !strings.Contains(rules, `"`+code+`"`) {
				t.Errorf("no rule in %s reports %s", dir, code)
			}
		}
		for _, m := range setsCode.FindAllStringSubmatch(rules, -1) {
			code, severity := m[1], Severity(strings.ToLower(m[2]))
			if listed[code] == nil || severity != "" && !slices.Contains(listed[code], severity) {
				t.Errorf("the catalogue lacks %s %s of %s", severity, code, dir)
			}
		}
	}
}

// rulesIn returns the source code of a package.
func rulesIn(t *testing.T, dir string) (all string) {
	files, err := filepath.Glob(filepath.Join(dir, "*.go"))
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range files {
		if !strings.HasSuffix(name, "_test.go") && name != "catalogue.go" {
			text, err := os.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			all += string(text)
		}
	}
	return all
}
