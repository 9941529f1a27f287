package wire

import (
	"maps"
	"sync"
	"time"
)

// Pace limits the rate of one kind of request for each client. It is for small requests, whose work turns do not
// limit enough. It is safe for concurrent use.
type Pace struct {
	What      string // the requests, for the log
	Burst     int    // requests without a delay, after a quiet time
	PerSecond int

	mu  sync.Mutex
	due map[string]time.Time // by client: when its requests so far are paid for
}

const (
	// paceDelayMax is well below the timeouts of clients.
	paceDelayMax = 5 * time.Second
	// pacedMax limits the number of remembered clients.
	pacedMax = 4096
)

// delay counts a request, and returns the time that it must wait.
func (p *Pace) delay(client string, now time.Time) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	debt := min(p.debtLocked(client, now)+p.timeFor(1), paceDelayMax)
	p.setDebtLocked(client, now, debt)
	return max(debt, 0)
}

// Charge counts n requests that cannot wait; see AwaitPace. If the client is further ahead of the rate than the longest
// delay, Charge counts nothing and returns false. So the rate also holds for a client with many connections.
// The comparison ignores the given number of earlier requests.
func (p *Pace) Charge(client string, n, ignored int) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	debt := p.debtLocked(client, now)
	if debt-p.timeFor(ignored) > paceDelayMax {
		return false
	}
	p.setDebtLocked(client, now, debt+p.timeFor(n))
	return true
}

func (p *Pace) timeFor(requests int) time.Duration {
	return time.Duration(requests) * (time.Second / time.Duration(p.PerSecond))
}

// debtLocked returns how far a client is ahead of the rate. It is negative while a part of the burst is left.
func (p *Pace) debtLocked(client string, now time.Time) time.Duration {
	return max(p.due[client].Sub(now), 0) - p.timeFor(p.Burst)
}

func (p *Pace) setDebtLocked(client string, now time.Time, debt time.Duration) {
	if _, known := p.due[client]; !known && len(p.due) >= pacedMax {
		maps.DeleteFunc(p.due, func(_ string, due time.Time) bool { return !due.After(now) })
		if len(p.due) >= pacedMax/2 {
			clear(p.due) // a client that continues is delayed again after one burst
		}
	}
	if p.due == nil {
		p.due = map[string]time.Time{}
	}
	p.due[client] = now.Add(debt + p.timeFor(p.Burst))
}

// AwaitPace is like Pace, but counts nothing. It is for requests whose cost is known later, and then passed to Charge.
func (r *Request) AwaitPace(p *Pace) {
	p.mu.Lock()
	debt := p.debtLocked(r.Conn.Client(), time.Now())
	p.mu.Unlock()
	if r.Conn.delayBy(p, min(debt, paceDelayMax)) {
		r.Working()
	}
}

// Pace waits if the client has exceeded the rate. Only handlers on the connection's reader may call it.
func (r *Request) Pace(p *Pace) {
	if r.Conn.pace(p) {
		r.Working() // do not charge the wait to the client
	}
}

// pace waits if the client has exceeded the rate, and reports whether it did.
func (c *Conn) pace(p *Pace) bool { return c.delayBy(p, p.delay(c.Client(), time.Now())) }

// delayBy logs a delay and waits for it. It reports whether there is one.
func (c *Conn) delayBy(p *Pace, d time.Duration) bool {
	if d <= 0 {
		return false
	}
	if suppressed, ok := c.srv.logs.allow(logSubject{c.Client(), c.listener.Name, p.What}, time.Now()); ok {
		c.srv.log.Warn("delaying requests of a client, because it sends very many. Check the client for a loop",
			"requests", p.What, "client", c.Client(), "remote", c.host, "per_second", p.PerSecond, "suppressed", suppressed)
	}
	c.pause(d)
	return true
}
