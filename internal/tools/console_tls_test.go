package tools_test

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"testing"

	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/testkit/testport"
)

func TestTheConsoleTrustsItsProviderAsTheBrokerDoes(t *testing.T) {
	t.Parallel()
	ca, p := testcluster.NewCA(t), newIdentityProvider(t)
	p.TLS = &tls.Config{Certificates: []tls.Certificate{ca.Issue("provider", testport.Host).Pair}}
	p.StartTLS()
	const module = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule"
	entry := fmt.Sprintf("%s required ssl.truststore.location=%q;", module, ca.CertFile)
	r := startWithLogins(t, p, map[string]string{
		"listener.name.sso.oauthbearer.sasl.jaas.config": entry,
	})
	b := testcluster.NewBrowser(t, r.Web, ca.Client())
	if status, page := b.Get("/login/provider"); status != http.StatusOK {
		t.Fatalf("status %d: %s", status, page)
	}
	b.Await("/topics", "orders")
}

func TestTheConsoleWorksOverTLSOrSaysWhyItIsOff(t *testing.T) {
	t.Parallel()
	for clientAuth, want := range map[string]string{
		"none":     `href="/topics"`,
		"required": "The console is off: listener SSL has ssl.client.auth=required",
	} {
		r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), map[string]string{
			"listeners": "SSL://127.0.0.1:0,PLAINTEXT://127.0.0.1:0", "ssl.client.auth": clientAuth,
			"ssl.keystore.location":      testcluster.NewCA(t).Issue("broker", testport.Host).KeyStore, // and no trust store
			"klamm.ssl.allow.system.cas": "true",
		}))
		testcluster.NewBrowser(t, r.Web, nil).Await("/", want)
	}
}
