package zkstore

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"klamm/internal/base/hostport"
	"klamm/internal/base/textfile"
	"klamm/internal/coord"
)

// Options configures a Store. Connect is required.
type Options struct {
	// Connect is host:port[,host:port...][/chroot], as in zookeeper.connect. The default port is 2181. The chroot is
	// created if it does not exist.
	Connect string
	// ExpectChroot makes Open fail if the chroot does not exist.
	ExpectChroot bool
	// SessionTimeout is the requested timeout. The server may choose another. The default is 18 s.
	SessionTimeout time.Duration
	// ConnectionTimeout is the time for which Open waits for the first connection, and requests for a new one after a
	// loss. The default is SessionTimeout.
	ConnectionTimeout time.Duration
	// MaxInFlight limits the number of unanswered requests. A large request counts as several. The default is 1,024.
	MaxInFlight int
	// RequestBytesMax is the server's jute.maxbuffer. The default is the server's default, one byte less than 1 MiB.
	RequestBytesMax int
	// ReplyBytesMax limits the size of an answer. The default is 4 MiB, or what the largest node needs.
	ReplyBytesMax int
	// SetACL allows only the creator of a new node to write it (zookeeper.set.acl).
	SetACL bool
	// Digest contains the credentials for SASL DIGEST-MD5. It is nil without authentication.
	Digest *Credentials
	// TLS returns the configuration of a connection to a host, with the client certificate. It is nil for plain TCP.
	TLS func(host string) *tls.Config
	Log *slog.Logger
	// Stats receives the counters of connections and the latency of requests. It may be nil.
	Stats *Stats
	// Dial opens a TCP connection. The default is that of package net.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// Resolve returns the addresses of a host. The default is the resolver of package net.
	Resolve func(ctx context.Context, host string) ([]netip.Addr, error)
}

// Credentials identify a user of ZooKeeper.
type Credentials struct{ Username, Password string }

const (
	defaultPort     = "2181"
	requestBytesMax = 1<<20 - 1
	replyBytesMax   = 4 << 20
	replyOverhead   = 1 << 10 // more than the header and the stat of a node
)

func (o Options) withDefaults() Options {
	if o.SessionTimeout <= 0 {
		o.SessionTimeout = 18 * time.Second
	}
	if o.ConnectionTimeout <= 0 {
		o.ConnectionTimeout = o.SessionTimeout
	}
	if o.MaxInFlight <= 0 {
		o.MaxInFlight = 1024
	}
	if o.RequestBytesMax <= 0 {
		o.RequestBytesMax = requestBytesMax
	}
	if o.ReplyBytesMax <= 0 {
		o.ReplyBytesMax = max(replyBytesMax, o.RequestBytesMax+replyOverhead)
	}
	if o.Stats == nil {
		o.Stats = &Stats{}
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.Resolve == nil {
		o.Resolve = func(ctx context.Context, host string) ([]netip.Addr, error) {
			return net.DefaultResolver.LookupNetIP(ctx, "ip", host)
		}
	}
	if o.Dial == nil {
		o.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			var d net.Dialer
			return d.DialContext(ctx, "tcp", addr)
		}
	}
	return o
}

// ParseConnect parses a connect string. The chroot is "" if there is none.
func ParseConnect(s string) (hosts []string, chroot string, err error) {
	servers, path, _ := strings.Cut(strings.TrimSpace(s), "/")
	if path = strings.TrimSuffix(path, "/"); path != "" {
		chroot = "/" + path
		if !coord.ValidPath(chroot) {
			return nil, "", fmt.Errorf("chroot %q is not a path", chroot)
		}
	}
	for _, server := range textfile.List(servers) {
		host, port, err := net.SplitHostPort(withBrackets(server))
		if err != nil {
			host, port = strings.Trim(server, "[]"), defaultPort
		}
		if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 || host == "" {
			return nil, "", fmt.Errorf("%q is not host:port", server)
		}
		hosts = append(hosts, net.JoinHostPort(host, port))
	}
	if len(hosts) == 0 {
		return nil, "", errors.New("no server is configured; want host:port[,host:port...][/chroot]")
	}
	return hosts, chroot, nil
}

// withBrackets puts brackets around an IPv6 address that a port follows. ZooKeeper's client takes the text after the
// last colon for the port. But the port is optional here, so fd00::1:7 stays an address: ZooKeeper is hardly ever on a
// privileged port.
func withBrackets(server string) string {
	port, _ := strconv.ParseUint(server[strings.LastIndexByte(server, ':')+1:], 10, 16) // 0 for other text
	if hostport.IsIPv6(server) && port < 1024 {
		return server
	}
	return hostport.Bracket(server)
}
