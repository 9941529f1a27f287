//go:build interop

package interop

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"klamm/internal/testkit/testcluster"
)

// The test opens every page in Chromium, see testdata/console.mjs. KLAMM_CONSOLE_PICTURES names a folder for
// screenshots.
func TestTheConsoleInABrowser(t *testing.T) {
	t.Parallel()
	b := startBroker(t, "web.access=full", "log.trash.retention.ms=3600000", "log.trash.disk.percent=100", "offsets.topic.num.partitions=1",
		"offsets.topic.replication.factor=1", "group.initial.rebalance.delay.ms=0", "schema.registry.listen=127.0.0.1:0")
	for _, topic := range []string{"orders", "email-outbox", "sessions", "scratch"} {
		command(t, testcluster.Binary(), "-b", b.Addr, "topic", "create", topic, "-p", "3").ok(t)
	}
	records := strings.Repeat(`{"order": "o-1", "total": 12.5, "items": [{"sku": "LM-880", "n": 1}]}`+"\n", 100)
	commandInput(t, records, testcluster.Binary(), "-b", b.Addr, "produce", "orders").ok(t)
	const hostile = `a/b?c#d%2e"><img src=x onerror=alert(1)>`
	for _, group := range []string{"billing", hostile} {
		command(t, testcluster.Binary(), "kafka-console-consumer.sh", "--bootstrap-server", b.Addr, "--topic", "orders", "--group", group, "--from-beginning", "--max-messages", "50").ok(t)
	}
	command(t, testcluster.Binary(), "-b", b.Addr, "topic", "delete", "sessions", "--yes").ok(t)
	addSchemas(t, b, hostile)
	// The script has hundreds of steps, each with its own timeout. One for all would depend on the machine's load.
	script := exec.CommandContext(t.Context(), "node", filepath.Join("testdata", "console.mjs"),
		testcluster.Installed(t, "INTEROP_NODE_MODULES"), b.Web, os.Getenv("KLAMM_CONSOLE_PICTURES"), hostile)
	script.Env = testcluster.Env()
	if out, err := script.CombinedOutput(); err != nil || !strings.Contains(string(out), "all well\n") {
		t.Errorf("%v: %s", err, out)
	}
	t.Run("on a phone", consoleOnAPhone)
}

// addSchemas gives the topic payments two versions of a schema, which refer to a subject with some name.
func addSchemas(t *testing.T, b *broker, subject string) {
	t.Helper()
	add := func(text string, args ...string) {
		args = append([]string{"-b", b.Addr, "schema", "add", "--type", "avro"}, append(args, "-")...)
		commandInput(t, text, testcluster.Binary(), args...).ok(t)
	}
	command(t, testcluster.Binary(), "-b", b.Addr, "topic", "create", "payments", "--if-not-exists").ok(t)
	add(`{"type": "record", "name": "shop.Money", "fields": [{"name": "cents", "type": "long"}]}`, subject)
	for _, field := range []string{
		`{"name": "card", "type": "string"}`,
		`{"name": "note", "type": ["null", "string"], "default": null, "doc": "<img src=x onerror=alert(1)> ` + strings.Repeat("long", 40) + `"}`,
	} {
		add(`{"type": "record", "name": "shop.Payment", "fields": [{"name": "amount", "type": "Money"}, `+field+`]}`,
			"--reference", "shop.Money="+subject+":1", "payments-value")
	}
}
