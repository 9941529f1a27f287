package main

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// filesIn returns the contents of the files in a folder.
func filesIn(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := map[string]string{}
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		data, err := os.ReadFile(path)
		files[path] = string(data)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// The tests in interop/kraft let Kafka run in between.
func TestABrokerGoesToKRaftAndBack(t *testing.T) {
	dir := t.TempDir()
	logs, klamm, kafka := filepath.Join(dir, "log"), filepath.Join(dir, "klamm.properties"), filepath.Join(dir, "kafka.properties")
	for file, text := range map[string]string{
		klamm: fmt.Sprintf("broker.id=1\nlisteners=PLAINTEXT://127.0.0.1:0\nlog.dirs=%s\netcd.data.dir=%s/etcd\nweb.listen=\nlog.retention.hours=1000\n", logs, dir) +
			withoutAuditTopic,
		kafka: fmt.Sprintf("process.roles=broker,controller\nnode.id=1\ncontroller.quorum.voters=1@localhost:9093\nlog.dirs=%s/\n", logs) +
			"listeners=PLAINTEXT://localhost:9092\n",
	} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	consent := ""
	expect := func(exit int, args string, parts ...string) {
		t.Helper()
		out := command(t, exit, append(strings.Fields("migrate "+args+consent), "--config", klamm, "--kafka-config", kafka)...)
		for _, part := range parts {
			if !strings.Contains(out, part) {
				t.Errorf("%s: %q is missing in\n%s", args, part, out)
			}
		}
	}
	// serve starts klamm, and writes a record, which must get the offset.
	serve := func(offset int64, meanwhile func()) {
		t.Helper()
		addr, stop := startBroker(t, klamm)
		defer stop()
		cl, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.DefaultProduceTopic("t"))
		if err != nil {
			t.Fatal(err)
		}
		defer cl.Close()
		if _, err := kadm.NewClient(cl).CreateTopic(t.Context(), 1, 1, nil, "t"); (err == nil) != (offset == 0) {
			t.Fatalf("create the topic: %v", err)
		}
		if r, err := cl.ProduceSync(t.Context(), kgo.StringRecord("a")).First(); err != nil || r.Offset != offset {
			t.Fatalf("the record has offset %d, want %d: %v", r.Offset, offset, err)
		}
		meanwhile()
	}
	unchanged := func(do func()) {
		t.Helper()
		before := filesIn(t, logs)
		do()
		if diff := cmp.Diff(before, filesIn(t, logs)); diff != "" {
			t.Error(diff)
		}
	}

	serve(0, func() { expect(1, "to-kraft", "Stop all nodes") })
	if out := command(t, 2, "migrate", "to-kraft", "--config", klamm); !strings.Contains(out, "process.roles=broker,controller") {
		t.Errorf("without Kafka's file: %s", out)
	}
	unchanged(func() {
		expect(0, "to-kraft --dry-run", "1 topics", "num.recovery.threads.per.data.dir", "would be refused", "Dry run")
	})
	consent = " --accept log.retention.ms"
	unchanged(func() { expect(1, "to-kraft", "log.flush.interval.messages changes from 1 to", "weaken durability") })
	consent = " --accept log.flush.interval.messages"
	const both = " --accept log.flush.interval.messages,log.retention.ms"
	unchanged(func() { expect(1, "to-kraft", "which can weaken retention", both) })
	consent = both
	unchanged(func() { expect(0, "to-kraft", "is migrated"); expect(0, "to-kraft --undo", "is undone") })

	reports := " " + filepath.Join(dir, "reports")
	expect(0, "to-kraft --write-report"+reports, "node-1.report")
	serve(1, func() {})
	expect(1, "to-kraft --reports"+reports, "has changed since")
	expect(0, "to-kraft --write-report"+reports)
	expect(0, "to-kraft --reports"+reports, "is migrated")
	unchanged(func() {
		expect(0, "to-kraft -o json", "was migrated before", `"state"`)
		if out := command(t, 1, "serve", klamm); !strings.Contains(out, "klamm migrate from-kraft") {
			t.Errorf("a start on Kafka's disks: %s", out)
		}
	})

	unchanged(func() { expect(0, "from-kraft", "is migrated"); expect(0, "from-kraft --undo", "is undone") })
	expect(0, "from-kraft", "is migrated")
	serve(2, func() {})
	expect(1, "from-kraft --undo", "klamm has run on this node")
	expect(0, "to-kraft", "is migrated")
}
