package certs

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"slices"
	"strings"
)

// ForHost returns a copy of a client's configuration for a connection to a host. If the configuration checks names, the
// copy does so as Java does: the common name counts if a certificate has no DNS name (JDK: HostnameChecker).
func ForHost(client *tls.Config, host string) *tls.Config {
	c := client.Clone()
	c.ServerName = host
	if c.InsecureSkipVerify {
		return c
	}
	c.InsecureSkipVerify = true // the function below replaces Go's verification
	c.VerifyConnection = func(cs tls.ConnectionState) (err error) {
		if cs.VerifiedChains, err = verifyServer(cs.PeerCertificates, client.RootCAs, host); err != nil {
			return &tls.CertificateVerificationError{UnverifiedCertificates: cs.PeerCertificates, Err: err}
		}
		if client.VerifyConnection != nil {
			return client.VerifyConnection(cs)
		}
		return nil
	}
	return c
}

// chainsOf returns the chains from a server's certificate to a trusted CA. It does not check names.
func chainsOf(sent []*x509.Certificate, trusted *x509.CertPool) ([][]*x509.Certificate, error) {
	if len(sent) == 0 {
		return nil, errNoCertificate
	}
	chains, err := sent[0].Verify(x509.VerifyOptions{Roots: trusted, Intermediates: poolOf(sent[1:])})
	if err != nil {
		return nil, explain(err, sent)
	}
	return chains, nil
}

func poolOf(certs []*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, c := range certs {
		pool.AddCert(c)
	}
	return pool
}

func verifyServer(sent []*x509.Certificate, trusted *x509.CertPool, host string) ([][]*x509.Certificate, error) {
	chains, err := chainsOf(sent, trusted)
	if err != nil {
		return nil, err
	}
	return chains, matchHost(slices.Concat(chains...), host)
}

// matchHost checks the name of the first certificate. The others are its CAs.
func matchHost(chain []*x509.Certificate, host string) error {
	leaf := chain[0]
	err := leaf.VerifyHostname(host)
	if err == nil || net.ParseIP(host) != nil {
		return err
	}
	names := leaf.DNSNames
	if len(names) == 0 {
		names = []string{leaf.Subject.CommonName}
		err = (&x509.Certificate{DNSNames: names}).VerifyHostname(host)
	}
	if err != nil && !slices.ContainsFunc(names, func(name string) bool { return matchesInLabel(name, host) }) {
		return err
	}
	// Go applies the name constraints of a CA only to the names that it accepts itself, so these would escape them.
	for _, ca := range chain[1:] {
		if len(ca.PermittedDNSDomains)+len(ca.ExcludedDNSDomains) > 0 {
			return fmt.Errorf("the certificate needs %s as a subject alternative name, because its CA has name constraints", host)
		}
	}
	return nil
}

// matchesInLabel reports whether a host matches a name with a wildcard in a part of its first label, such as
// kafka-*.example.org. Java and OpenSSL accept those, and Go does not.
func matchesInLabel(name, host string) bool {
	pattern, domain, _ := strings.Cut(strings.ToLower(name), ".")
	label, hostDomain, _ := strings.Cut(strings.ToLower(strings.TrimSuffix(host, ".")), ".")
	prefix, suffix, isWildcard := strings.Cut(pattern, "*")
	rest, hasPrefix := strings.CutPrefix(label, prefix)
	return isWildcard && domain != "" && domain == hostDomain && label != "" && hasPrefix && strings.HasSuffix(rest, suffix)
}
