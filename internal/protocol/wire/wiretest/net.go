// Package wiretest supports tests of the protocol and of packages that use it. It generates random messages of every
// key and version. It has an in-memory network with buffers, deadlines, delays and cut links. That works inside
// testing/synctest bubbles, where real sockets would stop the fake clock.
package wiretest

import (
	"context"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"
)

const (
	backlog     = 128
	bufferBytes = 64 << 10 // per direction; a write blocks when the buffer is full
)

// Net is an in-memory network. Create it, its listeners and connections inside the bubble that uses them. It is safe
// for concurrent use.
type Net struct {
	// Delay returns the time that a packet takes. It may be nil, and must be set before the first connection.
	Delay func() time.Duration

	mu struct {
		sync.Mutex
		listeners map[addr]*listener
		conns     []*conn // the open ends
		cuts      map[link]int
		slow      map[link]time.Duration
		nextPort  int
	}
}

// NewNet returns a network without listeners.
func NewNet() *Net {
	n := &Net{}
	n.mu.listeners, n.mu.cuts = map[addr]*listener{}, map[link]int{}
	n.mu.slow = map[link]time.Duration{}
	return n
}

// freePort needs mu.
func (n *Net) freePort() string {
	n.mu.nextPort++
	return strconv.Itoa(30000 + n.mu.nextPort%35000)
}

type addr struct{ host, port string }

func parseAddr(address string) (a addr, err error) {
	a.host, a.port, err = net.SplitHostPort(address)
	return a, err
}

func (addr) Network() string  { return "tcp" }
func (a addr) String() string { return net.JoinHostPort(a.host, a.port) }

// ofSocket returns a *net.TCPAddr as a real socket does, unless the host is a name.
func (a addr) ofSocket() net.Addr {
	if ip, err := netip.ParseAddrPort(a.String()); err == nil {
		return net.TCPAddrFromAddrPort(ip)
	}
	return a
}

// Listen listens on host:port. Port 0 selects a free port.
func (n *Net) Listen(address string) (net.Listener, error) {
	at, err := parseAddr(address)
	if err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if at.port == "0" {
		at.port = n.freePort()
	}
	if n.mu.listeners[at] != nil {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Addr: at, Err: syscall.EADDRINUSE}
	}
	l := &listener{net: n, addr: at, conns: make(chan net.Conn, backlog), closed: make(chan struct{})}
	n.mu.listeners[at] = l
	return l, nil
}

// Dial connects to a listener from 127.0.0.1. It fails at once if there is no listener.
func (n *Net) Dial(ctx context.Context, address string) (net.Conn, error) {
	return n.DialFrom(ctx, "127.0.0.1", address)
}

// DialFrom connects from the given host.
func (n *Net) DialFrom(ctx context.Context, fromHost, address string) (net.Conn, error) {
	to, err := parseAddr(address)
	if err != nil {
		return nil, err
	}
	client, server, l, err := n.connect(ctx, fromHost, to)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: to, Err: err}
	}
	refused := &net.OpError{Op: "dial", Net: "tcp", Addr: to, Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
	if l == nil {
		return nil, refused
	}
	select {
	case l.conns <- server:
		return client, nil
	case <-l.closed:
		return nil, refused
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

type listener struct {
	net    *Net
	addr   addr
	conns  chan net.Conn
	once   sync.Once
	closed chan struct{}
}

// Accept returns the next connection, or net.ErrClosed.
func (l *listener) Accept() (net.Conn, error) {
	select {
	case <-l.closed:
		return nil, &net.OpError{Op: "accept", Net: "tcp", Addr: l.addr, Err: net.ErrClosed}
	case c := <-l.conns:
		return c, nil
	}
}

// Close stops listening and closes connections that were not accepted.
func (l *listener) Close() error {
	l.once.Do(func() {
		l.net.mu.Lock()
		delete(l.net.mu.listeners, l.addr)
		l.net.mu.Unlock()
		close(l.closed)
		for {
			select {
			case c := <-l.conns:
				_ = c.Close()
			default:
				return
			}
		}
	})
	return nil
}

// Addr returns the address of the listener.
func (l *listener) Addr() net.Addr { return l.addr.ofSocket() }

// pipe returns the two ends of a connection. It needs mu.
func (n *Net) pipe(client, server addr) (*conn, *conn) {
	up := &stream{delay: n.Delay, slow: n.mu.slow[link{client.host, server.host}]}
	down := &stream{delay: n.Delay, slow: n.mu.slow[link{server.host, client.host}]}
	return &conn{net: n, in: down, out: up, local: client, remote: server},
		&conn{net: n, in: up, out: down, local: server, remote: client}
}

// conn is one end: it reads one stream and writes the other.
type conn struct {
	net           *Net
	in, out       *stream
	local, remote addr
}

func (c *conn) Read(p []byte) (int, error)  { return c.in.read(p) }
func (c *conn) Write(p []byte) (int, error) { return c.out.write(p) }

// Close closes both directions. The other end can read the remaining bytes, and then gets EOF.
func (c *conn) Close() error {
	c.in.change(func(s *stream) { s.readerGone, s.buf = true, nil })
	c.out.change(func(s *stream) { s.writerGone = true })
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	c.net.mu.conns = slices.DeleteFunc(c.net.mu.conns, func(open *conn) bool { return open == c })
	return nil
}

func (c *conn) LocalAddr() net.Addr  { return c.local.ofSocket() }
func (c *conn) RemoteAddr() net.Addr { return c.remote.ofSocket() }

func (c *conn) SetDeadline(t time.Time) error {
	_ = c.SetReadDeadline(t)
	return c.SetWriteDeadline(t)
}

func (c *conn) SetReadDeadline(t time.Time) error {
	c.in.change(func(s *stream) { s.readDeadline = t })
	return nil
}

func (c *conn) SetWriteDeadline(t time.Time) error {
	c.out.change(func(s *stream) { s.writeDeadline = t })
	return nil
}

// stream is one direction of a connection.
type stream struct {
	delay func() time.Duration // may be nil

	mu            sync.Mutex // guards everything below
	buf           []byte
	packets       []packet // the end of buf
	cut           bool
	lost          bool          // it stays cut
	slow          time.Duration // added to each delay
	writerGone    bool
	readerGone    bool
	readDeadline  time.Time
	writeDeadline time.Time
	changed       chan struct{} // closed by the next change; nil if nobody waits
}

// change modifies the stream and wakes its waiters.
func (s *stream) change(f func(*stream)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f(s)
	if s.changed != nil {
		close(s.changed)
		s.changed = nil
	}
}

// await calls try until it returns done: after every change, and at the time that it has returned, if any.
func (s *stream) await(try func(*stream) (done bool, again time.Time)) {
	for {
		s.mu.Lock()
		done, again := try(s)
		if !done && s.changed == nil {
			s.changed = make(chan struct{})
		}
		changed := s.changed
		s.mu.Unlock()
		if done {
			return
		}
		if again.IsZero() {
			<-changed
			continue
		}
		timer := time.NewTimer(time.Until(again))
		select {
		case <-changed:
		case <-timer.C:
		}
		timer.Stop()
	}
}

func expired(deadline time.Time) bool { return !deadline.IsZero() && time.Until(deadline) <= 0 }

func (s *stream) read(p []byte) (n int, err error) {
	s.await(func(s *stream) (bool, time.Time) {
		switch arrived, next := s.arrived(); {
		case s.readerGone:
			err = net.ErrClosed
		case expired(s.readDeadline):
			err = os.ErrDeadlineExceeded
		case arrived > 0:
			n = copy(p, s.buf[:arrived])
			s.buf = s.buf[n:]
		case !next.IsZero() && (s.readDeadline.IsZero() || next.Before(s.readDeadline)):
			return len(p) == 0, next
		case s.writerGone && len(s.buf) == 0 && !s.cut:
			err = io.EOF
		default:
			return len(p) == 0, s.readDeadline
		}
		return true, time.Time{}
	})
	if n > 0 {
		s.change(func(*stream) {}) // a writer may be waiting for room
	}
	return n, s.wrap("read", err)
}

func (s *stream) write(p []byte) (n int, err error) {
	for err == nil && n < len(p) {
		wrote := 0
		s.await(func(s *stream) (bool, time.Time) {
			switch room := bufferBytes - len(s.buf); {
			case s.writerGone:
				err = net.ErrClosed
			case s.readerGone && !s.cut:
				err = syscall.EPIPE
			case expired(s.writeDeadline):
				err = os.ErrDeadlineExceeded
			case room > 0:
				wrote = min(room, len(p)-n)
				s.buf = append(s.buf, p[n:n+wrote]...)
				if s.delay != nil {
					s.packets = append(s.packets, packet{wrote, time.Now().Add(s.delay() + s.slow)})
				}
			default:
				return false, s.writeDeadline
			}
			return true, time.Time{}
		})
		if n += wrote; wrote > 0 {
			s.change(func(*stream) {})
		}
	}
	return n, s.wrap("write", err)
}

// wrap returns errors in the form of socket errors, including timeouts. It returns EOF unchanged.
func (s *stream) wrap(op string, err error) error {
	if err == nil || err == io.EOF {
		return err
	}
	return &net.OpError{Op: op, Net: "tcp", Err: err}
}
