package testbroker

import (
	"crypto/tls"
	"testing"

	"klamm/internal/testkit/testcluster"
	"klamm/internal/testkit/testport"
)

const (
	// PlainUsers is a listener's sasl.jaas.config for PLAIN. Brokers log in as "broker" with the password "b", and
	// "alice" has the password "secret".
	PlainUsers = `org.apache.kafka.common.security.plain.PlainLoginModule required username="broker" password="b" ` +
		`user_broker="b" user_alice="secret";`
	// ScramLogin is a listener's sasl.jaas.config for SCRAM. Brokers log in as "broker" with the password "b".
	ScramLogin = `org.apache.kafka.common.security.scram.ScramLoginModule required username="broker" password="b";`
)

// Certificate makes a certificate of "alice" for loopback, which both a broker and its client use and trust.
func Certificate(t testing.TB) (settings map[string]string, client *tls.Config) {
	t.Helper()
	ca := testcluster.NewCA(t)
	cert, client := ca.Issue("alice", testport.Host), ca.Client()
	client.Certificates = []tls.Certificate{cert.Pair}
	return map[string]string{
		"ssl.keystore.type": "PEM", "ssl.keystore.key": cert.KeyPEM, "ssl.keystore.certificate.chain": cert.CertPEM,
		"ssl.truststore.type": "PEM", "ssl.truststore.certificates": ca.CertPEM,
	}, client
}
