package quota

import (
	"math"
	"sync"
	"sync/atomic"
	"time"
)

// Clients holds the quotas of clients and measures their use. NewClients creates it. It is safe for concurrent use.
type Clients struct {
	start   time.Time
	windows Windows // of bytes and request time
	mutate  Windows // of mutations
	limits  [kinds]limits
	used    [kinds]buckets
}

// NewClients returns Clients without quotas. windows are those of the client quotas (quota.window.*), mutations those
// of the mutation quota (controller.quota.window.*). The times that its methods get must not be before start.
func NewClients(windows, mutations Windows, start time.Time) *Clients {
	return &Clients{start: start, windows: windows, mutate: mutations}
}

// SetEntity replaces the limits of an entity. Kinds that are missing in rates have no limit. Limits of 0 or less are
// ignored, because Kafka's formula returns no throttle for them.
func (c *Clients) SetEntity(e Entity, rates map[Kind]float64) {
	for k := range Kind(kinds) {
		limit, ok := rates[k]
		c.limits[k].set(e, limit, ok && limit > 0 && !math.IsNaN(limit))
	}
}

// Active reports whether any client has a limit of the kind. It costs one atomic read.
func (c *Clients) Active(k Kind) bool { return c.limits[k].n.Load() > 0 }

// Limit returns the limit of a client, and false if it has none.
func (c *Clients) Limit(k Kind, who Client) (float64, bool) {
	l, _, ok := c.limits[k].of(who)
	return l, ok
}

// LimitOf is like Limit, and also returns who shares the limit. Its user or id is empty if all of them do.
func (c *Clients) LimitOf(k Kind, who Client) (limit float64, of Client, ok bool) {
	limit, key, ok := c.limits[k].of(who)
	return limit, Client(key), ok
}

// Charge records the usage of a client and returns how long to throttle it. Amounts are bytes, or percents times
// seconds for request time. For request time the throttle is at most one window (Kafka: ClientRequestQuotaManager).
func (c *Clients) Charge(k Kind, who Client, amount float64, now time.Time) time.Duration {
	if !c.Active(k) {
		return 0
	}
	limit, key, ok := c.limits[k].of(who)
	if !ok {
		return 0
	}
	at := now.Sub(c.start)
	b := c.used[k].get(key, at, c.windows.total())
	throttle := b.charge(c.windows, amount, limit, at)
	if k == Request {
		throttle = min(throttle, c.windows.Length)
	}
	return throttle
}

// TakeBack removes the charge for a response that is not sent.
func (c *Clients) TakeBack(k Kind, who Client, amount float64, now time.Time) {
	if _, key, ok := c.limits[k].of(who); ok {
		at := now.Sub(c.start)
		c.used[k].get(key, at, c.windows.total()).record(c.windows, -amount, at)
	}
}

// NoteThrottle records a client's throttle for the metrics.
func (c *Clients) NoteThrottle(k Kind, who Client, throttle time.Duration, now time.Time) {
	if _, key, ok := c.limits[k].of(who); ok {
		at := now.Sub(c.start)
		c.used[k].get(key, at, c.windows.total()).noteThrottle(throttle, at)
	}
}

// WindowMax returns the amount above which a single use by the client is always throttled. It returns false if the
// client has no limit.
func (c *Clients) WindowMax(k Kind, who Client) (float64, bool) {
	if !c.Active(k) {
		return 0, false
	}
	limit, ok := c.Limit(k, who)
	return limit * float64(c.windows.Samples-1) * c.windows.Length.Seconds(), ok
}

// Usage is the use of one client, or of all clients that share a limit.
type Usage struct {
	Kind     Kind
	Who      Client        // the user or the client id is empty if the limit does not depend on it
	Rate     float64       // per second
	Throttle time.Duration // mean of the last minute's throttles
	Tokens   float64       // for Mutations: the remaining tokens
}

// Usage returns the use of all measured clients, in random order.
func (c *Clients) Usage(now time.Time) []Usage {
	at := now.Sub(c.start)
	var out []Usage
	for k := range Kind(kinds) {
		for key, b := range c.used[k].all() {
			u := Usage{Kind: k, Who: Client(key)}
			windows := c.windows
			if k == Mutations {
				windows = c.mutate
				limit, _, ok := c.limits[k].of(Client(key))
				u.Tokens = b.tokens(windows, limit, ok, at)
			}
			u.Rate, u.Throttle = b.usage(windows, at)
			out = append(out, u)
		}
	}
	return out
}

// throttleWindows are the windows of Kafka's metrics of throttle times, which are the defaults of its metrics.
var throttleWindows = Windows{Samples: 2, Length: 30 * time.Second}

// bucket holds the measurements of one client.
type bucket struct {
	mu        sync.Mutex
	used      rate
	throttles rate // milliseconds
	left      tokenBucket
	last      atomic.Int64 // time of the last charge
}

// charge records a use and returns the throttle for it. With a rate O over the window W and a limit T, the throttle is
// (O-T)/T*W. After that time the rate is down to the limit.
func (b *bucket) charge(w Windows, amount, limit float64, now time.Duration) time.Duration {
	b.last.Store(int64(now))
	b.mu.Lock()
	defer b.mu.Unlock()
	b.used.record(w, amount, now)
	observed, window := b.used.perSecond(w, now)
	if observed <= limit {
		return 0
	}
	ms := math.Round((observed - limit) / limit * float64(window.Milliseconds()))
	return time.Duration(min(ms, math.MaxInt32)) * time.Millisecond
}

func (b *bucket) record(w Windows, amount float64, now time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.used.record(w, amount, now)
}

func (b *bucket) noteThrottle(throttle, now time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.throttles.record(throttleWindows, float64(throttle.Milliseconds()), now)
}

func (b *bucket) usage(w Windows, now time.Duration) (perSecond float64, throttle time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	perSecond, _ = b.used.perSecond(w, now)
	return perSecond, time.Duration(b.throttles.average(throttleWindows, now) * float64(time.Millisecond))
}

func (b *bucket) tokens(w Windows, limit float64, limited bool, now time.Duration) float64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !limited {
		return math.MaxInt64
	}
	return b.left.refill(w, limit, now)
}
