package finding

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"klamm/internal/testkit/manual"
)

func TestGeneratedFindings(t *testing.T) { manual.Check(t, "reference/findings.md", Reference()) }

// A rule sets a code in a literal or in an assignment, mostly together with the severity.
var setsCode = regexp.MustCompile(`Code(?::|(?:, \w+\.\w+)? =) "([a-z-]+)"(?:, (?:Severity: )?(?:finding\.)?(Info|Warning|Error)\b)?`)

func TestTheCatalogueHasTheFindingsOfAllRules(t *testing.T) {
	for dir, sources := range map[string][]source{".": {brokers}, "../../compat/zkdoctor": {tree, treeAndBrokers, logDirs}} {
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
