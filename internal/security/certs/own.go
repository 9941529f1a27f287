package certs

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"time"
)

// chains returns the listener's own certificates, each with the CAs that its key store has.
func (m *material) chains() [][]*x509.Certificate { return chainsIn(m.client.Certificates) }

func chainsIn(keys []tls.Certificate) (chains [][]*x509.Certificate) {
	for _, pair := range keys {
		if chain, err := x509.ParseCertificates(slices.Concat(pair.Certificate...)); err == nil {
			chains = append(chains, chain)
		}
	}
	return chains
}

// Check returns the reason why klamm, as a client of the advertised host, would refuse a certificate of the listener.
// Only brokers use the listener's own trust store, so that counts if interBroker is set.
func (s *Source) Check(host string, interBroker bool) error {
	m := s.fresh()
	for _, chain := range m.chains() {
		if err := m.check(chain, host, interBroker); err != nil {
			return err
		}
	}
	return nil
}

func (m *material) check(chain []*x509.Certificate, host string, interBroker bool) error {
	if err := checkChain(chain, time.Now()); err != nil {
		return err
	}
	if err := matchHost(chain, host); err != nil && !m.client.InsecureSkipVerify {
		return err
	}
	if !interBroker {
		return nil
	}
	_, err := chainsOf(chain, m.client.RootCAs)
	return err
}

func checkChain(chain []*x509.Certificate, now time.Time) error {
	if leaf := chain[0]; now.Before(leaf.NotBefore) || now.After(leaf.NotAfter) {
		return fmt.Errorf("%s is only valid from %v to %v", leaf.Subject, leaf.NotBefore, leaf.NotAfter)
	}
	return checkSignatures(chain)
}

// Visitor returns the configuration with which the console connects to this listener of any broker. It shows no
// certificate, because the broker's own has more rights than a visitor.
//
// A listener for clients needs no trust store, or has one with only the CA of the clients. So the console also trusts
// the listener's own certificate, the CAs in its key store, and the CAs of the inter-broker listener, which may be nil.
func (s *Source) Visitor(host string, interBroker *Source) *tls.Config {
	m := s.fresh()
	var leaves, issuers []*x509.Certificate
	for _, chain := range m.chains() {
		leaves, issuers = append(leaves, chain[0]), append(issuers, chain[1:]...)
	}
	trusted := []*x509.CertPool{m.client.RootCAs, poolOf(issuers)}
	if interBroker != nil {
		trusted = append(trusted, interBroker.fresh().client.RootCAs)
	}
	c := m.client.Clone()
	c.ServerName, c.Certificates = host, nil
	c.InsecureSkipVerify = true // the function below replaces Go's verification
	c.VerifyConnection = func(cs tls.ConnectionState) error {
		if slices.ContainsFunc(leaves, cs.PeerCertificates[0].Equal) {
			return nil
		}
		if err := m.verifyByAny(trusted, cs.PeerCertificates, host); err != nil {
			return &tls.CertificateVerificationError{UnverifiedCertificates: cs.PeerCertificates, Err: err}
		}
		return nil
	}
	return c
}

func (m *material) verifyByAny(trusted []*x509.CertPool, sent []*x509.Certificate, host string) error {
	var chains [][]*x509.Certificate
	var err error
	for _, pool := range trusted {
		if chains, err = chainsOf(sent, pool); err == nil {
			break
		}
	}
	if err != nil {
		return fmt.Errorf("%w; the console needs the CA of %s in the listener's ssl.truststore.location", err, host)
	}
	if err := matchHost(slices.Concat(chains...), host); err != nil && !m.client.InsecureSkipVerify {
		return err
	}
	return m.revoked.checkChains(chains)
}
