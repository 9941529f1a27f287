package main

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
)

func TestStoppingAndStartingTheBrokersOfKlammDev(t *testing.T) {
	t.Parallel()
	testscript.Run(t, testscript.Params{Files: []string{filepath.Join("testdata", "dev_failover.txtar")}})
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
	env = append(os.Environ(), "XDG_CONFIG_HOME="+t.TempDir(), "KLAMM_CONTEXT=")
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
