package wire

import (
	"context"
	"time"

	"klamm/internal/base/clock"
	"klamm/internal/base/connlimit"
	"klamm/internal/base/wait"
)

// Some clients hold resources that others need: they do not log in, send a request byte by byte, or do not read their
// responses. Each single action is allowed. One goroutine checks all connections periodically, so that requests need no
// timers.

const (
	sweepInterval = 2 * time.Second

	// frameGrace and frameRate limit the time for receiving a request. Clients give up after 30 seconds by default.
	frameGrace = time.Minute
	frameRate  = 16 << 10 // bytes per second

	// holdGrace is the time for which a client may sit on memory that others wait for.
	holdGrace = 10 * time.Second
)

// sweep closes connections that take too long, or whose credential was withdrawn, until ctx ends.
func (s *Server) sweep(ctx context.Context) {
	wait.Every(ctx, sweepInterval, func(now time.Time) {
		login, short := s.limits.Load().LoginTimeout, s.budget.LongestWait() > holdGrace
		for _, c := range s.Connections() {
			if reason := c.overdue(now, login, short); reason != "" && c.ctx.Err() == nil {
				s.stats.ConnectionsOverdue.Add(1)
				c.logClose(reason, nil, -1, 0, "")
				c.close()
			} else if err := c.withdrawn(); err != nil && c.ctx.Err() == nil {
				c.logClose(reasonWithdrawn, err, -1, 0, "")
				c.close()
			}
		}
	})
}

// overdue returns the reason why a connection must be closed now, or "". short is set if clients starve.
func (c *Conn) overdue(now time.Time, login time.Duration, short bool) string {
	if c.receiving.Load() != 0 && clock.NanosAt(now) > c.frameDue.Load() {
		return "the request arrived too slowly"
	}
	if login > 0 && now.Sub(c.began) > login && !c.loggedIn() {
		return "the client did not authenticate within klamm.login.timeout.ms"
	}
	if !short {
		return ""
	}
	isLate := func(since int64) bool { return since != 0 && clock.NanosAt(now)-since > int64(holdGrace) }
	switch used := c.memory().Used(); {
	case isLate(c.writing.Load()) && used > ownFrameBytes:
		return "the client does not read its responses while others wait for memory"
	case isLate(c.receiving.Load()) && used > ownFrameBytes:
		return "the request arrives slowly while others wait for memory"
	case isLate(c.lastActive.Load()) && used > c.srv.budget.Max()/32 && !c.memory().Waits():
		return "its requests keep much memory while others wait for it"
	}
	return ""
}

// loggedIn reports whether the client has completed the steps that its listener requires before requests: a TLS
// handshake, SASL, both or none.
func (c *Conn) loggedIn() bool {
	if c.belowTLS != nil && !c.greeted.Load() {
		return false
	}
	return c.authenticated()
}

// expectFrame sets the deadline for receiving n bytes.
func (c *Conn) expectFrame(n int) {
	c.frameDue.Store(clock.Nanos() + int64(frameGrace+time.Duration(n/frameRate)*time.Second))
	c.receiving.Store(clock.Nanos())
}

// replaceable returns the connection that a new one from host replaces if max.connections is reached. It selects the
// address with the most connections, and of these the one that was idle for the longest time. It prefers those without
// a request in flight. If no address has clearly more connections than host, it returns nil.
func (s *Server) replaceable(host string) *Conn {
	crowded, ok := s.quotas.crowded(host, s.limits.Load())
	if !ok {
		return nil
	}
	if c := s.longestIdle(func(c *Conn) bool { return c.host == crowded && c.idle() }); c != nil {
		return c
	}
	return s.longestIdle(func(c *Conn) bool { return c.host == crowded })
}

// crowded returns the address that must give a connection to host if max.connections is reached. It selects the network
// with the most connections, and then its address with the most. That network must have at least two more than the
// network of host. If there is none, it selects an address in the network of host, with at least two more than host.
func (q *quotas) crowded(host string, lim *Limits) (most string, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.mu.total < lim.MaxConnections {
		return "", false
	}
	own := q.networkLocked(connlimit.Network(host))
	largest, least := own, own.perIP[host]+2
	for _, n := range q.mu.networks {
		if n.total >= own.total+2 && n.total > largest.total {
			largest, least = n, 1
		}
	}
	for other, n := range largest.perIP {
		if n >= least {
			most, least, ok = other, n, true
		}
	}
	return most, ok
}

// ConnectionsFull returns the number of open connections and its limit.
func (s *Server) ConnectionsFull() (open, most int) {
	s.quotas.mu.Lock()
	defer s.quotas.mu.Unlock()
	return s.quotas.mu.total, s.limits.Load().MaxConnections
}

// ConnectionsByListener returns the number of open connections by the listener's name.
func (s *Server) ConnectionsByListener() map[string]int {
	s.quotas.mu.Lock()
	defer s.quotas.mu.Unlock()
	out := map[string]int{}
	for l, n := range s.quotas.mu.perListener {
		out[l.Name] += n
	}
	return out
}

// LargestAddress returns the address with the most connections, or "".
func (s *Server) LargestAddress() (name string) {
	s.quotas.mu.Lock()
	defer s.quotas.mu.Unlock()
	most := 0
	for address, n := range s.quotas.mu.networks {
		if n.total > most {
			name, most = address, n.total
		}
	}
	return name
}
