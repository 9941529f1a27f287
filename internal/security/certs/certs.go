// Package certs turns Kafka's ssl.* settings into TLS configurations. It reads key and trust stores in PEM, JKS or
// PKCS12, and maps certificates of clients to principals (Kafka: DefaultSslEngineFactory, SslPrincipalMapper; KIP-651,
// KIP-371). It reads a file again when the file has changed, so a renewed certificate needs no restart.
package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"klamm/internal/protocol/config"
)

// checkInterval is the shortest time between two checks of the files for changes.
const checkInterval = 5 * time.Second

// Source provides the certificates of one listener. It is safe for concurrent use.
type Source struct {
	log     *slog.Logger
	name    string // of the listener, for the log
	current atomic.Pointer[material]

	mu struct {
		sync.Mutex
		cfg    *config.TLS
		looked time.Time
		files  []fileState // at the time when current was read
	}
}

// material is made from the files.
type material struct {
	server, client *tls.Config
	revoked        revocations
}

// fileState shows whether a file has changed.
type fileState struct {
	path    string
	size    int64
	changed time.Time
}

// Open reads the stores. The error names the file or setting that is wrong.
func Open(listener string, cfg *config.TLS, log *slog.Logger) (*Source, error) {
	s := &Source{log: log, name: listener}
	return s, s.Reconfigure(cfg)
}

// Reconfigure reads the stores of a new configuration and uses them for new connections. If it fails the old stores
// stay in use, and the error names the file or setting that is wrong.
func (s *Source) Reconfigure(cfg *config.TLS) error {
	files := look(cfg)
	m, err := read(cfg)
	if err != nil {
		return fmt.Errorf("listener %s: %w", s.name, err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.current.Store(m)
	s.warnOverdue(m)
	s.mu.cfg, s.mu.looked, s.mu.files = cfg, time.Now(), files
	return nil
}

// Server returns the configuration of the listener's connections.
func (s *Source) Server() *tls.Config {
	return &tls.Config{
		MinVersion:         tls.VersionTLS12,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return s.fresh().server, nil },
	}
}

// Client returns the configuration of a connection to the same listener of another broker.
func (s *Source) Client(host string) *tls.Config {
	c := s.fresh().client.Clone()
	c.ServerName = host
	return c
}

// fresh returns the present content of the files. If a file cannot be read it returns the last content that could.
func (s *Source) fresh() *material {
	s.mu.Lock()
	due := time.Since(s.mu.looked) >= checkInterval
	if due {
		s.mu.looked = time.Now()
	}
	known, cfg := s.mu.files, s.mu.cfg
	s.mu.Unlock()
	if !due {
		return s.current.Load()
	}
	files := look(cfg)
	if slices.Equal(files, known) {
		return s.current.Load()
	}
	m, err := read(cfg)
	switch {
	case !s.replace(cfg, files, m): // Reconfigure was faster
	case err != nil:
		s.log.Error("cannot use changed certificates, keeping the old ones", "listener", s.name, "err", err)
	default:
		s.log.Info("using changed certificates", "listener", s.name)
		s.warnOverdue(m)
	}
	return s.current.Load()
}

// warnOverdue logs a list of revoked certificates that was not replaced in time. The list stays in use, because
// refusing all connections would stop the cluster.
func (s *Source) warnOverdue(m *material) {
	if issuer := m.revoked.overdue(time.Now()); issuer != "" {
		s.log.Warn("a list of revoked certificates is out of date: certificates that were revoked later are accepted. Renew the file", "listener", s.name, "issuer", issuer)
	}
}

// replace notes the state of the files that were read and, unless m is nil, uses their content. It reports false if cfg
// is no longer the configuration.
func (s *Source) replace(cfg *config.TLS, files []fileState, m *material) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.cfg != cfg {
		return false
	}
	if s.mu.files = files; m != nil {
		s.current.Store(m)
	}
	return true
}

func look(cfg *config.TLS) []fileState {
	var out []fileState
	for _, path := range []string{cfg.KeyStore.Location, cfg.TrustStore.Location, cfg.Revoked} {
		if info, err := os.Stat(path); path != "" && err == nil {
			out = append(out, fileState{path, info.Size(), info.ModTime()})
		}
	}
	return out
}

func read(cfg *config.TLS) (*material, error) {
	key, err := readKey(cfg)
	if err != nil {
		return nil, err
	}
	revoked, err := readRevoked(cfg.Revoked)
	if err != nil {
		return nil, err
	}
	client, err := clientConfig(cfg, revoked)
	if err != nil {
		return nil, err
	}
	client.Certificates = []tls.Certificate{*key}
	server := &tls.Config{
		GetCertificate: inTurns(*key), ClientCAs: client.RootCAs,
		MinVersion: client.MinVersion, MaxVersion: client.MaxVersion, CipherSuites: client.CipherSuites,
		ClientAuth: map[string]tls.ClientAuthType{"required": tls.RequireAndVerifyClientCert, "requested": tls.VerifyClientCertIfGiven}[cfg.ClientAuth],
	}
	if revoked != nil {
		server.VerifyConnection = revoked.check
	}
	return &material{server, client, revoked}, nil
}

// verifyChain verifies a server's certificate without its name.
func verifyChain(cs tls.ConnectionState, trusted *x509.CertPool, revoked revocations) error {
	if len(cs.PeerCertificates) == 0 {
		return errNoCertificate
	}
	between := x509.NewCertPool()
	for _, c := range cs.PeerCertificates[1:] {
		between.AddCert(c)
	}
	chains, err := cs.PeerCertificates[0].Verify(x509.VerifyOptions{Roots: trusted, Intermediates: between})
	if err != nil {
		return err
	}
	return revoked.checkChains(chains)
}

// versions turns ssl.enabled.protocols into a range. Versions below 1.2 are not safe.
func versions(names []string) (lowest, highest uint16, err error) {
	known := map[string]uint16{"TLSv1.2": tls.VersionTLS12, "TLSv1.3": tls.VersionTLS13}
	for _, n := range names {
		v, ok := known[n]
		if !ok {
			return 0, 0, fmt.Errorf("ssl.enabled.protocols: %s is not supported, TLSv1.2 and TLSv1.3 are", n)
		}
		if lowest == 0 || v < lowest {
			lowest = v
		}
		highest = max(highest, v)
	}
	if lowest == 0 {
		return 0, 0, errors.New("ssl.enabled.protocols: at least one is needed")
	}
	return lowest, highest, nil
}

func cipherSuites(names []string) ([]uint16, error) {
	var out []uint16
	for _, n := range names {
		i := slices.IndexFunc(tls.CipherSuites(), func(c *tls.CipherSuite) bool { return c.Name == n })
		if i < 0 {
			return nil, fmt.Errorf("ssl.cipher.suites: %s is not supported", n)
		}
		out = append(out, tls.CipherSuites()[i].ID)
	}
	return out, nil
}
