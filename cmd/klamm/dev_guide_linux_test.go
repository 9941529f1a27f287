package main

import (
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"klamm/internal/testkit/manual"
	"klamm/internal/testkit/testcluster"
)

// The commands run on a terminal, because a pipe gets other hints.
func TestTheGuidesOnKlammDevShowItsOutput(t *testing.T) {
	t.Parallel()
	var shown []manual.Example
	for _, heading := range []string{"Get stuck", "See why", "End it"} {
		shown = append(shown, manual.Examples(t, "guide/stuck-deletion.md", heading)...)
	}
	if len(shown) != 10 {
		t.Fatalf("the guide has %d commands, and promises ten", len(shown))
	}
	banner, env := startDevProcess(t, strings.Fields(shown[0].Command)[1:]...)
	if stableLines(banner) != stableLines(strings.Join(shown[0].Shown, "\n")) {
		t.Errorf("klamm dev prints:\n%s", banner)
	}
	check := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range append(shown[1:], manual.Examples(t, "reference/dev.md", "Stop and start brokers")...) {
		args, want := strings.Fields(c.Command)[1:], strings.Join(c.Shown, "\n")
		matches := func() (bool, string) {
			cmd := exec.Command("klamm", args...)
			cmd.Env = append(env, "NO_COLOR=1")
			out := targetLine.ReplaceAll(onTerminal(check, cmd, 250, ""), nil) // the default address has no such line
			if c.Shown[0] == "..." {                                           // the last response, which completes a deletion, can be of any broker
				lines := strings.Split(stableLines(string(out)), "\n")
				isMissing := func(line string) bool { return !slices.Contains(lines, stableLines(line)) }
				return !slices.ContainsFunc(c.Shown[1:], isMissing), string(out)
			}
			if args[1] == "delete" && cmd.ProcessState.Success() { // it only warns if the controller answers within a second
				want, _, _ = strings.Cut(want, "\nklamm: ")
			}
			return stableLines(string(out)) == stableLines(want), string(out)
		}
		if args[0] == "controller" || args[0] == "deletion" { // they watch work that continues in the background
			testcluster.Await(t, "the output is\n"+want, matches)
		} else if ok, out := matches(); !ok {
			t.Fatalf("%s prints:\n%s\nThe guide has:\n%s", args, out, want)
		}
	}
}

// varying matches what differs between two runs.
var varying = regexp.MustCompile(strings.Join([]string{
	`^klamm \d.*: `, `127\.0\.0\.1:\d+`, `\d\d:\d\d:\d\d\.\d+ \S+`, `[\d.]+ ?(µs|ms|s|min)\b( \d+ s\b)?`,
	`Broker \d is the controller, epoch \d+`, `last event \(\w+\)`, `(; )?broker [12]: (waiting for|the broker has not)[^;.]*(; )?`,
}, "|"))

// stableLines returns the lines of an output without what varies. They are sorted, because brokers answer in any order.
func stableLines(output string) string {
	var lines []string
	for line := range strings.Lines(output) {
		lines = append(lines, strings.Join(strings.Fields(varying.ReplaceAllString(line, "")), " "))
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}
