package certs

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"klamm/internal/config"
	"klamm/internal/testkit/testcluster"
)

// connectTo returns the error of a client's handshake with a server that has a certificate.
func connectTo(t *testing.T, server testcluster.Certificate, client *tls.Config) error {
	t.Helper()
	l, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{server.Pair}})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		if conn, err := l.Accept(); err == nil {
			_ = conn.(*tls.Conn).Handshake()
			_ = conn.Close()
		}
	}()
	conn, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	return tls.Client(conn, client).Handshake()
}

func TestTheCommonNameCountsWithoutADNSName(t *testing.T) {
	ca, limited := testcluster.NewCA(t), testcluster.NewCA(t)
	constraints := &x509.Certificate{IsCA: true, BasicConstraintsValid: true, PermittedDNSDomains: []string{"other.test"}}
	constraints.Subject.CommonName = "limited"
	limited.Certificate = limited.Sign(constraints)
	client := ca.Client()
	client.RootCAs.AddCert(limited.Pair.Leaf)
	for name, c := range map[string]struct {
		server   testcluster.Certificate
		host     string
		accepted bool
	}{
		"a common name":             {ca.Issue("k1"), "k1", true},
		"in another case":           {ca.Issue("K1.test"), "k1.test", true},
		"a wildcard":                {ca.Issue("*.kafka.test"), "k1.kafka.test", true},
		"a wildcard in a label":     {ca.Issue("k1", "kafka-*.test"), "Kafka-1.test", true},
		"another prefix":            {ca.Issue("k1", "kafka-*.test"), "zk-1.test", false},
		"a wildcard for two labels": {ca.Issue("k1", "kafka-*.test"), "kafka-1.a.test", false},
		"beside an address":         {ca.Issue("k1", "10.0.0.1"), "k1", true},
		"an alternative address":    {ca.Issue("k1", "10.0.0.1"), "10.0.0.1", true},
		"another address":           {ca.Issue("k1", "10.0.0.1"), "10.0.0.2", false},
		"another name":              {ca.Issue("k2"), "k1", false},
		"beside a DNS name":         {ca.Issue("k1", "k2"), "k1", false},
		"an address as the name":    {ca.Issue("10.0.0.1"), "10.0.0.1", false},
		"no name at all":            {ca.Issue(""), "", false},
		"an unknown CA":             {testcluster.NewCA(t).Issue("k1"), "k1", false},
		"outside the CA's domains":  {limited.Issue("k1.test"), "k1.test", false},
	} {
		if err := connectTo(t, c.server, ForHost(client, c.host)); (err == nil) != c.accepted {
			t.Errorf("%s: %v, want accepted: %t", name, err, c.accepted)
		}
	}
}

// listenerWith opens a key store with more certificates in its chain, and a trust store unless it is "".
func listenerWith(t *testing.T, own testcluster.Certificate, chain, trusted string) *Source {
	t.Helper()
	cfg := &config.TLS{Key: own.KeyPEM, Certificates: own.CertPEM + chain, Trusted: trusted, VerifyHost: true}
	s, err := Open("CLIENT", cfg, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestWhomTheConsoleTrusts(t *testing.T) {
	ca, ofClients := testcluster.NewCA(t), testcluster.NewCA(t)
	k1, k2, stranger := ca.Issue("k1", "k1"), ca.Issue("k2", "k2"), testcluster.NewCA(t).Issue("k2", "k2")
	bare, trusting := listenerWith(t, k1, "", ""), listenerWith(t, k1, "", ca.CertPEM)
	for name, c := range map[string]struct {
		listener, interBroker *Source
		knowsCA               bool
	}{
		"no CA anywhere":            {bare, nil, false},
		"the trust store":           {trusting, nil, true},
		"the key store":             {listenerWith(t, k1, ca.CertPEM, ofClients.CertPEM), nil, true},
		"the inter-broker listener": {bare, trusting, true},
	} {
		to := func(host string) *tls.Config { return c.listener.Visitor(host, c.interBroker) }
		if err := connectTo(t, k1, to("127.0.0.1")); err != nil {
			t.Errorf("%s: its own broker: %v", name, err)
		}
		if err := connectTo(t, k2, to("k2")); (err == nil) != c.knowsCA {
			t.Errorf("%s: another broker: %v", name, err)
		}
		if connectTo(t, k2, to("k3")) == nil || connectTo(t, stranger, to("k2")) == nil || to("k2").Certificates != nil {
			t.Errorf("%s: it accepts a wrong certificate, or shows that of the broker", name)
		}
	}
}

func TestACertificateThatKlammWouldRefuseIsNoticed(t *testing.T) {
	ca := testcluster.NewCA(t)
	names := []string{"k1"}
	for want, own := range map[string]testcluster.Certificate{
		"<nil>":                  ca.Issue("k1"),
		"valid for k2, not k1":   ca.Issue("k2"),
		"unknown authority":      testcluster.NewCA(t).Issue("k1"),
		"signed with ECDSA-SHA1": ca.Sign(&x509.Certificate{DNSNames: names, SignatureAlgorithm: x509.ECDSAWithSHA1}),
		"is only valid from":     ca.Sign(&x509.Certificate{DNSNames: names, NotAfter: time.Now().Add(-time.Hour)}),
	} {
		if err := listenerWith(t, own, "", ca.CertPEM).Check("k1", true); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
}
