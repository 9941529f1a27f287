package wire

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"klamm/internal/base/budget"
	"klamm/internal/base/clock"
	"klamm/internal/base/connlimit"
	"klamm/internal/base/panics"
	"klamm/internal/base/wait"
	"klamm/internal/protocol/cluster"
)

const unknownSoftware = "unknown"

// Conn is one client's connection. Its exported methods are safe for concurrent use.
//
// The queue holds the requests that were read and whose responses were not taken for writing, in the order of reading.
// Only the reader appends to it. The writer removes ready requests from the front, and so does sendFirst.
type Conn struct {
	// Values has what the Handler remembers of the connection.
	Values sync.Map

	id       uint64
	srv      *Server
	listener *Listener
	nc       net.Conn
	belowTLS *tlsSocket // nil without TLS
	host     string
	network  string   // of host, see connlimit.Network
	observer Observer // nil without ServerConfig.Observe
	leave    func()   // frees its place among the connections; may be called again

	ctx    context.Context // ends when the connection is closed; passed to the Handler
	cancel context.CancelFunc

	certificateWithdrawn func() error // see Listener.TLSWithdrawal; valid once greeted is set

	software   atomic.Pointer[[2]string]
	identity   atomic.Pointer[Identity] // nil until the client is authenticated
	origin     atomic.Pointer[Origin]   // see ActFor
	account    atomic.Pointer[budget.Account]
	lastActive atomic.Int64 // time of the last byte read or written, by clock.Nanos
	muteUntil  atomic.Int64 // by clock.Nanos; 0 if the connection is not muted
	began      time.Time
	greeted    atomic.Bool            // the TLS handshake is complete
	receiving  atomic.Int64           // start of the frame that is being received, by clock.Nanos; 0 if there is none
	frameDue   atomic.Int64           // its deadline
	ofProducer atomic.Bool            // a producer has sent a request whose version depends on transaction.version
	ending     atomic.Bool            // no more requests are read
	fromBroker atomic.Bool            // see FromBroker
	proof      atomic.Pointer[[]byte] // of a broker, as long as it was not accepted
	writing    atomic.Int64           // start of the present write, by clock.Nanos; 0 if there is none

	mu struct {
		sync.Mutex
		queue   []*Request
		bytes   int // cost of the unanswered requests in queue
		waiting int // number of unanswered requests in queue
		sealed  bool
		closed  bool

		inHandler  *Request // the reader calls sendNow for it when the handler returns
		writerBusy bool     // the writer has taken responses, and may not have sent them yet
	}
	wake wait.Signal // wakes the writer: the front of the queue became ready, or the queue was sealed
	room wait.Signal // wakes the reader: the queue became shorter

	in  connReader      // only for the reader goroutine
	out connWriter      // only for the writer goroutine
	now immediateWriter // only for the goroutine in sendFirst
}

func newConn(ctx context.Context, id uint64, srv *Server, l *Listener, nc net.Conn, host string) *Conn {
	c := &Conn{id: id, srv: srv, listener: l, nc: nc, host: host, network: connlimit.Network(host), began: time.Now(), wake: wait.NewSignal(), room: wait.NewSignal()}
	c.ctx, c.cancel = context.WithCancel(ctx)
	c.in = connReader{c: c, trusted: trustedStart}
	c.in.buf = bufio.NewReader(&c.in)
	c.out = connWriter{c: c}
	if l.TLS != nil {
		c.nc, c.belowTLS = serveTLS(nc, l.TLS)
		c.out.sealed = bufio.NewWriterSize(c.nc, tlsRecordBytes)
	}
	if socket, ok := nc.(*net.TCPConn); ok {
		c.sizeBuffers(socket, srv.limits.Load())
	}
	if socket, ok := nc.(syscall.Conn); ok {
		c.out.socket, _ = socket.SyscallConn() // without it, records are copied
	}
	if l.Principal != "" {
		c.identity.Store(&Identity{Principal: l.Principal})
	}
	if l.SASL != nil {
		c.account.Store(srv.budget.Stranger())
	} else {
		c.joinBudget()
	}
	if srv.cfg.Observe != nil {
		c.observer = srv.cfg.Observe(c)
	}
	c.touch(time.Now())
	return c
}

// ID returns the number of the connection, which is unique within the server.
func (c *Conn) ID() uint64 { return c.id }

// Listener returns the name of the connection's listener.
func (c *Conn) Listener() string { return c.listener.Name }

// InterBroker reports whether that listener is marked InterBroker. It is false for forwarded requests.
func (c *Conn) InterBroker() bool { return c.listener.InterBroker && !c.IsForwarded() }

// RemoteAddr returns the client's address.
func (c *Conn) RemoteAddr() net.Addr { return c.nc.RemoteAddr() }

// RemoteHost returns the client's address without the port.
func (c *Conn) RemoteHost() string {
	if o := c.origin.Load(); o != nil {
		return o.Host
	}
	return c.host
}

// LocalAddr returns the address that the client connected to.
func (c *Conn) LocalAddr() net.Addr { return c.nc.LocalAddr() }

// ClientSoftware returns the software name and version from the client's ApiVersions request v3+ (KIP-511), or
// "unknown".
func (c *Conn) ClientSoftware() (name, version string) {
	if s := c.software.Load(); s != nil {
		return s[0], s[1]
	}
	return unknownSoftware, unknownSoftware
}

// Principal returns the client's principal. It is cluster.AnonymousPrincipal for clients without authentication.
func (c *Conn) Principal() string {
	if o := c.origin.Load(); o != nil {
		return o.Principal
	}
	if who := c.identity.Load(); who != nil {
		return who.Principal
	}
	return cluster.AnonymousPrincipal
}

// ByToken reports whether the client has authenticated with a delegation token.
func (c *Conn) ByToken() bool {
	if o := c.origin.Load(); o != nil {
		return o.Token
	}
	who := c.identity.Load()
	return who != nil && who.Token
}

// SecurityProtocol returns PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL.
func (c *Conn) SecurityProtocol() string {
	name := "PLAINTEXT"
	if c.belowTLS != nil {
		name = "SSL"
	}
	if c.listener.SASL != nil {
		name = "SASL_" + name
	}
	return name
}

// Done returns a channel that is closed when the connection is closed.
func (c *Conn) Done() <-chan struct{} { return c.ctx.Done() }

// serve runs the connection until it is closed and both goroutines have ended. It runs on the reader goroutine.
func (c *Conn) serve() {
	defer func() { c.memory().Close() }()
	if c.observer != nil {
		defer c.observer.Closed()
	}
	written := make(chan struct{})
	go func() {
		defer close(written)
		c.write()
	}()
	c.read()
	// Reading has ended. Send the remaining responses, with the same time limit as when the server stops.
	c.seal()
	timeout := time.NewTimer(c.srv.limits.Load().DrainTimeout)
	defer timeout.Stop()
	select {
	case <-written:
	case <-timeout.C:
		c.close()
		<-written
	}
}

// enqueue appends a request that was just read.
func (c *Conn) enqueue(r *Request) {
	c.srv.stats.InFlight.Add(1)
	c.mu.Lock()
	c.mu.queue = append(c.mu.queue, r)
	c.mu.bytes += r.cost
	c.mu.waiting++
	c.mu.Unlock()
}

// answered stores the response to a request. It drops the response if the connection is closed.
func (c *Conn) answered(r *Request, a answer) {
	c.srv.stats.InFlight.Add(-1)
	c.mu.Lock()
	c.mu.bytes -= r.cost
	c.mu.waiting--
	closed := c.mu.closed
	front := false
	if !closed {
		r.answer, r.ready = a, true
		front = c.mu.queue[0] == r && c.mu.inHandler != r
	}
	direct := front && a.direct && c.takeFirstLocked(&a)
	c.mu.Unlock()
	if closed {
		a.release()
		return
	}
	if direct {
		c.sendDirectly(r, a)
	} else if front {
		c.wake.Set()
	}
	c.room.Set()
}

// takeReady moves the answered requests at the front of the queue to batch. more is false if no more will follow.
func (c *Conn) takeReady(batch []*Request) (taken []*Request, more bool) {
	c.mu.Lock()
	n := 0
	for n < len(c.mu.queue) && c.mu.queue[n].ready && c.mu.queue[n] != c.mu.inHandler {
		n++
	}
	batch = append(batch, c.mu.queue[:n]...)
	left := copy(c.mu.queue, c.mu.queue[n:])
	clear(c.mu.queue[left:])
	c.mu.queue = c.mu.queue[:left]
	c.mu.writerBusy = n > 0
	more = !c.mu.closed && !(c.mu.sealed && left == 0)
	c.mu.Unlock()
	if n > 0 {
		c.room.Set()
	}
	return batch, more
}

// hasRoom reports whether another request may be read.
func (c *Conn) hasRoom(lim *Limits) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.mu.queue) < lim.InFlightRequests && (c.mu.bytes < lim.InFlightBytes || c.mu.waiting == 0)
}

// idle reports whether no request waits for an answer.
func (c *Conn) idle() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.waiting == 0
}

// hasUnanswered reports whether an earlier request without a response must complete before r.
func (c *Conn) hasUnanswered(r *Request, mustPrecede func(earlier, later int16) bool) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, earlier := range c.mu.queue {
		if earlier == r {
			break
		}
		if !earlier.ready && mustPrecede(earlier.Key, r.Key) {
			return true
		}
	}
	return false
}

// seal marks the end of the requests. The writer ends when the queue is empty.
func (c *Conn) seal() {
	c.mu.Lock()
	c.mu.sealed = true
	c.mu.Unlock()
	c.wake.Set()
}

// close closes the connection at once and drops unsent responses.
func (c *Conn) close() {
	c.mu.Lock()
	if c.mu.closed {
		c.mu.Unlock()
		return
	}
	c.mu.closed = true
	dropped := c.mu.queue
	c.mu.queue = nil
	c.mu.Unlock()
	c.cancel()
	_ = c.nc.Close() // an error here has no consequences
	for _, r := range dropped {
		// The handlers release the others when they find the connection closed.
		if r.ready {
			r.answer.release()
		}
	}
}

// isEnding reports whether no more requests are read.
func (c *Conn) isEnding() bool { return c.ending.Load() || c.srv.isDraining() }

// drain ends reading. Requests in flight still get their responses. isEnding must already return true.
func (c *Conn) drain() { _ = c.nc.SetReadDeadline(time.Unix(1, 0)) }

// mute stops reading for the given time.
func (c *Conn) mute(d time.Duration) {
	c.srv.stats.ThrottledTimeMs.Add(d.Milliseconds())
	until := clock.Nanos() + int64(d)
	for {
		old := c.muteUntil.Load()
		if old >= until || c.muteUntil.CompareAndSwap(old, until) {
			return
		}
	}
}

// touch records activity of the client.
func (c *Conn) touch(now time.Time) { c.lastActive.Store(clock.NanosAt(now)) }

// logSubject identifies similar log lines. The reason is one of a few constants and never contains data of a client.
// Clients may share an address, and the errors of one must not hide those of another.
type logSubject struct{ host, listener, reason string }

// logInterval is the time between two lines about a subject.
const logInterval = 10 * time.Second

// logClose logs that a connection is closed because of the client's behaviour.
func (c *Conn) logClose(reason string, err error, key, version int16, clientID string) {
	c.srv.stats.ProtocolErrors.Add(1)
	suppressed, ok := c.srv.logs.Allow(logSubject{c.network, c.listener.Name, reason}, time.Now())
	if !ok {
		return
	}
	args := []any{"reason", reason, "remote", c.nc.RemoteAddr().String(), "listener", c.listener.Name}
	if key >= 0 {
		args = append(args, "api", APIName(key), "version", version, "client", clientID)
	}
	if err != nil {
		args = append(args, "err", err)
	}
	c.srv.log.Warn("connection closed", append(args, suppressed...)...)
}

// logPanic logs a recovered panic.
func (c *Conn) logPanic(p any, r *Request) {
	c.srv.stats.HandlerPanics.Add(1)
	args := []any{"panic", fmt.Sprint(p), "remote", c.nc.RemoteAddr().String(), "listener", c.listener.Name}
	if r != nil {
		args = append(args, "api", APIName(r.Key), "version", r.Version, "client", r.ClientID)
	}
	c.srv.log.Error("a request caused a panic, closing its connection. Please report this bug", append(args, "stack", panics.Recovered(p))...)
}
