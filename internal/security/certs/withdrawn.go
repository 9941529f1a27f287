package certs

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
)

// Withdrawal returns a function that has an error once the client's certificate is revoked, or its CA has left the
// trust store. It returns nil for a client without a certificate. The function reads no file, so it may be called
// often, but not concurrently.
//
// A certificate that only expires is not withdrawn. As in Kafka, its connections stay, which leaves time to renew it.
func (s *Source) Withdrawal(cs tls.ConnectionState) func() error {
	if len(cs.VerifiedChains) == 0 {
		return nil
	}
	chains := cs.VerifiedChains
	var checked *material
	var err error
	return func() error {
		if now := s.current.Load(); now != checked {
			checked, err = now, now.stillAccepts(chains)
		}
		return err
	}
}

func (m *material) stillAccepts(chains [][]*x509.Certificate) error {
	isTrusted := func(c *x509.Certificate) bool { // a renewed CA keeps its name and key
		return slices.ContainsFunc(m.trusted, func(ca *x509.Certificate) bool {
			return bytes.Equal(ca.RawSubject, c.RawSubject) && bytes.Equal(ca.RawSubjectPublicKeyInfo, c.RawSubjectPublicKeyInfo)
		})
	}
	if m.trusted != nil && !slices.ContainsFunc(slices.Concat(chains...), isTrusted) {
		return fmt.Errorf("the CA of %s is no longer in the trust store", chains[0][0].Subject)
	}
	return m.revoked.checkChains(chains)
}
