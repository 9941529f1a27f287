package etcdstore

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"strings"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	"google.golang.org/grpc/credentials"
)

// TLS contains the paths of the PEM files with which members and clients of etcd authenticate. The zero value means no
// TLS. The files are read for each connection, so renewing them needs no restart. etcd itself would read the
// authorities only once.
type TLS struct {
	CA   string // certificate authorities for the other side's certificate
	Cert string // this side's certificate, valid for servers and clients
	Key  string
}

func (t TLS) on() bool { return t != TLS{} }

func (t TLS) info() transport.TLSInfo {
	if !t.on() {
		return transport.TLSInfo{}
	}
	return transport.TLSInfo{CertFile: t.Cert, KeyFile: t.Key, TrustedCAFile: t.CA, ClientCertAuth: t.Cert != ""}
}

// URL returns the URL of a member's address in etcd.
func (t TLS) URL(addr string) string {
	if t.on() {
		return "https://" + addr
	}
	return "http://" + addr
}

// addrOfURL returns the host:port in the URL of a member.
func addrOfURL(url string) string {
	_, addr, found := strings.Cut(url, "://")
	if !found {
		return url
	}
	return strings.TrimSuffix(addr, "/")
}

// server returns the configuration of the listener for members and clients; nil without TLS. It requires their
// certificates, and passes them to verify.
func (t TLS) server(verify func(tls.ConnectionState) error) (*tls.Config, error) {
	if !t.on() {
		return nil, nil
	}
	read := func(*tls.ClientHelloInfo) (*tls.Config, error) {
		c, err := t.info().ServerConfig()
		if err != nil {
			return nil, t.unreadable(err)
		}
		c.NextProtos = []string{"h2", "http/1.1"} // for clients and for members
		c.VerifyConnection = verify
		return c, nil
	}
	if _, err := read(nil); err != nil {
		return nil, err
	}
	return &tls.Config{MinVersion: tls.VersionTLS12, GetConfigForClient: read}, nil
}

func (t TLS) unreadable(err error) error {
	return fmt.Errorf("etcd.tls.ca=%s, etcd.tls.cert=%s, etcd.tls.key=%s: %w", t.CA, t.Cert, t.Key, err)
}

// client returns the configuration of connections to members; nil without TLS.
func (t TLS) client() (*tls.Config, error) {
	if !t.on() {
		return nil, nil
	}
	c, err := t.info().ClientConfig()
	if err != nil {
		return nil, t.unreadable(err)
	}
	return c, nil
}

// renewing secures the connections of a client with the present content of the files.
type renewing struct {
	credentials.TransportCredentials
	files TLS
}

// ClientHandshake implements credentials.TransportCredentials.
func (r renewing) ClientHandshake(ctx context.Context, authority string, raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	config, err := r.files.client()
	if err != nil {
		return nil, nil, err
	}
	return credentials.NewTLS(config).ClientHandshake(ctx, authority, raw)
}

// Clone implements credentials.TransportCredentials.
func (r renewing) Clone() credentials.TransportCredentials { return r }

// peerTransport returns a transport to other members that secures each connection with the present content of the
// files. A connection ends after silence without progress, unless that is 0.
func (t TLS) peerTransport(dialTimeout, silence time.Duration) (*http.Transport, error) {
	rt, err := transport.NewTimeoutTransport(t.info(), dialTimeout, silence, silence)
	if err != nil {
		return nil, t.unreadable(err)
	}
	if silence > 0 {
		dial := rt.Dial //lint:ignore SA1019 etcd sets its timeouts only there, and net/http prefers DialContext
		rt.DialContext = func(_ context.Context, network, addr string) (net.Conn, error) { return dial(network, addr) }
	}
	if !t.on() {
		return rt, nil
	}
	rt.DialTLSContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
		config, err := t.client()
		if err != nil {
			return nil, err
		}
		raw, err := rt.DialContext(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		config.ServerName = hostOf(addr)
		secured := tls.Client(raw, config)
		ctx, cancel := context.WithTimeout(ctx, rt.TLSHandshakeTimeout)
		defer cancel()
		if err := secured.HandshakeContext(ctx); err != nil {
			_ = raw.Close() // the error of the handshake says more
			return nil, err
		}
		return secured, nil
	}
	return rt, nil
}
