package testcluster

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// Certificate is a certificate with its key.
type Certificate struct {
	Pair              tls.Certificate
	CertPEM, KeyPEM   string
	CertFile, KeyFile string
	KeyStore          string // a PEM file with both
}

// CA is a private certificate authority.
type CA struct {
	Certificate
	t testing.TB
}

// NewCA returns a new root CA.
func NewCA(t testing.TB) *CA {
	t.Helper()
	ca := &CA{t: t}
	template := &x509.Certificate{IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}
	template.Subject.CommonName = "test CA"
	ca.Certificate = ca.Sign(template)
	return ca
}

// Issue returns a certificate for servers and clients. hosts are its alternative names and addresses.
func (ca *CA) Issue(commonName string, hosts ...string) Certificate {
	ca.t.Helper()
	template := &x509.Certificate{
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	template.Subject.CommonName = commonName
	for _, host := range hosts {
		if ip := net.ParseIP(host); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, host)
		}
	}
	return ca.Sign(template)
}

// Sign returns a certificate with a new key. Without NotAfter in the template, it is valid for a year.
func (ca *CA) Sign(template *x509.Certificate) Certificate {
	t := ca.t
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(t, err)
	if template.NotAfter.IsZero() {
		template.NotBefore, template.NotAfter = time.Now().Add(-time.Hour), time.Now().AddDate(1, 0, 0)
	}
	parent, signer := ca.Pair.Leaf, ca.Pair.PrivateKey
	if parent == nil {
		parent, signer = template, key
	}
	certDER, err := x509.CreateCertificate(rand.Reader, template, parent, key.Public(), signer)
	must(t, err)
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	must(t, err)

	dir := t.TempDir()
	c := Certificate{
		CertPEM:  string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certDER})),
		KeyPEM:   string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER})),
		CertFile: filepath.Join(dir, "cert.pem"),
		KeyFile:  filepath.Join(dir, "key.pem"),
		KeyStore: filepath.Join(dir, "keystore.pem"),
	}
	must(t, os.WriteFile(c.CertFile, []byte(c.CertPEM), 0o600))
	must(t, os.WriteFile(c.KeyFile, []byte(c.KeyPEM), 0o600))
	must(t, os.WriteFile(c.KeyStore, []byte(c.KeyPEM+c.CertPEM), 0o600))
	c.Pair, err = tls.X509KeyPair([]byte(c.CertPEM), []byte(c.KeyPEM))
	must(t, err)
	return c
}

// Client returns the configuration of a client that trusts only this CA.
func (ca *CA) Client() *tls.Config {
	roots := x509.NewCertPool()
	roots.AddCert(ca.Pair.Leaf)
	return &tls.Config{RootCAs: roots}
}
