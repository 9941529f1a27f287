package wire

import (
	"math"
	"net"
	"time"
)

// A fixed send buffer limits a connection to its size for each round trip, so the system sizes it unless it is
// configured. But the system would queue megabytes for each client that does not read. So the bytes that are not in
// flight have a limit: unsentMin, or what the client has lately received in two round trips, but at least in
// unsentTime. The writer would otherwise wake up thousands of times a second for a fast client nearby.
const (
	unsentMin  = 256 << 10
	unsentTime = 2 * time.Millisecond
)

// sizeBuffers applies the limits to a new connection. All of this is optional, and errors are ignored.
func (c *Conn) sizeBuffers(socket *net.TCPConn, l *Limits) {
	switch {
	case l.SendBufferBytes > 0:
		_ = socket.SetWriteBuffer(l.SendBufferBytes)
	case l.SendBufferBytes == 0:
		c.out.selfSized = socket
		limitUnsent(socket, unsentMin)
	}
	if l.ReceiveBufferBytes > 0 {
		_ = socket.SetReadBuffer(l.ReceiveBufferBytes)
	}
}

// adaptUnsent renews the limit before a large response. With only unsentMin, Linux would use two thirds of its buffer.
func (w *connWriter) adaptUnsent(size int) {
	if w.selfSized != nil && size > unsentMin {
		limitUnsent(w.selfSized, measureLink(w.selfSized).unsentMax())
	}
}

// link is what TCP knows about the way to a peer. It is zero if the system does not report it.
type link struct {
	roundTrip      time.Duration // the shortest recent one
	bytesPerSecond float64
}

func (l link) unsentMax() int {
	return int(min(max(max(2*l.roundTrip, unsentTime).Seconds()*l.bytesPerSecond, unsentMin), math.MaxInt32))
}

// socketOf returns the socket of a connection that this process has opened, or nil.
func socketOf(nc net.Conn) *net.TCPConn {
	if over, ok := nc.(interface{ NetConn() net.Conn }); ok { // TLS
		nc = over.NetConn()
	}
	socket, _ := nc.(*net.TCPConn)
	return socket
}

// RoundTrip returns the shortest recent round trip of the network, or 0 if the system does not report it.
func (c *ClientConn) RoundTrip() time.Duration {
	if socket := socketOf(c.nc); socket != nil {
		return measureLink(socket).roundTrip
	}
	return 0
}
