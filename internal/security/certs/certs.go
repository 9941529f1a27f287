// Package certs turns Kafka's ssl.* settings into TLS configurations. It reads key and trust stores in PEM, JKS or
// PKCS12, and maps certificates of clients to principals (Kafka: DefaultSslEngineFactory, SslPrincipalMapper; KIP-651,
// KIP-371). It reads a file again when the file has changed, so a renewed certificate needs no restart.
package certs

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"klamm/internal/base/background"
	"klamm/internal/config"
	"klamm/internal/klammapi"
)

// checkInterval is the shortest time between two checks of the files for changes.
const checkInterval = 5 * time.Second

// Source provides the certificates of one listener. It is safe for concurrent use.
type Source struct {
	// Failures records files that cannot be read again. It may be nil, and must be set before the first connection.
	Failures *background.Failures
	// Peers is nil unless brokers use the listener. It must be set before the first connection, too.
	Peers *Peers

	log     *slog.Logger
	name    string // of the listener, for the log
	current atomic.Pointer[material]

	mu struct {
		sync.Mutex
		cfg    *config.TLS
		looked time.Time
		files  []fileState // at the time when they were last read
		failed bool        // they were not used. That can end without a change, by chown or when a certificate becomes valid
	}
}

// material is made from the files.
type material struct {
	server, client *tls.Config
	trusted        []*x509.Certificate // nil for those of the system
	revoked        revocations
	needed         []klammapi.Certificate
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
	m, err := s.readNext(cfg, s.warn)
	if err != nil {
		return fmt.Errorf("listener %s: %w", s.name, err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.current.Store(m)
	s.warnOverdue(m)
	s.mu.cfg, s.mu.looked, s.mu.files, s.mu.failed = cfg, time.Now(), files, false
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
	return ForHost(s.fresh().client, host)
}

var reloadTask = background.Task{Name: "certificate reload", Effect: "The old certificate stays in use until it expires."}

// Refresh uses changed files, also if no connection is made.
func (s *Source) Refresh() { s.fresh() }

// fresh returns the present content of the files. If a file cannot be read it returns the last content that could.
func (s *Source) fresh() *material {
	s.mu.Lock()
	due := time.Since(s.mu.looked) >= checkInterval
	if due {
		s.mu.looked = time.Now()
	}
	known, cfg, failed := s.mu.files, s.mu.cfg, s.mu.failed
	s.mu.Unlock()
	if !due {
		return s.current.Load()
	}
	files := look(cfg)
	isRetry := slices.Equal(files, known)
	if isRetry && !failed {
		return s.current.Load()
	}
	old := s.current.Load()
	m, err := s.readNext(cfg, func(message string) {
		if !isRetry {
			s.warn(message)
		}
	})
	switch {
	case !s.replace(cfg, files, m): // Reconfigure was faster
	case err != nil && isRetry:
	case err != nil:
		s.Failures.NoteFinal(reloadTask.Of("listener "+s.name, ""), err, func() bool { return s.current.Load() != old })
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
	s.mu.files, s.mu.failed = files, m == nil
	if m != nil {
		s.current.Store(m)
	}
	return true
}

func look(cfg *config.TLS, others ...string) []fileState {
	var out []fileState
	others = append(others, cfg.TrustStore.Location, cfg.Revoked)
	for _, path := range append(storeFiles("ssl.keystore", cfg.KeyStore.Location), others...) {
		if info, err := os.Stat(path); path != "" && err == nil {
			out = append(out, fileState{path, info.Size(), info.ModTime()})
		}
	}
	return out
}

func (s *Source) warn(message string) { s.log.Warn(message, "listener", s.name) }

func read(cfg *config.TLS, warn func(string)) (*material, error) {
	keys, err := readKeys(cfg, warn)
	if err != nil {
		return nil, err
	}
	revoked, err := readRevoked(cfg.Revoked)
	if err != nil {
		return nil, err
	}
	trusted, err := Trusted(cfg, warn)
	if err != nil {
		return nil, err
	}
	client, err := clientConfig(cfg, trusted, revoked, warn)
	if err != nil {
		return nil, err
	}
	client.Certificates = keys
	server := &tls.Config{
		GetCertificate: inTurns(keys...), ClientCAs: client.RootCAs,
		MinVersion: client.MinVersion, MaxVersion: client.MaxVersion, CipherSuites: client.CipherSuites,
		ClientAuth: map[string]tls.ClientAuthType{"required": tls.RequireAndVerifyClientCert, "requested": tls.VerifyClientCertIfGiven}[cfg.ClientAuth],
	}
	if revoked != nil {
		server.VerifyConnection = revoked.check
	}
	return &material{server, client, trusted, revoked, needed(chainsIn(keys), trusted, time.Now())}, nil
}

// verifyChain verifies a server's certificate without its name.
func verifyChain(cs tls.ConnectionState, trusted *x509.CertPool, revoked revocations) error {
	chains, err := chainsOf(cs.PeerCertificates, trusted)
	if err != nil {
		return err
	}
	return revoked.checkChains(chains)
}

// versions turns ssl.enabled.protocols into a range. The list has choices, so it is enough that klamm has one of them.
func versions(names []string, warn func(string)) (lowest, highest uint16, err error) {
	known := map[string]uint16{"TLSv1.2": tls.VersionTLS12, "TLSv1.3": tls.VersionTLS13}
	if len(names) == 0 { // as in Kafka
		return tls.VersionTLS12, tls.VersionTLS13, nil
	}
	var lacking []string
	for _, n := range names {
		if v, ok := known[n]; ok {
			lowest, highest = min(cmp.Or(lowest, v), v), max(highest, v)
		} else {
			lacking = append(lacking, n)
		}
	}
	message := "ssl.enabled.protocols: " + strings.Join(lacking, ", ") + " is not supported, TLSv1.2 and TLSv1.3 are"
	if lowest == 0 {
		return 0, 0, errors.New(message)
	}
	if lacking != nil {
		warn(message)
	}
	return lowest, highest, nil
}

// cipherSuites returns those of ssl.cipher.suites that klamm has: Go's, without RC4 and 3DES, which Java refuses, too.
func cipherSuites(names []string, warn func(string)) ([]uint16, error) {
	all := slices.Concat(tls.CipherSuites(), tls.InsecureCipherSuites())
	var out []uint16
	var lacking []string
	for _, n := range names {
		i := slices.IndexFunc(all, func(c *tls.CipherSuite) bool { return c.Name == n })
		if i < 0 || strings.Contains(n, "_RC4_") || strings.Contains(n, "_3DES_") {
			lacking = append(lacking, n)
		} else {
			out = append(out, all[i].ID)
		}
	}
	message := "ssl.cipher.suites: " + strings.Join(lacking, ", ") + " is not supported"
	if lacking != nil && out == nil {
		return nil, errors.New(message + ": add a suite such as TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384, or remove the key")
	}
	if lacking != nil {
		warn(message + "; the other suites are used")
	}
	return out, nil
}
