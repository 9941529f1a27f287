package certs

import (
	"crypto/tls"
	"crypto/x509"

	"klamm/internal/config"
)

// Client returns the configuration of a tool's connections to brokers. The key is optional, but brokers may require
// one. ForHost completes it for each connection.
func Client(cfg *config.TLS) (*tls.Config, error) {
	revoked, err := readRevoked(cfg.Revoked)
	if err != nil {
		return nil, err
	}
	ignore := func(string) {} // a handshake that needs what was left out reports it
	trusted, err := Trusted(cfg, ignore)
	if err != nil {
		return nil, err
	}
	c, err := clientConfig(cfg, trusted, revoked, ignore)
	if err != nil {
		return nil, err
	}
	if cfg.KeyStore.Location != "" || cfg.Key != "" {
		if c.Certificates, err = readKeys(cfg, ignore); err != nil {
			return nil, err
		}
	}
	return c, nil
}

// clientConfig returns the configuration of connections to servers, without a certificate of this side.
func clientConfig(cfg *config.TLS, cas []*x509.Certificate, revoked revocations, warn func(string)) (*tls.Config, error) {
	var trusted *x509.CertPool // nil for the system's CAs
	if cas != nil {
		trusted = poolOf(cas)
	}
	lowest, highest, err := versions(cfg.Protocols, warn)
	if err != nil {
		return nil, err
	}
	ciphers, err := cipherSuites(cfg.CipherSuites, warn)
	if err != nil {
		return nil, err
	}
	c := &tls.Config{RootCAs: trusted, MinVersion: lowest, MaxVersion: highest, CipherSuites: ciphers}
	if !cfg.VerifyHost {
		// The chain is still verified, only the name is not.
		c.InsecureSkipVerify = true
		c.VerifyConnection = func(cs tls.ConnectionState) error { return verifyChain(cs, trusted, revoked) }
	} else if revoked != nil {
		c.VerifyConnection = revoked.check
	}
	return c, nil
}
