package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"go.etcd.io/etcd/server/v3/storage/wal"

	"klamm/internal/testkit/testsize"

	"github.com/rogpeppe/go-internal/testscript"

	"klamm/internal/node"

	_ "klamm/internal/testkit/testdisk" // tests start brokers and logs, which sync to the disk
)

// TestMain lets scripts run klamm in a separate process.
func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", "64")                               // so that the long tour begins at once
	wal.SegmentSizeBytes = testsize.Pick(1<<20, wal.SegmentSizeBytes) // each etcd allocates four such files
	testscript.Main(m, map[string]func(){"klamm": checkedMain})
}

// TestSessions runs the sessions in testdata/sessions like a user. Each script has its own three brokers, because many
// commands see or change the whole cluster.
func TestSessions(t *testing.T) {
	t.Parallel()
	settings := map[string]string{"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "super.users": "User:ANONYMOUS"}
	running := make(chan struct{}, 3) // more would delay each other's commands
	testscript.Run(t, testscript.Params{
		Dir: filepath.Join("testdata", "sessions"),
		Setup: func(e *testscript.Env) error {
			t := e.T().(testing.TB)
			running <- struct{}{}
			t.Cleanup(func() { <-running })
			useCluster(e, devCluster(t, settings))
			return nil
		},
	})
}

func useCluster(e *testscript.Env, cluster node.DevCluster) {
	e.Setenv("KLAMM_BROKERS", cluster.BootstrapServers())
	e.Setenv("ONE_BROKER", cluster.Bootstrap[0])
	e.Setenv("PRINCIPAL", "User:ANONYMOUS")
	e.Setenv("EPOCH", strconv.FormatInt(time.Now().Unix(), 10))
	e.Setenv("WEB", cluster.Web[len("http://"):])
	e.Setenv("XDG_CONFIG_HOME", filepath.Join(e.WorkDir, "config"))
}

// devCluster runs three brokers until the test ends.
func devCluster(t testing.TB, settings map[string]string) node.DevCluster {
	t.Helper()
	c, _ := devClusterWithDir(t, settings)
	return c
}

func devClusterWithDir(t testing.TB, settings map[string]string) (node.DevCluster, string) {
	t.Helper()
	return adjustedCluster(t, settings, nil)
}

func adjustedCluster(t testing.TB, settings map[string]string, adjust func(int, map[string]string)) (node.DevCluster, string) {
	t.Helper()
	dir, err := os.MkdirTemp("", "klamm-sessions-") // not t.TempDir: the brokers' directories go in the background
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	ready, ended := make(chan node.DevCluster, 1), make(chan error, 1)
	go func() {
		ended <- node.RunDev(ctx, node.DevOptions{Brokers: 3, Dir: dir, Web: "127.0.0.1:0", Settings: settings, Adjust: adjust, Log: slog.New(slog.NewTextHandler(io.Discard, nil)),
			LogLevel: slog.LevelError, Version: "test", Ready: func(c node.DevCluster) { ready <- c }})
	}()
	t.Cleanup(func() {
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	select {
	case c := <-ready:
		return c, dir
	case err := <-ended:
		ended <- nil
		t.Fatal(fmt.Errorf("the cluster did not start: %w", err))
		return node.DevCluster{}, ""
	}
}

// The user of this session is no super user, so that rules can take permissions away.
func TestASessionWithFewRights(t *testing.T) {
	t.Parallel()
	cluster := devCluster(t, map[string]string{"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "allow.everyone.if.no.acl.found": "true",
		"log.trash.retention.ms": "0"})
	testscript.Run(t, testscript.Params{
		Files: []string{filepath.Join("testdata", "few_rights.txtar")},
		Setup: func(e *testscript.Env) error {
			useCluster(e, cluster)
			return nil
		},
	})
}

func TestTheBrokersOfKlammDevShareTheLimitOfOpenFiles(t *testing.T) {
	t.Parallel()
	testscript.Run(t, testscript.Params{Files: []string{filepath.Join("testdata", "dev_files.txtar")}})
}
