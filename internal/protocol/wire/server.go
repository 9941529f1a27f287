package wire

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"klamm/internal/base/budget"
	"klamm/internal/base/connlimit"
	"klamm/internal/base/loglevel"
	"klamm/internal/base/wait"
)

// Listener is an address on which the server accepts connections.
type Listener struct {
	Name string       // Kafka's listener name, e.g. "PLAINTEXT" or "INTERNAL"
	Net  net.Listener // closed by the server
	TLS  *tls.Config  // nil for plaintext
	// InterBroker marks listeners for brokers and controllers. APIs with scope InterBrokerOnly are only available
	// there. A broker with a single listener marks that one.
	InterBroker bool
	// SASL, if set, requires clients to authenticate before any other request. Until then frames are limited to 64 KiB.
	SASL *SASL
	// TLSPrincipal, if set, returns the principal of a TLS connection without SASL. "" means anonymous.
	TLSPrincipal func(tls.ConnectionState) (string, error)
	// TLSWithdrawal, if set, returns nil or a function that has an error once the client's certificate is no longer
	// accepted. The connection is then closed.
	TLSWithdrawal func(tls.ConnectionState) func() error
	// TLSExplain, if set, adds the cause to the error of a TLS handshake, for the log.
	TLSExplain func(error) error
	// Principal, if set, is the principal of all connections. It is for a listener that only this process can reach.
	Principal string
}

// ServerConfig configures a Server.
type ServerConfig struct {
	Listeners []Listener
	API       *APITable
	Handler   Handler
	Limits    Limits
	Features  func() Features // for ApiVersions v3+; may be nil
	Log       *slog.Logger
	Stats     *Stats        // if nil, the server creates its own
	Quota     *RequestQuota // may be nil
	// Memory limits the total memory of all clients. nil means no limit.
	Memory *budget.Budget
	// IsProof reports whether a proof is that of a broker of this cluster. It may read the metadata store. It may be
	// nil.
	IsProof func(proof []byte) bool
	// Observe, if set, returns the observer of a new connection.
	Observe func(*Conn) Observer
	// HoldConnection, if set, is called for each new connection. If the result is above zero, its address has too many
	// connections, and this one is closed after that time.
	HoldConnection func(host string) time.Duration
	// PaceConnection, if set, is called before a connection is accepted. If the result is above zero, the listener
	// waits for that time and calls it again. protected is set for a listener that only brokers use.
	PaceConnection func(listener string, protected bool) time.Duration
}

func (c *ServerConfig) validate() error {
	var errs []error
	if len(c.Listeners) == 0 {
		errs = append(errs, errors.New("no listeners"))
	}
	names := map[string]bool{}
	for _, l := range c.Listeners {
		if l.Name == "" || l.Net == nil {
			errs = append(errs, fmt.Errorf("listener %q needs a name and a net.Listener", l.Name))
		}
		if names[l.Name] {
			errs = append(errs, fmt.Errorf("two listeners are named %q", l.Name))
		}
		names[l.Name] = true
	}
	if c.API == nil {
		errs = append(errs, errors.New("no api table"))
	}
	if c.Handler == nil {
		errs = append(errs, errors.New("no handler"))
	}
	if c.Log == nil {
		errs = append(errs, errors.New("no log"))
	}
	return errors.Join(errs...)
}

// Server serves the Kafka protocol on its listeners.
type Server struct {
	cfg       ServerConfig
	listeners []*Listener
	log       *slog.Logger
	stats     *Stats
	limits    atomic.Pointer[Limits]
	quotas    *quotas
	budget    *budget.Budget
	logs      *loglevel.Limiter[logSubject]
	turns     *wait.Turns   // see newTurns
	longWork  *wait.Places  // see newLongWork
	draining  chan struct{} // closed when the server stops reading
	nextID    atomic.Uint64
	refusal   atomic.Pointer[refusal]
	held      atomic.Int64 // number of connections in holdAndClose
	unplaced  atomic.Int64 // number of connections that wait because of max.connections

	created time.Time

	conns sync.WaitGroup
	mu    struct {
		sync.Mutex
		conns    map[*Conn]struct{}
		turnover map[*Listener]*turnover
	}
}

// NewServer returns a server. Its error lists all problems of cfg.
func NewServer(cfg ServerConfig) (*Server, error) {
	if err := cfg.validate(); err != nil {
		return nil, fmt.Errorf("wire server: %w", err)
	}
	s := &Server{cfg: cfg, log: cfg.Log, stats: cfg.Stats, quotas: newQuotas(), turns: newTurns(), longWork: newLongWork(),
		logs: &loglevel.Limiter[logSubject]{Burst: 1, Every: logInterval}, draining: make(chan struct{})}
	if s.budget = cfg.Memory; s.budget == nil {
		s.budget = budget.New(math.MaxInt64 / 4)
	}
	if s.stats == nil {
		s.stats = &Stats{}
	}
	s.created, s.mu.turnover = time.Now(), map[*Listener]*turnover{}
	for i := range cfg.Listeners {
		l := cfg.Listeners[i]
		s.mu.turnover[&l] = &turnover{}
		s.listeners = append(s.listeners, &l)
	}
	s.mu.conns = map[*Conn]struct{}{}
	s.SetLimits(cfg.Limits)
	return s, nil
}

// SetLimits changes the limits at run time. Open connections stay open even if there are too many.
func (s *Server) SetLimits(l Limits) { s.limits.Store(l.withDefaults()) }

// Stats returns the server's counters.
func (s *Server) Stats() *Stats { return s.stats }

// Run serves connections until ctx ends. It then accepts no more connections, reads no more requests, waits at most
// Limits.DrainTimeout for the responses in flight, closes all connections and returns nil when all goroutines have
// ended. If a listener is closed from outside, it stops in the same way and returns an error. It must only be called
// once.
func (s *Server) Run(ctx context.Context) error {
	s.cfg.API.sealed.Store(true)
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	// Responses in flight outlive ctx, so the connections need a context that does, too.
	connCtx := context.WithoutCancel(ctx)
	sweepCtx, stopSweep := context.WithCancel(connCtx)
	var sweeper sync.WaitGroup
	sweeper.Go(func() { s.sweep(sweepCtx) })
	defer sweeper.Wait()
	defer stopSweep()
	var acceptors sync.WaitGroup
	for _, l := range s.listeners {
		acceptors.Go(func() {
			if err := s.accept(ctx, connCtx, l); err != nil {
				stop(err)
			}
		})
	}
	<-ctx.Done()
	for _, l := range s.listeners {
		_ = l.Net.Close()
	}
	acceptors.Wait()
	s.stopConnections()
	if cause := context.Cause(ctx); !errors.Is(cause, context.Canceled) && !errors.Is(cause, context.DeadlineExceeded) {
		return cause
	}
	return nil
}

// stopConnections drains and closes all connections and waits for their goroutines.
func (s *Server) stopConnections() {
	close(s.draining)
	for _, c := range s.Connections() {
		c.drain()
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		s.conns.Wait()
	}()
	timeout := time.NewTimer(s.limits.Load().DrainTimeout)
	defer timeout.Stop()
	select {
	case <-done:
		return
	case <-timeout.C:
	}
	for _, c := range s.Connections() {
		c.close()
	}
	<-done
}

// ReconnectProducers closes the connections of producers, after the requests in flight have a response. Clients only
// read the cluster's features when they connect. These clients repeat unanswered requests, and brokers detect
// duplicates.
func (s *Server) ReconnectProducers() {
	for _, c := range s.Connections() {
		if c.ofProducer.Load() {
			c.ending.Store(true)
			c.drain()
		}
	}
}

// Disconnect closes all connections at once. Their requests get no response.
func (s *Server) Disconnect() {
	for _, c := range s.Connections() {
		go c.close() // releasing its records may wait for a disk
	}
}

func (s *Server) isDraining() bool {
	select {
	case <-s.draining:
		return true
	default:
		return false
	}
}

// Connections returns the open connections.
func (s *Server) Connections() []*Conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := make([]*Conn, 0, len(s.mu.conns))
	for c := range s.mu.conns {
		out = append(out, c)
	}
	return out
}

// accept accepts connections of one listener until ctx ends.
func (s *Server) accept(ctx, connCtx context.Context, l *Listener) error {
	const backoffMax = time.Second
	backoff := time.Duration(0)
	for {
		nc, err := l.Net.Accept()
		switch {
		case ctx.Err() != nil:
			if err == nil {
				_ = nc.Close()
			}
			return nil
		case errors.Is(err, net.ErrClosed):
			return fmt.Errorf("accept on listener %s: %w", l.Name, err)
		case err != nil:
			// The most likely cause is a lack of file descriptors, which ends when other connections close.
			if backoff == 0 {
				s.log.Error("cannot accept connections, retrying", "listener", l.Name, "err", err)
			}
			backoff = min(max(2*backoff, 5*time.Millisecond), backoffMax)
			wait.Sleep(ctx, backoff)
			continue
		}
		backoff = 0
		s.admit(ctx, connCtx, l, nc)
	}
}

// admit serves a new connection if the limits permit. Above max.connections the connection waits, as in Kafka, unless
// it can replace another. A connection to the inter-broker listener can always replace one.
func (s *Server) admit(ctx, connCtx context.Context, l *Listener, nc net.Conn) {
	if !s.pace(ctx, l) {
		_ = nc.Close()
		return
	}
	host := remoteHost(nc)
	if s.cfg.HoldConnection != nil {
		if hold := s.cfg.HoldConnection(host); hold > 0 {
			s.holdAndClose(nc, hold)
			return
		}
	}
	if s.place(ctx, connCtx, l, nc, host, false) {
		return
	}
	// The listener must keep accepting, because the next connection may be from an address that can replace another.
	if s.unplaced.Add(1) > int64(max(1, s.limits.Load().MaxConnections/unplacedShare)) {
		s.unplaced.Add(-1)
		s.refuse(l, nc, host, "max.connections is reached, and many connections wait already")
		return
	}
	s.conns.Go(func() {
		defer s.unplaced.Add(-1)
		s.place(ctx, connCtx, l, nc, host, true)
	})
}

// unplacedShare is the divisor of max.connections that yields the number of connections that may wait for a place. They
// use the open files that are left for short uses.
const unplacedShare = 32

// place serves or closes a connection, and waits while the listener is full. If waits is set, it also waits at
// max.connections. Otherwise it tries to replace another connection there. It returns false if that is not possible.
// The caller then still owns the connection.
func (s *Server) place(ctx, connCtx context.Context, l *Listener, nc net.Conn, host string, waits bool) bool {
	for {
		var replaced *Conn
		if !s.protected(l) && !waits {
			replaced = s.replaceable(host)
		}
		verdict, freed := s.quotas.admit(l, host, s.protected(l), replaced != nil, s.limits.Load())
		switch {
		case verdict == refused:
			s.refuse(l, nc, host, "too many connections from this address")
			return true
		case freed == nil:
			if verdict == admittedByEvict {
				s.evict(replaced)
			}
			s.serve(connCtx, l, nc, host)
			return true
		case verdict == mustWait && !waits:
			return false
		}
		select {
		case <-freed:
		case <-ctx.Done():
			_ = nc.Close()
			return true
		}
	}
}

// refuse closes a connection because of a limit.
func (s *Server) refuse(l *Listener, nc net.Conn, host, reason string) {
	_ = nc.Close()
	s.stats.ConnectionsRefused.Add(1)
	if suppressed, ok := s.logs.Allow(logSubject{connlimit.Network(host), l.Name, reason}, time.Now()); ok {
		s.log.Warn("connection refused", append([]any{"reason", reason, "remote", nc.RemoteAddr().String(), "listener", l.Name}, suppressed...)...)
	}
}

// serve starts the goroutines of a connection that the quotas have counted.
func (s *Server) serve(ctx context.Context, l *Listener, nc net.Conn, host string) {
	c := newConn(ctx, s.nextID.Add(1), s, l, nc, host)
	c.leave = sync.OnceFunc(func() { s.quotas.leave(l, host, s.protected(l)) })
	s.mu.Lock()
	s.mu.conns[c] = struct{}{}
	s.mu.turnover[l].opened.add(time.Since(s.created))
	s.mu.Unlock()
	s.stats.ConnectionsAccepted.Add(1)
	s.stats.ConnectionsOpen.Add(1)
	s.conns.Go(func() {
		c.serve()
		s.mu.Lock()
		delete(s.mu.conns, c)
		s.mu.turnover[l].closed.add(time.Since(s.created))
		s.mu.Unlock()
		s.stats.ConnectionsOpen.Add(-1)
		c.leave()
	})
}

// pace waits until another connection may be accepted. It returns false if ctx ends first.
func (s *Server) pace(ctx context.Context, l *Listener) bool {
	for s.cfg.PaceConnection != nil {
		pause := s.cfg.PaceConnection(l.Name, s.protected(l))
		if pause <= 0 {
			break
		}
		if !wait.Sleep(ctx, pause) {
			return false
		}
	}
	return true
}

// heldMax limits the number of connections that wait for their close. Further ones are closed at once.
const heldMax = 1024

// holdAndClose closes a connection after a delay, because a client that is refused at once also reconnects at once
// (Kafka: throttledSockets).
func (s *Server) holdAndClose(nc net.Conn, hold time.Duration) {
	s.stats.ConnectionsThrottled.Add(1)
	if s.held.Add(1) > heldMax {
		s.held.Add(-1)
		_ = nc.Close()
		return
	}
	s.conns.Go(func() {
		wait.SleepUnless(context.Background(), hold, s.draining)
		_ = nc.Close()
		s.held.Add(-1)
	})
}

// protected reports whether only brokers use the listener.
func (s *Server) protected(l *Listener) bool {
	if !l.InterBroker {
		return false
	}
	for _, other := range s.listeners {
		if !other.InterBroker {
			return true
		}
	}
	return false
}

// evict closes a connection and frees its place. For nil, it takes the client connection that was idle for the longest
// time.
func (s *Server) evict(c *Conn) {
	if c == nil {
		c = s.longestIdle(func(*Conn) bool { return true })
	}
	if c != nil {
		s.stats.ConnectionsEvicted.Add(1)
		c.close()
		c.leave()
	}
}

// longestIdle returns the selected client connection that was idle for the longest time, or nil if there is none.
func (s *Server) longestIdle(selected func(*Conn) bool) (oldest *Conn) {
	for _, c := range s.Connections() {
		if !s.protected(c.listener) && c.ctx.Err() == nil && (oldest == nil || c.lastActive.Load() < oldest.lastActive.Load()) && selected(c) {
			oldest = c
		}
	}
	return oldest
}

// remoteHost returns the remote address without the port and the zone. Access rules name hosts in this form.
func remoteHost(nc net.Conn) string {
	if tcp, ok := nc.RemoteAddr().(*net.TCPAddr); ok {
		return tcp.AddrPort().Addr().Unmap().WithZone("").String()
	}
	addr := nc.RemoteAddr().String()
	if host, _, err := net.SplitHostPort(addr); err == nil {
		return host
	}
	return addr
}
