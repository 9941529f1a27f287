package certs

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"strings"
	"testing"
	"time"

	"klamm/internal/testkit/testcluster"
)

// refusalOf returns the server's error for a client's certificate.
func refusalOf(t *testing.T, ca *testcluster.CA, client tls.Certificate) error {
	t.Helper()
	server := listenerWith(t, ca.Issue("k1", "k1"), "", ca.CertPEM).fresh().server.Clone()
	server.ClientAuth = tls.RequireAndVerifyClientCert
	l, err := tls.Listen("tcp", "127.0.0.1:0", server)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	cfg := ca.Client()
	cfg.ServerName = "k1"
	cfg.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &client, nil }
	go func() {
		if conn, err := tls.Dial("tcp", l.Addr().String(), cfg); err == nil {
			_, _ = conn.Read(make([]byte, 1)) // until the server closes it
			_ = conn.Close()
		}
	}()
	conn, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	err = conn.(*tls.Conn).Handshake()
	if err == nil {
		return errors.New("it is accepted")
	}
	return ExplainHandshake(err)
}

func TestARefusedCertificateIsNamedWithTheCause(t *testing.T) {
	ca := testcluster.NewCA(t)
	billing := pkix.Name{CommonName: "billing"}
	malformed := ca.Sign(&x509.Certificate{Subject: pkix.Name{CommonName: "a-b"}}).Pair
	printable := string([]byte{asn1.TagPrintableString, 3})
	malformed.Certificate = [][]byte{[]byte(strings.Replace(string(malformed.Certificate[0]), printable+"a-b", printable+"a_b", 1))}
	for want, client := range map[string]tls.Certificate{
		"CN=billing is signed with ECDSA-SHA1, which is not supported: have it signed with SHA-256": ca.Sign(
			&x509.Certificate{Subject: billing, SignatureAlgorithm: x509.ECDSAWithSHA1}).Pair,
		`the certificate of "CN=billing"`: ca.Sign(
			&x509.Certificate{Subject: billing, NotAfter: time.Now().Add(-time.Minute)}).Pair,
		`the chain of "CN=billing" ends at the CA`:     testcluster.NewCA(t).Issue("billing").Pair,
		"invalid PrintableString; klamm does not read": malformed,
	} {
		if err := refusalOf(t, ca, client); !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
}
