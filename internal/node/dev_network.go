package node

import (
	"context"
	"io"
	"net"
	"slices"
	"sync"
	"syscall"

	"klamm/internal/base/tcpport"
	"klamm/internal/protocol/wire"
)

// anyLocalPort is the address for a free port of a dev cluster.
const anyLocalPort = "127.0.0.1:0"

// devNetwork has the sockets of one run of a dev broker, so that a kill can close them all at once. Connections are
// not wrapped, because the request server needs their own type for sendfile.
type devNetwork struct {
	// ports are those that the broker has got for anyLocalPort, in the order of its requests. The next run takes them
	// over. Only the broker's start uses them.
	ports     []*tcpport.Reserved
	portsUsed int

	mu      sync.Mutex
	sockets []io.Closer
	sweepAt int // the number of sockets at which closed ones are removed
	isCut   bool
}

func (n *devNetwork) listen(ctx context.Context, network, address string) (net.Listener, error) {
	if address == anyLocalPort {
		if n.portsUsed == len(n.ports) {
			port, err := tcpport.Reserve()
			if err != nil {
				return nil, err
			}
			n.ports = append(n.ports, port)
		}
		address = n.ports[n.portsUsed].Addr
		n.portsUsed++
	}
	l, err := tcpport.Listen(ctx, network, address)
	if err != nil {
		return nil, err
	}
	n.add(l)
	return devListener{l, n}, nil
}

func (n *devNetwork) dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := wire.DialTCP(ctx, address)
	if err == nil {
		n.add(conn)
	}
	return conn, err
}

func (n *devNetwork) add(socket io.Closer) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.isCut {
		_ = socket.Close() // its user gets the error
		return
	}
	if len(n.sockets) >= n.sweepAt {
		n.sockets = slices.DeleteFunc(n.sockets, isClosedSocket)
		n.sweepAt = 2 * len(n.sockets)
	}
	n.sockets = append(n.sockets, socket)
}

func isClosedSocket(socket io.Closer) bool {
	conn, ok := socket.(syscall.Conn)
	if !ok {
		return false
	}
	raw, err := conn.SyscallConn()
	return err != nil || raw.Control(func(uintptr) {}) != nil
}

// cut closes all sockets, and all later ones.
func (n *devNetwork) cut() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, socket := range n.sockets {
		_ = socket.Close() // it may be closed already
	}
	n.sockets, n.isCut = nil, true
}

type devListener struct {
	net.Listener
	network *devNetwork
}

// Accept implements net.Listener.
func (l devListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err == nil {
		l.network.add(conn)
	}
	return conn, err
}
