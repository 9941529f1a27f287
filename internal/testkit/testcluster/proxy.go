package testcluster

import (
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"sync"
	"testing"
)

// Proxy is a company's HTTP proxy. It leads to the servers of Serve, and any other request fails the test.
type Proxy struct {
	URL string

	t       testing.TB
	servers sync.Map // their addresses by host:port
}

// StartProxy starts a proxy at an address of the test.
func StartProxy(t testing.TB, at netip.Addr) *Proxy {
	t.Helper()
	l, err := net.Listen("tcp", netip.AddrPortFrom(at, 0).String())
	must(t, err)
	p := &Proxy{t: t, URL: "http://" + l.Addr().String()}
	server := &httptest.Server{Listener: l, Config: &http.Server{Handler: http.HandlerFunc(p.tunnel)}}
	server.Start()
	t.Cleanup(server.Close)
	return p
}

// Env returns the variables that name the proxy.
func (p *Proxy) Env() []string {
	return []string{
		"HTTP_PROXY=" + p.URL, "HTTPS_PROXY=" + p.URL, "NO_PROXY=",
		"http_proxy=" + p.URL, "https_proxy=" + p.URL, "no_proxy=",
	}
}

// Serve starts an HTTPS server whose host name only the proxy knows, and returns its URL.
func (p *Proxy) Serve(host string, issuer *CA, handler http.Handler) string {
	server := httptest.NewUnstartedServer(handler)
	server.TLS = &tls.Config{Certificates: []tls.Certificate{issuer.Issue(host, host).Pair}}
	server.StartTLS()
	p.t.Cleanup(server.Close)
	p.servers.Store(host+":443", server.Listener.Addr().String())
	return "https://" + host
}

func (p *Proxy) tunnel(w http.ResponseWriter, r *http.Request) {
	addr, known := p.servers.Load(r.Host)
	if !known || r.Method != http.MethodConnect {
		p.t.Errorf("%s has sent %s %s to the proxy", r.RemoteAddr, r.Method, r.RequestURI)
		w.WriteHeader(http.StatusForbidden)
		return
	}
	server, err := net.Dial("tcp", addr.(string))
	if err != nil {
		w.WriteHeader(http.StatusBadGateway)
		return
	}
	defer server.Close()
	client, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	defer client.Close()
	_, _ = io.WriteString(client, "HTTP/1.1 200 OK\r\n\r\n")
	go func() {
		_, _ = io.Copy(server, buffered)
		_ = server.Close()
	}()
	_, _ = io.Copy(client, server)
}
