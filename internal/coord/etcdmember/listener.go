package etcdmember

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log"
	"maps"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/soheilhy/cmux"
	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.etcd.io/etcd/server/v3/etcdserver/api/etcdhttp"
	"go.etcd.io/etcd/server/v3/etcdserver/api/rafthttp"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3rpc"
	"google.golang.org/grpc"
	"google.golang.org/grpc/keepalive"

	"klamm/internal/base/connlimit"
	"klamm/internal/base/openfiles"
	"klamm/internal/base/tcpport"
)

// memberListener is the listener of a member. Peers use HTTP/1 on it, and clients use gRPC, which is HTTP/2.
type memberListener struct {
	conns    *openConns
	names    *certificateNames
	mux      cmux.CMux
	forPeers net.Listener
	forGRPC  *clientListener
	peers    *http.Server
	paths    *http.ServeMux // of peers
	hasPaths chan struct{}  // closed when paths is set
	streams  inboundStreams
	clients  *grpc.Server
	running  sync.WaitGroup
}

// firstBytesTimeout limits the wait for the first bytes of a connection, which distinguish peers from clients.
const firstBytesTimeout = 10 * time.Second

// perAddressMax limits the connections to a member from one address. A broker or another member has about ten.
const perAddressMax = 128

// listenMember opens the listener before any data is touched. Connections wait until servePeers and serveClients.
func listenMember(ctx context.Context, c MemberConfig) (*memberListener, error) {
	names := newCertificateNames(c)
	config, err := serverTLS(c.TLS, names.verify)
	if err != nil {
		return nil, err
	}
	l := c.Listener
	if l == nil {
		addr := c.Listen
		if addr == "" {
			addr = c.Self.Addr
		}
		if l, err = tcpport.Listen(ctx, "tcp", addr); err != nil {
			return nil, fmt.Errorf("listen on %s: %w; if the address to bind differs from the one in etcd.cluster, set etcd.listen", addr, err)
		}
	}
	warnOfAddress(c, l.Addr())
	most := openfiles.Own().Etcd
	l = connlimit.New(l, most, min(perAddressMax, most*3/4))
	if config != nil {
		l = tls.NewListener(l, config)
	}
	open := &openConns{Listener: l}
	m := &memberListener{conns: open, names: names, mux: cmux.New(open), hasPaths: make(chan struct{})}
	m.mux.SetReadTimeout(firstBytesTimeout)
	m.forGRPC = &clientListener{openConns: openConns{Listener: m.mux.Match(cmux.HTTP2())}}
	m.forPeers = peerListener{m.mux.Match(cmux.Any())}
	return m, nil
}

func warnOfAddress(c MemberConfig, bound net.Addr) {
	tcp, ok := bound.(*net.TCPAddr)
	if !ok {
		return
	}
	if !tcp.IP.IsLoopback() && !c.TLS.IsOn() {
		c.Log.Warn("the etcd member is open to the network without authentication: everybody who can connect can change and delete the cluster metadata. Set etcd.tls.ca, etcd.tls.cert and etcd.tls.key",
			"address", bound.String())
	}
	if tcp.IP.IsLoopback() && othersAreElsewhere(c) {
		c.Log.Warn("the etcd member listens on loopback only, because its name in etcd.cluster resolves to that; members on other machines cannot connect. Set etcd.listen",
			"address", bound.String(), "member", c.Self.String())
	}
}

// othersAreElsewhere reports whether a peer has an address other than loopback.
func othersAreElsewhere(c MemberConfig) bool {
	for _, p := range c.Peers {
		host, _, err := net.SplitHostPort(p.Addr)
		if err != nil || p == c.Self {
			continue
		}
		if ip := net.ParseIP(host); host != "localhost" && (ip == nil || !ip.IsLoopback()) {
			return true
		}
	}
	return false
}

// acceptPeers starts to accept other members. Until servePeers it tells them that this one has no data, and lets their
// other requests wait.
func (m *memberListener) acceptPeers() {
	m.peers = &http.Server{
		Handler: http.HandlerFunc(m.answerPeer), ReadHeaderTimeout: firstBytesTimeout,
		ErrorLog: log.New(io.Discard, "", 0), // etcd itself logs errors of peers
	}
	m.running.Go(func() { _ = m.peers.Serve(m.forPeers) }) // until close
	m.running.Go(func() { _ = m.mux.Serve() })
}

// servePeers starts to serve the other members.
func (m *memberListener) servePeers(s *etcdserver.EtcdServer, u *upkeep) {
	m.paths = http.NewServeMux()
	m.paths.Handle(upkeepPath, u)
	etcd := etcdhttp.NewPeerHandler(s.Logger(), s)
	m.paths.Handle(rafthttp.RaftStreamPrefix+"/", m.streams.counted(etcd))
	m.paths.Handle("/", etcd)
	close(m.hasPaths)
	if m.peers == nil {
		m.acceptPeers()
	}
}

func (m *memberListener) answerPeer(w http.ResponseWriter, r *http.Request) {
	select {
	case <-m.hasPaths:
		m.paths.ServeHTTP(w, r)
		return
	default:
		if r.URL.Path == emptyPath {
			w.WriteHeader(http.StatusNoContent)
			return
		}
	}
	select {
	case <-m.hasPaths:
		m.paths.ServeHTTP(w, r)
	case <-time.After(peerSilence): // net/http does not notice a peer that hangs up before its body was read
		panic(http.ErrAbortHandler)
	case <-r.Context().Done():
		panic(http.ErrAbortHandler) // closes the connection without an answer
	}
}

// serveClients starts to serve clients, including those that have connected before.
func (m *memberListener) serveClients(s *etcdserver.EtcdServer) {
	m.clients = v3rpc.Server(s, nil, refuseStatusIfRemoved(s), grpc.ChainUnaryInterceptor(endChangesWithTheirCallers),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: 5 * time.Second, PermitWithoutStream: true}),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: 10 * time.Second, Timeout: 5 * time.Second}))
	m.running.Go(func() { _ = m.clients.Serve(m.forGRPC) })
}

// stopClients waits briefly for requests to end and then closes all connections. Watches never end by themselves.
func (m *memberListener) stopClients() {
	if m.clients == nil {
		return
	}
	stopped := make(chan struct{})
	go func() { defer close(stopped); m.clients.GracefulStop() }()
	select {
	case <-stopped:
	case <-time.After(clientsDrainTimeout):
		m.clients.Stop()
		<-stopped
	}
}

// close closes all connections. The member must have stopped before.
func (m *memberListener) close() error {
	m.mux.Close()
	err := m.conns.Close()
	if m.peers != nil {
		err = errors.Join(err, m.peers.Close())
	}
	m.conns.closeAll()
	m.running.Wait()
	return err
}

// openConns remembers its connections. So close can also close those whose first bytes the mux still waits for.
type openConns struct {
	net.Listener

	mu struct {
		sync.Mutex
		open map[*openConn]struct{}
	}
}

type openConn struct {
	net.Conn
	of *openConns
}

func (l *openConns) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	closeIfUnacked(c, peerSilence)
	o := &openConn{c, l}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.open == nil {
		l.mu.open = map[*openConn]struct{}{}
	}
	l.mu.open[o] = struct{}{}
	return o, nil
}

// Close may be called several times, because both servers close the listener that they share.
func (l *openConns) Close() error {
	if err := l.Listener.Close(); !errors.Is(err, net.ErrClosed) {
		return err
	}
	return nil
}

func (l *openConns) closeAll() {
	l.mu.Lock()
	open := slices.Collect(maps.Keys(l.mu.open))
	l.mu.Unlock()
	for _, c := range open {
		_ = c.Close()
	}
}

func (c *openConn) Close() error {
	c.of.mu.Lock()
	delete(c.of.mu.open, c)
	c.of.mu.Unlock()
	return c.Conn.Close()
}

// peerIdle is the longest time for which a peer may send nothing on a connection for single requests, or read nothing
// of a response. Peers keep such connections for later requests.
const peerIdle = rafthttp.DefaultConnReadTimeout

// peerListener closes connections that are silent for longer than peerIdle. Members send data several times a second.
type peerListener struct{ net.Listener }

func (l peerListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return peerConn{c}, nil
}

type peerConn struct{ net.Conn }

func (c peerConn) Read(b []byte) (int, error) {
	if err := c.SetReadDeadline(time.Now().Add(peerIdle)); err != nil {
		return 0, err
	}
	return c.Conn.Read(b)
}

func (c peerConn) Write(b []byte) (int, error) {
	if err := c.SetWriteDeadline(time.Now().Add(peerIdle)); err != nil {
		return 0, err
	}
	return c.Conn.Write(b)
}
