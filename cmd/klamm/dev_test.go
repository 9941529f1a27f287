package main

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"klamm/internal/klammapi/devcontrol"
	"klamm/internal/node"
)

type noBrokers struct{ devcontrol.Cluster }

func (noBrokers) Brokers() []devcontrol.Broker { return nil }

// When a broker fails, the command that runs with the cluster is stopped, and the failure is reported.
func TestTheCommandOfADevClusterEndsWithTheCluster(t *testing.T) {
	failure := errors.New("a broker failed")
	dir := t.TempDir()
	begun := filepath.Join(dir, "begun")
	if err := syscall.Mkfifo(begun, 0o600); err != nil {
		t.Fatal(err)
	}
	o := devOptions{DevOptions: node.DevOptions{Dir: dir}, command: []string{"sh", "-c", `echo begun > "$0"; exec sleep 1000`, begun}}
	run := func(_ context.Context, o node.DevOptions) error {
		o.Ready(node.DevCluster{Bootstrap: []string{"127.0.0.1:9092"}, Control: noBrokers{}})
		_, err := os.ReadFile(begun) // waits for the command
		return errors.Join(failure, err)
	}
	ended := make(chan error, 1)
	go func() {
		var out bytes.Buffer
		_, err := runDev(o, run, nil, &out)
		ended <- err
	}()
	select {
	case err := <-ended:
		if !errors.Is(err, failure) {
			t.Errorf("ended with %v, want %v", err, failure)
		}
	case <-time.After(10 * time.Second):
		t.Error("the command still runs ten seconds after the cluster has failed")
	}
}
