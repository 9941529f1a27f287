package node_test

import (
	"crypto/x509"
	"net/http"
	"testing"
	"time"

	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testcluster"
)

func TestABrokerIsReadyWhileAnyListenerAdmitsClients(t *testing.T) {
	t.Parallel()
	expired := testcluster.NewCA(t).Sign(&x509.Certificate{NotBefore: time.Unix(0, 0), NotAfter: time.Unix(1e9, 0)})
	for more, want := range map[string]int{"": http.StatusServiceUnavailable, ",OTHER://127.0.0.1:0": http.StatusOK} {
		r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), map[string]string{
			"listeners": "PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0" + more, "ssl.keystore.location": expired.KeyStore,
			"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,OTHER:PLAINTEXT,SSL:SSL",
		}))
		if status, text := r.AwaitPage(t, "/readyz", "for listener SSL expired on 2001-09-09"); status != want {
			t.Errorf("%q: status %d, %s", more, status, text)
		}
		r.AwaitPage(t, "/metrics", `klamm_findings{code="certificate-expired",severity="error"} 1`, `use="listener SSL"} 1e+09`)
	}
}
