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
	due, known := p.due[client]
	if !known && len(p.due) >= pacedMax {
		maps.DeleteFunc(p.due, func(_ string, due time.Time) bool { return !due.After(now) })
		if len(p.due) >= pacedMax/2 {
			clear(p.due) // a client that continues is delayed again after one burst
		}
	}
	if p.due == nil {
		p.due = map[string]time.Time{}
	}
	each := time.Second / time.Duration(p.PerSecond)
	free := time.Duration(p.Burst) * each
	owed := min(max(due.Sub(now), 0)+each, free+paceDelayMax)
	p.due[client] = now.Add(owed)
	return max(owed-free, 0)
}

// Pace waits if the client has exceeded the rate. Only handlers on the connection's reader may call it.
func (r *Request) Pace(p *Pace) {
	if r.Conn.pace(p) {
		r.Working() // do not charge the wait to the client
	}
}

// pace waits if the client has exceeded the rate, and reports whether it did.
func (c *Conn) pace(p *Pace) bool {
	now := time.Now()
	d := p.delay(c.Client(), now)
	if d == 0 {
		return false
	}
	if suppressed, ok := c.srv.logs.allow(logSubject{c.Client(), c.listener.Name, p.What}, now); ok {
		c.srv.log.Warn("delaying requests of a client, because it sends very many. Check the client for a loop",
			"requests", p.What, "client", c.Client(), "remote", c.host, "per_second", p.PerSecond, "suppressed", suppressed)
	}
	c.pause(d)
	return true
}
