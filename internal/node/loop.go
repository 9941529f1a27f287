package node

import (
	"context"
	"net"
	"sync"

	"klamm/internal/config"
)

// A single node of KRaft never connects to its own listeners. So its configuration often does not allow that: the
// advertised port is one of the container's host, or the brokers' user has no rights. A broker with such a
// configuration reaches itself inside the process.

// loopPrincipal is the super user of these connections. No client can have it, because it has no type.
const loopPrincipal = "klamm"

func needsLoop(c *config.Broker) bool {
	return c.Translated != nil && c.ZooKeeper.Connect == "" && len(c.Etcd.Endpoints) == 0 && len(c.Etcd.Cluster) < 2
}

// loop is a net.Listener for connections inside the process.
type loop struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func newLoop() *loop { return &loop{conns: make(chan net.Conn), closed: make(chan struct{})} }

func (l *loop) dial(ctx context.Context, _ string) (net.Conn, error) {
	near, far := net.Pipe()
	select {
	case l.conns <- far:
		return near, nil
	case <-l.closed:
		return nil, net.ErrClosed
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// Accept implements net.Listener.
func (l *loop) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (l *loop) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

// Addr implements net.Listener.
func (l *loop) Addr() net.Addr { return &net.UnixAddr{Net: "pipe", Name: "pipe"} }
