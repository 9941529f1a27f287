package web

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"klamm/internal/base/openfiles"
	"klamm/internal/broker/registry"
)

// RegistryAddress is schema.registry.listen. It answers with status 503 while no Registry runs. That of `klamm dev`
// outlives each broker, and uses any that is up.
type RegistryAddress struct {
	listener net.Listener
	http     *http.Server
	ended    chan struct{}

	mu      sync.Mutex
	running []*Registry
}

// OpenRegistry serves an open listener until Close.
func OpenRegistry(l net.Listener, log *slog.Logger) *RegistryAddress {
	a := &RegistryAddress{listener: l, ended: make(chan struct{})}
	// Each serializer of each application may keep a connection, and they often share the address of a proxy.
	most := openfiles.Own().Registry
	limited, handler := limitConnections(l, most, max(most*3/4, 1), http.HandlerFunc(a.serve))
	a.http = newHTTPServer(handler, log)
	go func() {
		defer close(a.ended)
		_ = serveBoth(a.http, limited, &tls.Config{GetConfigForClient: a.tlsConfig}) // it ends when the listener is closed
	}()
	return a
}

// Addr returns the address of the listener.
func (a *RegistryAddress) Addr() *net.TCPAddr { return a.listener.Addr().(*net.TCPAddr) }

// Add lets a broker answer, until the context of run ends.
func (a *RegistryAddress) Add(r *Registry) (run func(context.Context) error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.running = append(a.running, r)
	return func(ctx context.Context) error {
		<-ctx.Done()
		a.mu.Lock()
		defer a.mu.Unlock()
		a.running = slices.DeleteFunc(a.running, func(other *Registry) bool { return other == r })
		return nil
	}
}

// first returns the Registry that has been up for the longest time, or nil.
func (a *RegistryAddress) first() *Registry {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, r := range a.running {
		if r.o.IsUp() {
			return r
		}
	}
	return nil
}

func (a *RegistryAddress) serve(rw http.ResponseWriter, req *http.Request) {
	if r := a.first(); r != nil {
		r.handler.ServeHTTP(rw, req)
		return
	}
	writeRegistryResponse(rw, registry.ResponseOf(errors.New("the broker is starting or stopping")))
}

func (a *RegistryAddress) tlsConfig(hello *tls.ClientHelloInfo) (*tls.Config, error) {
	r := a.first()
	switch {
	case r == nil || r.tls == nil:
		return nil, errors.New("the schema registry has no certificate")
	case r.tls.GetConfigForClient != nil:
		return r.tls.GetConfigForClient(hello)
	}
	return r.tls, nil
}

// Close waits a moment for running requests, and closes all connections.
func (a *RegistryAddress) Close() error {
	defer func() { <-a.ended }()
	return shutDown(a.http, time.Second)
}
