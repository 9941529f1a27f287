package certs

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"slices"
	"time"

	"klamm/internal/config"
	"klamm/internal/klammapi"
)

// bundleSize is the number of certificates above which a trust store counts as a bundle of public CAs. Some of those
// always expire soon, and nobody depends on them.
const bundleSize = 20

// Certificates returns the certificates that the listener depends on. It does not look at the files.
func (s *Source) Certificates() []klammapi.Certificate { return slices.Clone(s.current.Load().needed) }

// Inspect reads a key store and a trust store, of which each may be absent, and returns the certificates that their
// user depends on. keyFile names the key of a PEM key store that has none itself.
func Inspect(cfg *config.TLS, keyFile string) ([]klammapi.Certificate, error) {
	var keys []tls.Certificate
	var err error
	switch {
	case keyFile != "":
		keys = make([]tls.Certificate, 1)
		keys[0], err = tls.LoadX509KeyPair(cfg.KeyStore.Location, keyFile)
	case cfg.KeyStore.Location != "" || cfg.Key != "":
		keys, err = readKeys(cfg, func(string) {})
	}
	if err != nil {
		return nil, err
	}
	trusted, err := Trusted(cfg, func(string) {})
	return needed(chainsIn(keys), trusted, time.Now()), err
}

// needed returns the own certificates, their CAs and the other trusted ones, without those that have a successor.
func needed(chains [][]*x509.Certificate, trusted []*x509.Certificate, now time.Time) (out []klammapi.Certificate) {
	add := func(role string, c *x509.Certificate) bool {
		next := klammapi.Certificate{
			Role: role, Subject: c.Subject.String(), Serial: c.SerialNumber.Text(16),
			NotBefore: c.NotBefore, NotAfter: c.NotAfter,
		}
		isNew := !slices.ContainsFunc(out, func(o klammapi.Certificate) bool {
			return o.Subject == next.Subject && o.Serial == next.Serial
		})
		if isNew {
			out = append(out, next)
		}
		return isNew
	}
	for i, chain := range chains {
		c := chain[0]
		if i > 0 && now.After(c.NotAfter) { // readKeys prefers a valid one
			continue
		}
		for role := klammapi.CertificateOwn; c != nil && add(role, c); role = klammapi.CertificateIssuer {
			c = issuerOf(c, slices.Concat(chain[1:], trusted))
		}
	}
	if len(trusted) > bundleSize {
		return out
	}
	for _, c := range trusted {
		succeeds := func(o *x509.Certificate) bool {
			return bytes.Equal(o.RawSubjectPublicKeyInfo, c.RawSubjectPublicKeyInfo) && o.NotAfter.After(c.NotAfter)
		}
		if !slices.ContainsFunc(trusted, succeeds) {
			add(klammapi.CertificateTrusted, c)
		}
	}
	return out
}

// issuerOf returns the candidate that has signed a certificate and lasts longest, or nil.
func issuerOf(c *x509.Certificate, candidates []*x509.Certificate) (best *x509.Certificate) {
	for _, ca := range candidates {
		hasSigned := bytes.Equal(ca.RawSubject, c.RawIssuer) && c.CheckSignatureFrom(ca) == nil
		if hasSigned && (best == nil || ca.NotAfter.After(best.NotAfter)) {
			best = ca
		}
	}
	return best
}
