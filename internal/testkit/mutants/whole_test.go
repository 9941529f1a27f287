package mutants

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const (
	killedInWhole = "Killed in whole clusters by "
	// wholeSeeds is generous, because each change of the code gives a seed another course.
	wholeSeeds = 40
)

// wholeKiller says how the test of whole clusters finds a mutant.
type wholeKiller struct {
	script    string // or else random seeds
	choices   string // of these seeds, as for -whole.with
	violation string
}

var wholeKillerLine = regexp.MustCompile(`^` + killedInWhole + `(?:(Test\w+)|seeds with (\S+)): (.+)`)

func parseWholeKiller(t *testing.T, name, line string) wholeKiller {
	t.Helper()
	parts := wholeKillerLine.FindStringSubmatch(line)
	if parts == nil {
		t.Fatalf("%s.patch: %q must go on with SCRIPT: VIOLATION or with seeds with CHOICES: VIOLATION", name, killedInWhole)
	}
	return wholeKiller{script: parts[1], choices: parts[2], violation: parts[3]}
}

// TestEveryMutantNamesWhatWholeClustersHave notices a renamed script, choice or violation without a build.
func TestEveryMutantNamesWhatWholeClustersHave(t *testing.T) {
	source := testSource(t, "testkit/whole")
	for _, m := range readMutants(t) {
		for _, k := range m.wholeKillers {
			for _, text := range k.declarations() {
				if !strings.Contains(source, text) {
					t.Errorf("%s.patch: testkit/whole has no %s", m.name, text)
				}
			}
		}
	}
}

func (k wholeKiller) declarations() []string {
	all := []string{fmt.Sprintf("violationKind = %q", k.violation)}
	if k.script != "" {
		return append(all, "func "+k.script+"(")
	}
	for choice := range strings.SplitSeq(k.choices, ",") {
		all = append(all, fmt.Sprintf("name: %q", choice))
	}
	return all
}

// runs returns the arguments of each run that may find the mutant.
func (k wholeKiller) runs() (all [][]string) {
	if k.script != "" {
		return [][]string{{"-test.run=^" + k.script + "$"}}
	}
	for seed := range wholeSeeds {
		all = append(all, []string{"-test.run=^TestSeed$", "-whole.with=" + k.choices, fmt.Sprint("-whole.seed=", seed+1)})
	}
	return all
}

// kill demands a run that shows the violation with the mutant, and passes without it.
func (k wholeKiller) kill(t *testing.T, mutated, sound wholeBinary) {
	for _, args := range k.runs() {
		out, err := mutated.run(args)
		if err == nil {
			continue
		}
		found := violationLine.FindStringSubmatch(out)
		if found == nil {
			t.Fatalf("%v fails without a violation: %v\n%s", args, err, out)
		}
		if found[1] != k.violation {
			t.Logf("%v shows another %s", args, found[0])
			continue
		}
		if out, err := sound.run(args); err != nil {
			t.Fatalf("%v also fails without the mutant: %v\n%s", args, err, out)
		}
		fmt.Printf("  killed in whole clusters by %v\n  %s\n", args, found[0])
		return
	}
	t.Errorf("it survives %s%s: no run shows that %s", k.script, k.choices, k.violation)
}

var violationLine = regexp.MustCompile(`violation: ([^:]+): .*`)

// wholeBinary is the path of the test of whole clusters.
type wholeBinary string

// buildWhole builds it in dir, unless it is there. overlay may be "".
func buildWhole(t *testing.T, dir, overlay string) wholeBinary {
	t.Helper()
	path := filepath.Join(dir, "whole.test")
	if _, err := os.Stat(path); !errors.Is(err, os.ErrNotExist) {
		return wholeBinary(path)
	}
	cmd := exec.Command("go", "run", "./internal/testkit/simtime/run", "-overlay", overlay, "-o", path)
	cmd.Dir = filepath.Join("..", "..", "..")
	cmd.Env = append(cmd.Environ(), "GOFLAGS="+os.Getenv("GOFLAGS")+" -ldflags=-s") // links faster
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("it does not build: %v\n%s", err, out)
	}
	return wholeBinary(path)
}

func (b wholeBinary) run(args []string) (string, error) {
	out, err := exec.Command(string(b), append(args, "-test.timeout=10m")...).CombinedOutput()
	return string(out), err
}
