package stores

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"klamm/internal/config"
	"klamm/internal/testkit/testcluster"
)

func TestAStoreOfZooKeepersTLSThatCannotBeUsedIsNamedByItsKey(t *testing.T) {
	for want, tls := range map[string]config.TLS{
		"zookeeper.ssl.truststore.location: open /absent": {TrustStore: config.Store{Location: "/absent"}},
		"zookeeper.ssl.keystore.location: open /absent":   {KeyStore: config.Store{Location: "/absent"}},
		"zookeeper.ssl.cipher.suites: X is not supported": {CipherSuites: []string{"X"}},
	} {
		tls.Protocols = []string{"TLSv1.3"}
		_, err := ExamineZooKeeper(t.Context(), config.ZooKeeper{Connect: "localhost:1", TLS: &tls}, slog.New(slog.DiscardHandler))
		if err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
}

func TestEachConnectionToZooKeeperUsesTheRenewedCertificate(t *testing.T) {
	file := filepath.Join(t.TempDir(), "client.pem")
	write := func(text string) {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	renew := func() []byte {
		cert := testcluster.NewCA(t).Issue("alice")
		write(cert.KeyPEM + cert.CertPEM)
		return cert.Pair.Certificate[0]
	}
	renew()
	next, err := renewedTLS(&config.TLS{KeyStore: config.Store{Type: "PEM", Location: file}, Protocols: []string{"TLSv1.3"}}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	want := renew()
	if !bytes.Equal(next("zk").Certificates[0].Certificate[0], want) {
		t.Error("the old certificate is still in use")
	}
	write("half of a file")
	if !bytes.Equal(next("zk").Certificates[0].Certificate[0], want) {
		t.Error("the last usable certificate is not in use")
	}
}
