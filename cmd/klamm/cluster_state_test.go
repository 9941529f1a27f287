package main

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/config"
	"klamm/internal/node"
	"klamm/internal/stores"
)

// startBroker runs a broker with a configuration file; stop stops it.
func startBroker(t *testing.T, file string) (addr string, stop func()) {
	t.Helper()
	c, _, err := config.Load(file, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	ready, ended := make(chan node.Endpoint, 1), make(chan error, 1)
	go func() {
		ended <- node.Run(ctx, node.Options{Config: c, Log: slog.New(slog.DiscardHandler), Ready: func(e node.Endpoint) { ready <- e }})
	}()
	select {
	case e := <-ready:
		return e.Bootstrap, func() {
			cancel()
			if err := <-ended; err != nil {
				t.Errorf("stop: %v", err)
			}
		}
	case err := <-ended:
		cancel()
		t.Fatalf("the broker did not start: %v", err)
		panic("not reached")
	}
}

// withoutAuditTopic is for tests that count topics, because that one appears a moment after the first change.
const withoutAuditTopic = "audit.topic.enable=false\n"

func command(t *testing.T, want int, args ...string) string {
	t.Helper()
	var out bytes.Buffer
	if got := run(args, &out, &out); got != want {
		t.Fatalf("klamm %s: exit code %d, want %d\n%s", strings.Join(args, " "), got, want, &out)
	}
	return out.String()
}

func TestAClustersStateIsBackedUpWhileItRunsAndRestored(t *testing.T) {
	dir, err := os.MkdirTemp("", "klamm") // a short path: the socket of the embedded etcd has to fit
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	file, backup, etcd := filepath.Join(dir, "server.properties"), filepath.Join(dir, "backup"), filepath.Join(dir, "etcd")
	text := fmt.Sprintf("broker.id=1\nlisteners=PLAINTEXT://127.0.0.1:0\nlog.dirs=%s/log\netcd.data.dir=%s\nweb.listen=\n", dir, etcd)
	if err := os.WriteFile(file, []byte(text+withoutAuditTopic), 0o600); err != nil {
		t.Fatal(err)
	}
	addr, stop := startBroker(t, file)
	cl, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.DefaultProduceTopic("t"))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := kadm.NewClient(cl).CreateTopic(t.Context(), 1, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	if err := cl.ProduceSync(t.Context(), kgo.StringRecord("a"), kgo.StringRecord("b")).FirstErr(); err != nil {
		t.Fatal(err)
	}
	out := command(t, 0, "cluster", "backup", backup, "--config", file)
	_, check, suggested := strings.Cut(out, "Check it at any time: klamm ")
	if !suggested || !strings.Contains(out, "1 topics") {
		t.Fatalf("backup says\n%s", out)
	}
	if out := command(t, 0, strings.Fields(check)...); !strings.Contains(out, "is valid") {
		t.Errorf("the suggested check says\n%s", out)
	}
	command(t, 1, "cluster", "restore", file, "--dry-run") // it is no backup
	command(t, 2, "cluster", "restore", backup)
	command(t, 2, "cluster", "restore", "file://"+dir, "--dry-run")
	command(t, 1, "cluster", "backup", backup, "--config", file) // it replaces no file
	cl.Close()
	stop()

	if out := command(t, 1, "cluster", "restore", backup, "--config", file); !strings.Contains(out, "not empty") {
		t.Errorf("restore over a state says\n%s", out)
	}
	if err := os.RemoveAll(etcd); err != nil {
		t.Fatal(err)
	}
	if out := command(t, 0, "cluster", "restore", backup, "--config", file, "--dry-run"); !strings.Contains(out, "Dry run") || stores.HoldsEtcd(etcd) {
		t.Errorf("a dry run says\n%s", out)
	}
	command(t, 0, "cluster", "restore", backup, "--config", file)

	addr, stop = startBroker(t, file)
	defer stop()
	if cl, err = kgo.NewClient(kgo.SeedBrokers(addr), kgo.ConsumeTopics("t")); err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	if got := cl.PollRecords(t.Context(), 2); got.NumRecords() != 2 || got.Err() != nil {
		t.Errorf("%d records, %v; want 2", got.NumRecords(), got.Err())
	}
}
