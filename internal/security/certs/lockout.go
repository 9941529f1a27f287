package certs

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"

	"klamm/internal/config"
)

// Peers describes how brokers use a listener among each other.
type Peers struct {
	Host string // that the listener advertises
	// Authorize returns an error if a client with these certificates does not have the rights of a broker.
	Authorize func(tls.ConnectionState) error
}

// CheckChange returns the error with which Reconfigure would refuse a configuration.
func (s *Source) CheckChange(cfg *config.TLS) error {
	if _, err := s.readNext(cfg, s.warn); err != nil {
		return fmt.Errorf("listener %s: %w", s.name, err)
	}
	return nil
}

// readNext reads the stores. It refuses them if brokers accept the present ones, and would not accept these. Open
// connections would hide that until the next restart or failover.
func (s *Source) readNext(cfg *config.TLS, warn func(string)) (*material, error) {
	next, err := read(cfg, warn)
	if err != nil || s.Peers == nil || s.Peers.accept(s.current.Load()) != nil {
		return next, err
	}
	if err := s.Peers.accept(next); err != nil {
		return nil, fmt.Errorf("the new certificates would lock the brokers out: %w", err)
	}
	return next, nil
}

// accept returns the reason why a broker could not connect to itself with its preferred certificate.
func (p *Peers) accept(m *material) error {
	chain, err := x509.ParseCertificates(slices.Concat(m.client.Certificates[0].Certificate...))
	if err != nil {
		return err
	}
	if err := m.check(chain, p.Host, true); err != nil || m.server.ClientAuth == tls.NoClientCert {
		return err
	}
	verified, err := chain[0].Verify(x509.VerifyOptions{
		Roots: m.server.ClientCAs, Intermediates: poolOf(chain[1:]),
		KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	})
	if err != nil {
		return fmt.Errorf("as a client certificate: %w", err)
	}
	return p.Authorize(tls.ConnectionState{PeerCertificates: chain, VerifiedChains: verified})
}
