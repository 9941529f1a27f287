package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestEditsMoveNoLine(t *testing.T) {
	for _, e := range edits {
		if strings.Count(e.old, "\n") != strings.Count(e.new, "\n") {
			t.Errorf("the edit of %q moves the lines of %s", e.old, e.file)
		}
	}
}

func TestAnEditMustMatchExactly(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "f"), []byte("a b b"), 0o600); err != nil {
		t.Fatal(err)
	}
	files, err := applyEdits(dir, []edit{after("f", "a", "x"), {"f", 2, "b", "y"}})
	if err != nil || files["f"] != "a; x y y" {
		t.Errorf("got %q, %v", files, err)
	}
	for _, e := range []edit{replace("f", "b", ""), replace("f", "c", ""), replace("missing", "a", "")} {
		if _, err := applyEdits(dir, []edit{e}); err == nil {
			t.Errorf("%v was applied", e)
		}
	}
}

func TestAnUnusableGoIsRefused(t *testing.T) {
	for tc, want := range map[toolchain]string{
		{knownRelease + ".3", "/go", "/mod"}:            "",
		{knownRelease + ".3 X:nodwarf5", "/go", "/mod"}: "",
		{"go1.99.0", "/go", "/mod"}:                     "this is go1.99.0",
		{knownRelease + ".3", "/mod/toolchain", "/mod"}: "module cache",
	} {
		if err := tc.check(); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%v: got %v, want %q", tc, err, want)
		}
	}
}

func TestListsOfSeeds(t *testing.T) {
	seeds, err := parseSeeds("7,1-2")
	got := slices.Collect((&options{seeds: seeds}).jobs([]string{"script"}))
	if want := []job{{script: "script"}, {seed: 7}, {seed: 1}, {seed: 2}}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v, %v, want %v", got, err, want)
	}
	for _, list := range []string{"", "1,", "-1", "2-1", "1-2-3", "x", "1-18446744073709551615"} {
		if _, err := parseSeeds(list); err == nil {
			t.Errorf("%q was accepted", list)
		}
	}
}

func TestShortenedOutputKeepsTheGoroutineThatStopsTheClock(t *testing.T) {
	idle := strings.Repeat("\n\ngoroutine 2 [select (durable), synctest bubble 1]:\nidle()", 500)
	got := shorten("panic: x\n\ngoroutine 1 [running]:\nfirst()" + idle + "\n\ngoroutine 3 [runnable, synctest bubble 1]:\nspin()")
	requireAll(t, got, "panic: x", "first()", "spin()", "496 more goroutines")
	requireAll(t, shorten("head\n"+strings.Repeat("x\n", maxLines)+"tail"), "head", "2 more lines", "tail")
}

func TestTheReportNamesFailuresAndDifferentTraces(t *testing.T) {
	var out strings.Builder
	r := newReport(&options{pkg: wholePackage, testArgs: []string{"-a", "-b"}}, &out)
	add := func(seed uint64, trace string, err error) {
		output := "history\nwhole: seed=1 simulated=60s operations=10 faults=2 trace=" + trace
		r.add(result{job{seed: seed}, parseSummary(output), filepath.Join(t.TempDir(), "f"), output, err})
	}
	add(1, "aa", nil)
	add(1, "aa", nil)
	add(2, "aa", nil)
	add(2, "bb", nil)
	add(3, "aa", errors.New("exit status 1"))
	if err := r.finish(); err == nil || err.Error() != "2 failed: seed-2 seed-3" {
		t.Errorf("got %v", err)
	}
	requireAll(t, out.String(), "seed-2: it does not replay", "exit status 1\nhistory", "make whole SEEDS=3 FLAGS='-a -b'",
		"3 seeds", (3*time.Minute).String()+" simulated, 30 operations, 6 faults")
}

func TestOnlyTheFixedSetMustReachEachRarePath(t *testing.T) {
	for _, tc := range []struct {
		scripts string
		seeds   uint64
		fails   bool
	}{{".", fixedSeeds, true}, {".", fixedSeeds - 1, false}, {"Merge", fixedSeeds, false}} {
		var out strings.Builder
		r := newReport(&options{scripts: tc.scripts}, &out)
		r.add(result{job: job{script: "TestMerge"}, output: "whole: reached=2 a cut\nwhole: reached=3 a cut\n"})
		for seed := range tc.seeds {
			r.add(result{job: job{seed: seed}, output: fmt.Sprintf("whole: reached=%d a cut\nwhole: reached=0 a loss\n", seed/18)})
		}
		err := r.finish()
		if (err != nil) != tc.fails || err != nil && !strings.HasSuffix(err.Error(), ": a loss") {
			t.Errorf("%+v: got %v", tc, err)
		}
		seeds := tc.seeds - 18
		requireAll(t, out.String(), fmt.Sprintf("%5d  %5d        1  a cut\n    0      0        0  a loss\n", 5+seeds, seeds))
	}
}

func requireAll(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing in:\n%s", part, text)
		}
	}
}
