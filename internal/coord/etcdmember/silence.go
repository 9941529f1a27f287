package etcdmember

import (
	"crypto/tls"
	"net"
	"net/http"
	"syscall"
	"time"

	"klamm/internal/coord/etcdstore"

	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.etcd.io/etcd/server/v3/etcdserver/api/rafthttp"
)

// peerSilence is the longest time without data on a stream between members. After it the reader and the writer close
// the stream. On a broken link, TCP retries after 0.2, 0.4, 0.8 ... seconds. A stream that is kept open stays silent
// for as long again after the link works, and members that can reach each other could not elect a leader. With etcd's
// default, members send a sign of life every 5/3 s.
const peerSilence = 2 * time.Second

func init() {
	rafthttp.ConnReadTimeout, rafthttp.ConnWriteTimeout = peerSilence, peerSilence // the pause between signs of life is a third of this
}

// replaceTransports gives a server that has not started klamm's transports to its peers, and opens existing streams
// again. These transports read renewed TLS files, and close silent streams.
func replaceTransports(s *etcdserver.EtcdServer, in internals, files etcdstore.TLS, peers *addresses) error {
	t := in.peers
	for theirs, silence := range map[*http.Transport]time.Duration{in.streams: peerSilence, in.pipelines: 0, in.forwards: 0} {
		ours, err := peerTransport(files, t.DialTimeout, silence)
		if err != nil {
			return err
		}
		for _, scheme := range []string{"http", "https"} {
			theirs.RegisterProtocol(scheme, readdressed{peers, ours}) // unlike an assignment, this is safe while etcd uses the transport
		}
	}
	t.RemoveAllPeers()
	for _, m := range s.Cluster().Members() {
		if m.ID != s.MemberID() {
			t.AddPeer(m.ID, m.PeerURLs)
		}
	}
	return nil
}

// closeIfUnacked closes an accepted connection if sent data is not acknowledged in time. The side that accepts a stream
// is the one that writes to it. If a connection does not support the option, it ends after TCP's own retries, which
// take many minutes.
func closeIfUnacked(c net.Conn, after time.Duration) {
	if secure, ok := c.(*tls.Conn); ok {
		c = secure.NetConn()
	}
	socket, ok := c.(syscall.Conn)
	if !ok {
		return
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return
	}
	_ = raw.Control(func(fd uintptr) { _ = setUserTimeout(int(fd), after) }) // multipath connections do not support the option
}
