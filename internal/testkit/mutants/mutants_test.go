package mutants

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var mutantsFlag = flag.Bool("mutants.build", false, "build the core with each mutation, demand that the tests find it, and note the test in its patch (make mutants)")

const (
	mutantsDir = "patches"
	killedBy   = "Killed by: "
)

// coreTests are the packages whose tests look for faults in a core.
var coreTests = map[string][]string{
	"base/budget":            {"base/budget", "tools/console/memory", "tools/ops"},
	"server/admin":           {"server/admin"},
	"server/api":             {"server/api"},
	"server/api/senders":     {"server/api"},
	"broker/group":           {"broker/txn", "broker/group/consumer", "broker/group/classic"},
	"broker/group/classic":   {"broker/group/classic"},
	"broker/group/consumer":  {"broker/group/consumer"},
	"broker/group/share":     {"broker/group/share"},
	"broker/group/streams":   {"broker/group/streams"},
	"broker/lifecycle":       {"broker/lifecycle"},
	"recovery/bucket":        {"recovery/bucket"},
	"recovery/merge":         {"recovery/merge", "recovery"},
	"recovery/restore":       {"recovery/restore"},
	"broker/replica":         {"broker/replica"},
	"broker/settings":        {"broker/settings"},
	"broker/share":           {"broker/share"},
	"broker/share/state":     {"broker/share/state", "broker/share"},
	"broker/topics":          {"broker/topics", "server/api"},
	"recovery/trash":         {"recovery/trash", "recovery"},
	"broker/txn":             {"broker/txn"},
	"controller":             {"controller", "testkit/sim"},
	"controller/storeops":    {"controller/storeops"},
	"coord":                  {"coord", "testkit/sim", "node", "recovery"},
	"coord/etcdmember":       {"coord/etcdmember"},
	"coord/etcdmember/rules": {"coord/etcdmember/rules"},
	"coord/etcdstore":        {"coord/etcdstore"},
	"coord/migrate":          {"coord/migrate"},
	"coord/zkstore":          {"coord/zkstore"},
	"node":                   {"node", "recovery", "tools", "web"},
	"protocol/cluster":       {"broker/txn"},
	"config":                 {"broker/settings", "node", "recovery"},
	"protocol/record":        {"protocol/record"},
	"protocol/wire":          {"protocol/wire"},
	"security/acl":           {"server/api"},
	"security/authorizer":    {"security/authorizer"},
	"security/kerberos":      {"security/kerberos"},
	"storage/commitlog":      {"storage/commitlog", "broker/txn"},
	"storage/integrity":      {"storage/integrity"},
	"storage/journal":        {"storage/journal", "storage/commitlog"},
	"storage/producer":       {"storage/producer", "storage/commitlog", "broker/txn"},
	"storage/segment":        {"storage/segment", "storage/commitlog"},
	"tools/clientprops":      {"tools/clientprops"},
	"tools/console":          {"tools/console"},
	"compat/kafkatool":       {"compat/kafkatool", "tools"},
	"tools/ops":              {"tools/ops", "tools", "recovery"},
	"tools/records":          {"tools/records", "tools"},
	"tools/console/memory":   {"tools/console/memory", "tools/ops"},
	"tools/producer":         {"tools"},
	"web":                    {"web"},
}

// longForms are the flags with which the tests try more than by default.
var longForms = map[string][]string{
	"testkit/sim": {"-sim.share=1", "-sim.seeds=300", "-sim.record-seeds=400"},
	"broker/txn":  {"-txn.seeds=300"},
}

// mutant is one small fault in the source of a core. It is a file patches/NAME.patch, whose first line describes the
// effect. The next lines name the tests that find it.
type mutant struct {
	name, breaks string
	killedBy     string
	wholeKillers []wholeKiller
	pkg, file    string // of internal
	hunks        []hunk
}

// hunk is one piece of a unified diff. Its text must be in the file exactly once. Line numbers are ignored.
type hunk struct{ from, to string }

// TestEveryMutantApplies checks that the patches match the source, and that an existing test has found each.
func TestEveryMutantApplies(t *testing.T) {
	all := readMutants(t)
	if len(all) < 30 {
		t.Errorf("%d mutants", len(all))
	}
	for _, m := range all {
		m.mutate(t)
		if m.killedBy == "" && m.wholeKillers == nil {
			t.Errorf("%s.patch names no test that kills it; run make mutants MUTANTS=%[1]s", m.name)
		}
		if pkg, test, ok := parseKiller(m.killedBy); ok && !strings.Contains(testSource(t, pkg), "func "+test+"(") {
			t.Errorf("%s.patch: %s has no %s; run make mutants MUTANTS=%[1]s", m.name, pkg, test)
		}
	}
}

var killerName = regexp.MustCompile(`^([\w/]+)\.(\w+)`)

// parseKiller returns the package of internal and the test function in the text of a killedBy line.
func parseKiller(text string) (pkg, test string, ok bool) {
	parts := killerName.FindStringSubmatch(text)
	if parts == nil {
		return "", "", false
	}
	return parts[1], parts[2], true
}

// testSource returns the text of all test files in a package of internal.
func testSource(t *testing.T, pkg string) string {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join("..", "..", pkg, "*_test.go"))
	if err != nil {
		t.Fatal(err)
	}
	var source strings.Builder
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		source.Write(text)
	}
	return source.String()
}

// TestEveryMutantOfTheCoreIsKilled builds a core with one fault at a time and runs its tests.
func TestEveryMutantOfTheCoreIsKilled(t *testing.T) {
	if !*mutantsFlag {
		return // by default only TestEveryMutantApplies runs
	}
	soundDir := t.TempDir()
	for _, m := range readMutants(t) {
		t.Run(m.name, func(t *testing.T) {
			fmt.Printf("%s: %s\n", m.name, m.breaks)
			dir := t.TempDir()
			for _, k := range m.wholeKillers {
				k.kill(t, buildWhole(t, dir, m.overlay(t)), buildWhole(t, soundDir, ""))
			}
			if m.killedBy != "" || m.wholeKillers == nil {
				killer := m.killer(t, m.killedBy)
				fmt.Printf("  killed by %s\n", killer)
				m.noteKiller(t, killer)
			}
		})
	}
}

// killer returns the first test that fails with the mutant. It begins with the test that failed the last time.
func (m mutant) killer(t *testing.T, last string) string {
	overlay := m.overlay(t)
	if pkg, test, ok := parseKiller(last); ok {
		if killer := m.failure(t, pkg, "-run", "^"+test+"$", "-overlay", overlay); killer != "" {
			return killer
		}
	}
	for _, pkg := range coreTests[m.pkg] {
		if killer := m.failure(t, pkg, "-overlay", overlay); killer != "" {
			return killer
		}
	}
	t.Error("it survives")
	return ""
}

// failure runs tests of a package and returns the first that fails, or "".
func (m mutant) failure(t *testing.T, pkg string, flags ...string) string {
	t.Helper()
	args := append([]string{"test", "-vet=off", "-failfast", "-timeout", "5m"}, append(flags, "klamm/internal/"+pkg)...)
	cmd := exec.Command("go", append(args, longForms[pkg]...)...)
	out, err := cmd.CombinedOutput()
	if err == nil {
		return ""
	}
	if strings.Contains(string(out), "build failed") {
		t.Fatalf("it does not build:\n%s", out)
	}
	if failed := failedTest.FindAllStringSubmatch(string(out), -1); failed != nil {
		return pkg + "." + deepest(failed)
	}
	if strings.Contains(string(out), "panic: test timed out") { // also happens without a mutant, on a busy machine
		t.Fatalf("the tests of %s have timed out, which does not show that they find the mutant", pkg)
	}
	if strings.Contains(string(out), "panic:") {
		return pkg + ": " + regexp.MustCompile(`panic: [^\n]*`).FindString(string(out))
	}
	t.Fatalf("the tests of %s fail without naming a test:\n%s", pkg, out)
	return ""
}

var failedTest = regexp.MustCompile(`--- FAIL: (\S+)`)

// deepest returns the first test that failed, by its innermost subtest.
func deepest(failed [][]string) string {
	name := failed[0][1]
	for _, f := range failed {
		if strings.HasPrefix(f[1], name) {
			name = f[1]
		}
	}
	return name
}

// overlay returns a file for go test -overlay that replaces the real source by the mutated one.
func (m mutant) overlay(t *testing.T) string {
	dir := t.TempDir()
	mutated := filepath.Join(dir, m.file)
	if err := os.WriteFile(mutated, []byte(m.mutate(t)), 0o600); err != nil {
		t.Fatal(err)
	}
	path, err := filepath.Abs(filepath.Join("..", "..", m.pkg, m.file))
	if err != nil {
		t.Fatal(err)
	}
	config, err := json.Marshal(map[string]map[string]string{"Replace": {path: mutated}})
	if err != nil {
		t.Fatal(err)
	}
	overlay := filepath.Join(dir, "overlay.json")
	if err := os.WriteFile(overlay, config, 0o600); err != nil {
		t.Fatal(err)
	}
	return overlay
}

// mutate applies the patch to the present source.
func (m mutant) mutate(t *testing.T) string {
	t.Helper()
	src, err := os.ReadFile(filepath.Join("..", "..", m.pkg, m.file))
	if err != nil {
		t.Fatal(err)
	}
	text := string(src)
	for _, h := range m.hunks {
		if n := strings.Count(text, h.from); n != 1 {
			t.Errorf("%s.patch: its text is %d times in %s:\n%s", m.name, n, m.file, h.from)
			continue
		}
		text = strings.Replace(text, h.from, h.to, 1)
	}
	return text
}

func readMutants(t *testing.T) []mutant {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(mutantsDir, "*.patch"))
	if err != nil {
		t.Fatal(err)
	}
	var out []mutant
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		out = append(out, parseMutant(t, strings.TrimSuffix(filepath.Base(path), ".patch"), string(text)))
	}
	return out
}

func parseMutant(t *testing.T, name, text string) mutant {
	t.Helper()
	m := mutant{name: name}
	m.breaks, _, _ = strings.Cut(text, "\n")
	for line := range strings.Lines(text) {
		switch {
		case strings.HasPrefix(line, killedBy):
			m.killedBy = strings.TrimSpace(strings.TrimPrefix(line, killedBy))
		case strings.HasPrefix(line, killedInWhole):
			m.wholeKillers = append(m.wholeKillers, parseWholeKiller(t, name, line))
		case strings.HasPrefix(line, "+++ b/internal/"):
			name := strings.TrimSpace(strings.TrimPrefix(line, "+++ b/internal/"))
			m.pkg, m.file = filepath.Dir(name), filepath.Base(name)
		case strings.HasPrefix(line, "@@"):
			m.hunks = append(m.hunks, hunk{})
		case len(m.hunks) > 0:
			h := &m.hunks[len(m.hunks)-1]
			if line[0] != '+' {
				h.from += line[1:]
			}
			if line[0] != '-' {
				h.to += line[1:]
			}
		}
	}
	if coreTests[m.pkg] == nil && m.wholeKillers == nil || m.file == "" || m.breaks == "" || len(m.hunks) == 0 {
		t.Fatalf("%s.patch is not a unified diff of a file of a core below a line that says what it breaks", name)
	}
	return m
}

// noteKiller writes the test that found the mutant into its patch, so that the next run begins with that test.
func (m mutant) noteKiller(t *testing.T, killer string) {
	t.Helper()
	path := filepath.Join(mutantsDir, m.name+".patch")
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(text), "\n")
	if strings.HasPrefix(rest, killedBy) {
		_, rest, _ = strings.Cut(rest, "\n")
	}
	if killer != "" {
		rest = killedBy + killer + "\n" + rest
	}
	if err := os.WriteFile(path, []byte(m.breaks+"\n"+rest), 0o600); err != nil {
		t.Fatal(err)
	}
}
