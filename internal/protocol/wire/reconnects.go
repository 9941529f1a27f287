package wire

import (
	"sync"
	"time"
)

// Closing a connection does not stop a client that reconnects at once. A new connection costs the broker as much as
// many requests, and allows another guess of a password. So the connections of an address with many failures start one
// after the other. None is refused, because other clients may have the same address.
const (
	// An address may have failureBurst failed connections at once, and then one per failureInterval.
	failureBurst    = 100
	failureInterval = 20 * time.Millisecond

	// Beyond that, one of its connections starts per reconnectInterval, and each within reconnectDelayMax.
	reconnectInterval = 5 * time.Millisecond
	reconnectDelayMax = 500 * time.Millisecond

	// failingMax limits the number of remembered addresses.
	failingMax = 4096
)

// reconnects delays the connections of addresses whose earlier connections failed. It is safe for concurrent use.
type reconnects struct {
	mu      sync.Mutex
	failing map[origin]failures
}

// origin includes the listener, so that a client does not delay a broker on the same machine.
type origin struct{ host, listener string }

type failures struct {
	expire    time.Time // each failure adds failureInterval
	lastStart time.Time // of a delayed connection
}

// fail counts a connection that ended before its login, or because of an invalid request.
func (r *reconnects) fail(from origin, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f, known := r.failing[from]
	if r.failing == nil || !known && len(r.failing) >= failingMax {
		r.failing = map[origin]failures{} // an address that still fails is noticed again after one burst
	}
	f.expire = now.Add(min(max(f.expire.Sub(now), 0)+failureInterval, 2*failureBurst*failureInterval))
	r.failing[from] = f
}

// delay returns the time that a new connection must wait before it is read.
func (r *reconnects) delay(from origin, now time.Time) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	f := r.failing[from]
	if f.expire.Sub(now) <= failureBurst*failureInterval {
		return 0
	}
	d := min(max(f.lastStart.Sub(now), 0)+reconnectInterval, reconnectDelayMax)
	f.lastStart = now.Add(d)
	r.failing[from] = f
	return d
}

func (c *Conn) origin() origin { return origin{c.network, c.listener.Name} }

// awaitStart waits if many connections of the client's address have failed.
func (c *Conn) awaitStart() {
	d := c.srv.reconnects.delay(c.origin(), c.began)
	if d == 0 {
		return
	}
	c.srv.stats.ConnectionsDelayed.Add(1)
	const message = "delaying new connections of an address, because many ended without a login or with an invalid request. Check its clients"
	if suppressed, ok := c.srv.logs.allow(logSubject{c.network, c.listener.Name, message}, c.began); ok {
		c.srv.log.Warn(message, "remote", c.host, "listener", c.listener.Name, "suppressed", suppressed)
	}
	c.pause(d)
}
