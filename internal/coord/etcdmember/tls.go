package etcdmember

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"

	"klamm/internal/coord/etcdstore"
)

// serverTLS returns the configuration of the listener for members and clients; nil without TLS. It requires their
// certificates, and passes them to verify.
func serverTLS(t etcdstore.TLS, verify func(tls.ConnectionState) error) (*tls.Config, error) {
	if !t.IsOn() {
		return nil, nil
	}
	read := func(*tls.ClientHelloInfo) (*tls.Config, error) {
		c, err := t.Info().ServerConfig()
		if err != nil {
			return nil, t.Unreadable(err)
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

// peerTransport returns a transport to other members that secures each connection with the present content of the
// files. A connection ends after silence without progress, unless that is 0.
func peerTransport(t etcdstore.TLS, dialTimeout, silence time.Duration) (*http.Transport, error) {
	rt, err := transport.NewTimeoutTransport(t.Info(), dialTimeout, silence, silence)
	if err != nil {
		return nil, t.Unreadable(err)
	}
	if !t.IsOn() {
		return rt, nil
	}
	rt.DialTLSContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
		config, err := t.Client()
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

// canServe returns an error if other members would refuse the certificate at a host.
func canServe(t etcdstore.TLS, host string) error {
	if !t.IsOn() {
		return nil
	}
	pair, err := tls.LoadX509KeyPair(t.Cert, t.Key)
	if err != nil {
		return t.Unreadable(err)
	}
	uses := pair.Leaf.ExtKeyUsage
	if err = pair.Leaf.VerifyHostname(host); err == nil && len(uses) > 0 && !slices.Contains(uses, x509.ExtKeyUsageServerAuth) && !slices.Contains(uses, x509.ExtKeyUsageAny) {
		err = errors.New("it is only valid for clients")
	}
	if err != nil {
		return fmt.Errorf("etcd.tls.cert=%s is not valid for an etcd member at %s: %w", t.Cert, host, err)
	}
	return nil
}
