//go:build interop

package interop

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"klamm/internal/testkit/testcluster"
	"klamm/internal/testkit/testport"
)

// startKeycloak starts Keycloak with the realm of testdata/keycloak.json, and returns the issuer. For a browser, that
// is another site than 127.0.0.1, as a provider is for its users.
func startKeycloak(t *testing.T, consoles ...string) (n *testcluster.Node, issuer string) {
	t.Helper()
	n = testcluster.NewNode(t, "keycloak")
	home := filepath.Join(n.Dir, "home") // it keeps its database beside its programs
	if err := os.CopyFS(home, os.DirFS(testcluster.Installed(t, "INTEROP_KEYCLOAK"))); err != nil {
		t.Fatal(err)
	}
	realm, err := os.ReadFile(filepath.Join("testdata", "keycloak.json"))
	if err != nil {
		t.Fatal(err)
	}
	redirects := strings.Join(consoles, `/login/return", "`) + "/login/return"
	n.Write("home/data/import/main-realm.json", strings.ReplaceAll(string(realm), "REDIRECT_URIS", redirects))
	host, port, _ := net.SplitHostPort(testport.Address(t))
	n.Env = []string{"JAVA_OPTS_APPEND=-XX:TieredStopAtLevel=1"}
	n.Exec(filepath.Join(home, "bin", "kc.sh"), "start", "--optimized", "--import-realm", "--cache=local",
		"--http-enabled=true", "--http-host="+host, "--http-port="+port, "--hostname=http://localhost:"+port,
		"--spi-events-listener--jboss-logging--success-level=info")
	t.Cleanup(func() { n.Stop() }) // SIGKILL would only end the script, and not its JVM
	n.AwaitOutput(`Listening on`)
	n.AwaitOutput(`Bootstrap completed`)
	return n, "http://localhost:" + port + "/realms/main"
}

// The test follows the section on single sign-on in docs/guide/console.md. See testdata/console_sign_in.mjs.
func TestPeopleSignInAtKeycloak(t *testing.T) {
	t.Parallel()
	good, wrong := testport.Address(t), testport.Address(t)
	keycloak, issuer := startKeycloak(t, "http://"+good, "http://"+wrong)
	start := func(web, audience string, more ...string) *broker {
		b := newBroker(t, "broker.id=1", "web.listen="+web)
		b.Set("listeners=PLAINTEXT://"+b.Addr+",CLIENTS://127.0.0.1:0", "inter.broker.listener.name=PLAINTEXT",
			"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CLIENTS:SASL_PLAINTEXT",
			"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS",
			"listener.name.clients.sasl.enabled.mechanisms=OAUTHBEARER",
			"sasl.oauthbearer.jwks.endpoint.url="+issuer+"/protocol/openid-connect/certs",
			"sasl.oauthbearer.expected.issuer="+issuer, "sasl.oauthbearer.expected.audience="+audience,
			"sasl.oauthbearer.sub.claim.name=preferred_username",
			// With these, neither a connection nor a login outlasts its token.
			"connections.max.reauth.ms=3600000", "sasl.oauthbearer.clock.skew.seconds=0",
			"web.oidc.issuer="+issuer, "web.oidc.client.id=klamm-console",
			"web.oidc.client.secret=${file:"+b.Write("secrets.properties", "console=the console's secret")+":console}")
		b.Set(more...)
		b.Start()
		return b
	}
	b, refusing := start(good, "kafka"), start(wrong, "billing", "web.oidc.parameters=prompt=login")
	for _, line := range []string{"topic create orders", "topic create salaries", "acl allow anna read topic orders",
		"produce orders first-order", "produce salaries a-salary"} {
		b.klamm(append([]string{"-b", b.Addr}, strings.Fields(line)...)...).ok(t)
	}

	script := exec.CommandContext(t.Context(), "node", filepath.Join("testdata", "console_sign_in.mjs"),
		testcluster.Installed(t, "INTEROP_NODE_MODULES"), b.Web, refusing.Web, issuer)
	script.Env = testcluster.Env()
	if out, err := script.CombinedOutput(); err != nil || !strings.Contains(string(out), "all well\n") {
		t.Errorf("%v: %s", err, out)
	}
	if !keycloak.Log.Contains(`type="REFRESH_TOKEN"`) {
		t.Error("Keycloak has renewed no token")
	}
	if !refusing.Log.Contains("sasl.oauthbearer.expected.audience") {
		t.Error("the broker's log does not name the setting that refuses the tokens")
	}
}
