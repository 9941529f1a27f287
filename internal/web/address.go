package web

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"klamm/internal/base/openfiles"
	"klamm/internal/server/admin"
)

// AddressOptions configures an Address.
type AddressOptions struct {
	Listener net.Listener
	Log      *slog.Logger
	// CertFile and KeyFile are web.tls.cert and web.tls.key; "" for no TLS.
	CertFile, KeyFile string
	// Starting returns what the broker does or waits for, until a Server runs. It must not name topics.
	Starting func() admin.Health
}

// Address is the web address of a broker. It answers probes from the first moment of the process, and everything else
// while a Server runs.
type Address struct {
	o           AddressOptions
	certificate *certificate         // nil without web.tls.cert
	gate        atomic.Pointer[gate] // of the Server; nil before it runs
	http        *http.Server
	routes      atomic.Pointer[http.Handler] // of the Server; nil before it runs
	ended       chan struct{}
	err         error // valid once ended is closed
}

// Open serves an open listener until Close.
func Open(o AddressOptions) (*Address, error) {
	a := &Address{o: o, ended: make(chan struct{})}
	if o.CertFile != "" {
		var err error
		if a.certificate, err = openCertificate(o.CertFile, o.KeyFile, o.Log); err != nil {
			return nil, err
		}
	}
	most := openfiles.Own().Web
	limited, handler := limitConnections(o.Listener, most, perAddressOf(most), http.HandlerFunc(a.serve))
	a.http = newHTTPServer(handler, o.Log)
	go func() {
		defer close(a.ended)
		a.err = serveBoth(a.http, limited, &tls.Config{GetConfigForClient: a.tlsConfig})
	}()
	return a, nil
}

// tlsConfig returns nil if there is no certificate, which fails the handshake.
func (a *Address) tlsConfig(hello *tls.ClientHelloInfo) (*tls.Config, error) {
	if g := a.gate.Load(); g != nil {
		return g.serverTLS(hello, a.certificate)
	}
	return a.certificate.config(), nil
}

func newHTTPServer(handler http.Handler, log *slog.Logger) *http.Server {
	return &http.Server{Handler: timed(secured(handler)), ReadHeaderTimeout: 5 * time.Second, IdleTimeout: time.Minute,
		MaxHeaderBytes: 64 << 10,
		ErrorLog:       slog.NewLogLogger(log.Handler(), slog.LevelDebug), // mostly browsers that do not trust the certificate
	}
}

func (a *Address) serve(rw http.ResponseWriter, r *http.Request) {
	switch routes := a.routes.Load(); {
	case routes != nil:
		(*routes).ServeHTTP(rw, r)
	case r.URL.Path == "/healthz":
		serveAlive(rw, r)
	default:
		notReady(rw, a.o.Starting())
	}
}

// Close waits a moment for running requests, and closes all connections. It may be called twice.
func (a *Address) Close() error {
	defer func() { <-a.ended }()
	return shutDown(a.http, 2*time.Second)
}

// shutDown waits some time for running requests, and closes all connections.
func shutDown(srv *http.Server, patience time.Duration) error {
	stop, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	err := srv.Shutdown(stop)
	if errors.Is(err, context.DeadlineExceeded) {
		err = srv.Close()
	}
	return err
}

// Run waits until ctx ends. Then it closes the address, because requests use parts that stop next.
func (s *Server) Run(ctx context.Context) error {
	a := s.o.Address
	select {
	case <-a.ended:
		return a.err
	case <-ctx.Done():
		return a.Close()
	}
}
