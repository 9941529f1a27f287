package etcdstore

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"strings"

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

// IsOn reports whether any file is set.
func (t TLS) IsOn() bool { return t != TLS{} }

// Info returns the files in the form of etcd.
func (t TLS) Info() transport.TLSInfo {
	if !t.IsOn() {
		return transport.TLSInfo{}
	}
	return transport.TLSInfo{CertFile: t.Cert, KeyFile: t.Key, TrustedCAFile: t.CA, ClientCertAuth: t.Cert != ""}
}

// URL returns the URL of a member's address in etcd.
func (t TLS) URL(addr string) string {
	if t.IsOn() {
		return "https://" + addr
	}
	return "http://" + addr
}

// AddrOfURL returns the host:port in the URL of a member.
func AddrOfURL(url string) string {
	_, addr, found := strings.Cut(url, "://")
	if !found {
		return url
	}
	return strings.TrimSuffix(addr, "/")
}

// Unreadable adds the settings to an error of reading the files.
func (t TLS) Unreadable(err error) error {
	return fmt.Errorf("etcd.tls.ca=%s, etcd.tls.cert=%s, etcd.tls.key=%s: %w", t.CA, t.Cert, t.Key, err)
}

// Client returns the configuration of connections to members; nil without TLS.
func (t TLS) Client() (*tls.Config, error) {
	if !t.IsOn() {
		return nil, nil
	}
	c, err := t.Info().ClientConfig()
	if err != nil {
		return nil, t.Unreadable(err)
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
	config, err := r.files.Client()
	if err != nil {
		return nil, nil, err
	}
	return credentials.NewTLS(config).ClientHandshake(ctx, authority, raw)
}

// Clone implements credentials.TransportCredentials.
func (r renewing) Clone() credentials.TransportCredentials { return r }
