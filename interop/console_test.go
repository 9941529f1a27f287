//go:build interop

package interop

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// The test opens every page in Chromium, see testdata/console.mjs. KLAMM_CONSOLE_PICTURES names a folder for
// screenshots.
func TestTheConsoleInABrowser(t *testing.T) {
	b := startBroker(t, "web.access=full", "log.trash.retention.ms=3600000", "log.trash.disk.percent=100", "offsets.topic.num.partitions=1",
		"offsets.topic.replication.factor=1", "group.initial.rebalance.delay.ms=0")
	for _, topic := range []string{"orders", "email-outbox", "sessions"} {
		command(t, klammBinary, "-b", b.addr, "topic", "create", topic, "-p", "3").ok(t)
	}
	records := strings.Repeat(`{"order": "o-1", "total": 12.5, "items": [{"sku": "LM-880", "n": 1}]}`+"\n", 100)
	commandInput(t, records, klammBinary, "-b", b.addr, "produce", "orders").ok(t)
	const hostile = `a/b?c#d%2e"><img src=x onerror=alert(1)>`
	for _, group := range []string{"billing", hostile} {
		command(t, klammBinary, "kafka-console-consumer.sh", "--bootstrap-server", b.addr, "--topic", "orders", "--group", group, "--from-beginning", "--max-messages", "50").ok(t)
	}
	command(t, klammBinary, "-b", b.addr, "topic", "delete", "sessions", "--yes").ok(t)
	r := command(t, "node", filepath.Join("testdata", "console.mjs"), env(t, "INTEROP_NODE_MODULES"), b.web, os.Getenv("KLAMM_CONSOLE_PICTURES"), hostile)
	if out := r.ok(t); !strings.HasSuffix(out, "all well\n") {
		t.Errorf("stdout: %s\nstderr: %s", out, r.stderr)
	}
}
