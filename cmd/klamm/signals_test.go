package main

import (
	"bufio"
	"context"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"syscall"
	"testing"
	"time"
)

// Ctrl-C also ends the reader in "klamm serve 2>&1 | tee log", and a closed terminal sends SIGHUP. The broker must
// still close its logs.
func TestBrokersStopCleanlyWithoutAReaderOfTheirOutput(t *testing.T) {
	for name, args := range map[string]string{
		"serve":  "serve --override listeners=PLAINTEXT://127.0.0.1:0 --override web.listen=",
		"hangup": "serve --override listeners=PLAINTEXT://127.0.0.1:0 --override web.listen=",
		"dev":    "dev --brokers 1 --port 0 --web= --dir data --log-level info",
	} {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			cmd := exec.CommandContext(ctx, "klamm", strings.Fields(args)...)
			cmd.Dir, cmd.Stderr = t.TempDir(), closedPipe(t)
			banner, err := cmd.StdoutPipe()
			if err != nil {
				t.Fatal(err)
			}
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			if !bufio.NewScanner(banner).Scan() {
				t.Fatalf("the broker did not start: %v", cmd.Wait())
			}
			stop := syscall.SIGINT
			if name == "hangup" && !signal.Ignored(syscall.SIGHUP) { // the broker inherits nohup
				stop = syscall.SIGHUP
			}
			if err := cmd.Process.Signal(stop); err != nil {
				t.Error(err)
			}
			if err := cmd.Wait(); err != nil {
				t.Errorf("the broker did not stop cleanly: %v", err)
			}
		})
	}
}

// closedPipe returns the writing end of a pipe that has no reader.
func closedPipe(t *testing.T) *os.File {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = w.Close() })
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	return w
}
