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

// readInBrowser runs a scene of testdata/console_reading.mjs, which changes the cluster by the command line.
func readInBrowser(t *testing.T, scene string, b *broker) {
	t.Helper()
	script := exec.CommandContext(t.Context(), "node", filepath.Join("testdata", "console_reading.mjs"),
		testcluster.Installed(t, "INTEROP_NODE_MODULES"), scene, b.Web, testcluster.Binary(), b.Addr,
		os.Getenv("KLAMM_CONSOLE_PICTURES"))
	script.Env = testcluster.Env()
	if out, err := script.CombinedOutput(); err != nil || !strings.Contains(string(out), "all well\n") {
		t.Errorf("%v: %s", err, out)
	}
}

func TestTheConsoleKeepsWhatSomebodyReads(t *testing.T) {
	t.Parallel()
	for _, scene := range []string{"reading", "tail", "preview"} {
		t.Run(scene, func(t *testing.T) {
			t.Parallel()
			readInBrowser(t, scene, startBroker(t, "web.access=full"))
		})
	}
}

func TestTheConsoleKeepsItsPageWhenTheSessionEnds(t *testing.T) {
	t.Parallel()
	b := startBroker(t, "listeners=PLAINTEXT://127.0.0.1:0,LOGIN://127.0.0.1:0", "inter.broker.listener.name=PLAINTEXT",
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,LOGIN:SASL_PLAINTEXT", "sasl.enabled.mechanisms=SCRAM-SHA-512",
		"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS;User:mira")
	commandInput(t, "mira\n", testcluster.Binary(), "-b", b.Addr, "user", "create", "mira", "--yes").ok(t)
	readInBrowser(t, "session", b)
}
