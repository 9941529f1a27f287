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

// playInBrowser runs a scene of a script in testdata, which also uses the command line.
func playInBrowser(t *testing.T, file, scene string, b *broker) {
	t.Helper()
	script := exec.CommandContext(t.Context(), "node", filepath.Join("testdata", file),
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
			playInBrowser(t, "console_reading.mjs", scene, startBroker(t, "web.access=full"))
		})
	}
}

func TestTheConsoleKeepsItsPageWhenTheSessionEnds(t *testing.T) {
	t.Parallel()
	playInBrowser(t, "console_reading.mjs", "session", startBrokerOfMira(t))
}

// startBrokerOfMira starts a broker whose console needs a sign-in. The password of the super user mira is her name.
func startBrokerOfMira(t *testing.T, settings ...string) *broker {
	t.Helper()
	b := startBroker(t, append(settings,
		"listeners=PLAINTEXT://127.0.0.1:0,LOGIN://127.0.0.1:0", "inter.broker.listener.name=PLAINTEXT",
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,LOGIN:SASL_PLAINTEXT", "sasl.enabled.mechanisms=SCRAM-SHA-512",
		"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS;User:mira")...)
	commandInput(t, "mira\n", testcluster.Binary(), "-b", b.Addr, "user", "create", "mira", "--yes").ok(t)
	return b
}
