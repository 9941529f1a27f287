package finding

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"klamm/internal/testkit/manual"
)

// The links of the generated page of findings are checked like all others, so each section exists.
func TestEachFindingOfTheBrokersHasOneSectionOfTheRunbook(t *testing.T) {
	listed := map[string]int{}
	for _, codes := range runbookSections() {
		for _, code := range codes {
			listed[code]++
		}
	}
	for _, k := range catalogue() {
		if n := listed[k.code]; n > 1 || n == 0 && k.from[brokers] != nil {
			t.Errorf("%s is in %d sections", k.code, n)
		}
		delete(listed, k.code)
		delete(listed, otherSpellings[k.code])
	}
	if len(listed) > 0 {
		t.Errorf("the catalogue lacks %v", listed)
	}
}

func TestEachAlertLinksTheRunbookAndIsInItsTable(t *testing.T) {
	runbook := manual.Read(t, "guide/runbook.md")
	alerts := strings.Split(manual.Read(t, "monitoring/klamm.rules.yml"), "- alert: ")[1:]
	link := regexp.MustCompile(`\n +runbook_url: ` + RunbookPage + `(#[a-z-]+)?\n`)
	for _, alert := range alerts {
		name, _, _ := strings.Cut(alert, "\n")
		url := link.FindStringSubmatch(alert)
		if url == nil {
			t.Errorf("%s has no runbook_url", name)
			continue
		}
		isItsRow := func(line string) bool {
			return strings.HasPrefix(line, "|") && strings.Contains(line, "`"+name+"`") && strings.Contains(line, url[1])
		}
		if !slices.ContainsFunc(strings.Split(runbook, "\n"), isItsRow) {
			t.Errorf("the runbook's table does not lead from %s to %s", name, url[1])
		}
	}
	if len(alerts) == 0 {
		t.Error("there are no alerts")
	}
}
