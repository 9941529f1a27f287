package main

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"klamm/internal/testkit/manual"
	"klamm/internal/testkit/testcluster"
)

func TestStoppingAndStartingTheBrokersOfKlammDev(t *testing.T) {
	t.Parallel()
	testscript.Run(t, testscript.Params{Files: []string{filepath.Join("testdata", "dev_failover.txtar")}})
}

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
	for _, c := range append(shown[1:], manual.Examples(t, "guide/failover-test.md", "Test a failover")...) {
		args, want := strings.Fields(c.Command)[1:], strings.Join(c.Shown, "\n")
		matches := func() (bool, string) {
			cmd := exec.Command("klamm", args...)
			cmd.Env = env
			out, err := cmd.CombinedOutput() // the guide also shows refusals
			if c.Shown[0] == "..." {         // the last response, which completes a deletion, can be of any broker
				lines := strings.Split(stableLines(string(out)), "\n")
				isMissing := func(line string) bool { return !slices.Contains(lines, stableLines(line)) }
				return !slices.ContainsFunc(c.Shown[1:], isMissing), string(out)
			}
			if args[1] == "delete" && err == nil { // it only warns if the controller answers within a second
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

func TestWatchingTransitionsContinuesWithTheNextController(t *testing.T) {
	t.Parallel()
	_, env := startDevProcess(t, "dev", "--brokers", "1")
	readUntil := startKlamm(t, env, "controller", "transitions", "orders", "--watch=20ms")
	readUntil("Now: no partitions.")
	klamm := func(args ...string) {
		cmd := exec.Command("klamm", args...)
		cmd.Env = env
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", args, err, out)
		}
	}
	klamm("topic", "create", "orders")
	seen := readUntil("NewReplica -> OnlineReplica")
	klamm("dev", "kill", "1")
	klamm("dev", "start", "1")
	seen += readUntil("The history of earlier controllers is gone.")
	klamm("topic", "delete", "orders", "--yes")
	seen += readUntil("ReplicaDeletionSuccessful -> NonExistentReplica")
	if strings.Count(seen, "-> NewPartition") != 1 || strings.Count(seen, "-> ReplicaDeletionStarted") != 1 {
		t.Errorf("transitions are repeated or missing:\n%s", seen)
	}
}

// startDevProcess runs klamm dev on free ports. The environment only names broker 1, as the default address does.
func startDevProcess(t *testing.T, args ...string) (banner string, env []string) {
	env = append(os.Environ(), "XDG_CONFIG_HOME="+t.TempDir(), "KLAMM_CONTEXT=", "KLAMM_WEB=")
	banner = startKlamm(t, env, append(args, "--port", "0", "--web", "127.0.0.1:0")...)("Ctrl-C")
	_, addresses, _ := strings.Cut(banner, "bootstrap.servers=")
	return banner, append(env, "KLAMM_BROKERS="+addresses[:strings.IndexAny(addresses, ",\n")])
}

// startKlamm runs a command until the test ends. readUntil returns its next lines, up to one with the text.
func startKlamm(t *testing.T, env []string, args ...string) (readUntil func(text string) string) {
	cmd := exec.Command("klamm", args...)
	var errs strings.Builder
	cmd.Env, cmd.Stderr = env, &errs
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM) // Wait reports an earlier end
		if err := cmd.Wait(); err != nil {
			t.Errorf("%s: %v\n%s", args, err, &errs)
		}
	})
	lines := bufio.NewScanner(out)
	return func(text string) (read string) {
		for !strings.Contains(read, text) {
			if !lines.Scan() {
				t.Fatalf("%s has ended without printing %q:\n%s", args, text, read)
			}
			read += lines.Text() + "\n"
		}
		return read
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
