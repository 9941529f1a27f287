package web

import (
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/soheilhy/cmux"
)

// The HTTP listener serves HTTPS and plain HTTP on the same port, so that probes and scrapers without credentials need
// no certificate. Its gate decides what other machines get without TLS.

// certificateCheck is the shortest time between two readings of the certificate's files.
const certificateCheck = 5 * time.Second

// certificate is the content of web.tls.cert and web.tls.key. A renewal of the files needs no restart.
type certificate struct {
	certFile, keyFile string
	log               *slog.Logger

	mu      sync.Mutex
	current *tls.Certificate
	read    time.Time
}

func openCertificate(certFile, keyFile string, log *slog.Logger) (*certificate, error) {
	c := &certificate{certFile: certFile, keyFile: keyFile, log: log}
	return c, c.load()
}

// CheckCertificate returns the error that Open would have for the files of a certificate.
func CheckCertificate(certFile, keyFile string) error {
	return (&certificate{certFile: certFile, keyFile: keyFile}).load()
}

func (c *certificate) load() error {
	c.read = time.Now()
	pair, err := tls.LoadX509KeyPair(c.certFile, c.keyFile)
	if err != nil {
		return fmt.Errorf("web.tls.cert=%s, web.tls.key=%s: %w; both must be PEM files, and the key must have no password", c.certFile, c.keyFile, err)
	}
	c.current = &pair
	return nil
}

// get is the tls.Config.GetCertificate of the web address.
func (c *certificate) get(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.read) >= certificateCheck {
		if err := c.load(); err != nil {
			c.log.Error("cannot read the certificate of the HTTP listener, keeping the old one", "err", err)
		}
	}
	return c.current, nil
}

// config returns nil for a nil certificate.
func (c *certificate) config() *tls.Config {
	if c == nil {
		return nil
	}
	return &tls.Config{GetCertificate: c.get, MinVersion: tls.VersionTLS12}
}

// serveBoth serves HTTPS and plain HTTP on a listener until the server is closed.
func serveBoth(srv *http.Server, l net.Listener, config *tls.Config) error {
	both := cmux.New(sharedListener{l, sync.OnceValue(l.Close)})
	both.SetReadTimeout(srv.ReadHeaderTimeout)
	// There is no HTTP/2, because the limits count connections.
	secured := tls.NewListener(both.Match(cmux.TLS()), config)
	plain := both.Match(cmux.Any())
	srv.RegisterOnShutdown(both.Close)
	defer both.Close()
	go func() { _ = both.Serve() }()       // ends with l, when the last new connection has timed out
	go func() { _ = srv.Serve(secured) }() // ends like the other one
	return srv.Serve(plain)
}

// sharedListener may be closed twice, once for each protocol.
type sharedListener struct {
	net.Listener
	close func() error
}

// Close implements net.Listener.
func (l sharedListener) Close() error { return l.close() }

// withTLSOnly leads browsers on other machines from plain HTTP to HTTPS.
func withTLSOnly(next http.Handler) http.Handler {
	return http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		switch {
		case !isExposed(r):
			next.ServeHTTP(rw, r)
		case r.Method == http.MethodGet && r.Header.Get("X-Forwarded-Proto") == "": // a proxy would ask the same way again
			http.Redirect(rw, r, "https://"+r.Host+r.URL.RequestURI(), http.StatusTemporaryRedirect)
		default:
			http.Error(rw, "the console needs TLS, because its Kafka listener has it or web.tls.cert is set; use https:// to "+
				"connect to the broker. For a proxy that cannot, see docs/reference/console.md#tls", http.StatusForbidden)
		}
	})
}
