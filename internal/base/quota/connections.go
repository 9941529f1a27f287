package quota

import (
	"net/netip"
	"sync"
	"time"
)

// Connections limits the connections per second that one address may make (KIP-612; Kafka: ConnectionQuotas in
// SocketServer.scala). See NewConnections.
type Connections struct {
	start   time.Time
	windows Windows
	limits  struct {
		sync.RWMutex
		of       map[string]float64
		others   float64 // of addresses without a limit of their own
		hasOther bool
	}
	used buckets
}

// NewConnections returns Connections without limits. windows are those of the client quotas.
func NewConnections(windows Windows, start time.Time) *Connections {
	return &Connections{start: start, windows: windows}
}

// SetIP sets the limit of an address, or the limit of all addresses without one. If ok is false, it removes the limit.
// A limit of 0 admits no connection.
func (c *Connections) SetIP(ip Part, perSecond float64, ok bool) {
	name := canonical(ip.Name)
	c.limits.Lock()
	defer c.limits.Unlock()
	if ip.Is == Default {
		c.limits.others, c.limits.hasOther = perSecond, ok
		return
	}
	if c.limits.of == nil {
		c.limits.of = map[string]float64{}
	}
	if ok {
		c.limits.of[name] = perSecond
	} else {
		delete(c.limits.of, name)
	}
}

// Admit counts a new connection of an address and returns 0. If the address has reached its limit, Admit does not count
// the connection, and returns the time after which to close it, at most one window. A client that is refused at once
// would also reconnect at once.
func (c *Connections) Admit(ip string, now time.Time) time.Duration {
	limit, ok := c.limitOf(ip)
	if !ok {
		return 0
	}
	at := now.Sub(c.start)
	b := c.used.get(bucketKey{ID: ip}, at, c.windows.total())
	if limit <= 0 {
		return c.windows.Length
	}
	throttle := min(b.charge(c.windows, 1, limit, at), c.windows.Length)
	if throttle > 0 {
		b.record(c.windows, -1, at)
	}
	return throttle
}

// TakeBack removes a connection from the count, because it was not made.
func (c *Connections) TakeBack(ip string, now time.Time) {
	if _, ok := c.limitOf(ip); ok {
		at := now.Sub(c.start)
		c.used.get(bucketKey{ID: ip}, at, c.windows.total()).record(c.windows, -1, at)
	}
}

func (c *Connections) limitOf(ip string) (float64, bool) {
	c.limits.RLock()
	defer c.limits.RUnlock()
	if len(c.limits.of) > 0 {
		if l, ok := c.limits.of[canonical(ip)]; ok {
			return l, true
		}
	}
	return c.limits.others, c.limits.hasOther
}

// canonical returns the canonical form of an address. IPv6 addresses have several forms.
func canonical(ip string) string {
	a, err := netip.ParseAddr(ip)
	if err != nil {
		return ip
	}
	return a.Unmap().String()
}
