package quota

import (
	"math"
	"time"
)

// tokenBucket allows bursts: unused tokens accumulate up to a maximum (Kafka: TokenBucket). It is full at first. left
// may be negative.
type tokenBucket struct {
	begun  bool
	left   float64
	filled time.Duration
}

// refill adds the tokens since the last call and returns the present number.
func (t *tokenBucket) refill(w Windows, limit float64, now time.Duration) float64 {
	burst := limit * w.total().Seconds()
	if !t.begun {
		t.begun, t.left = true, burst
	} else {
		t.left += limit * (now - t.filled).Seconds()
	}
	t.filled = now
	t.left = min(t.left, burst)
	return t.left
}

// take removes tokens. Their number can become negative.
func (t *tokenBucket) take(amount float64) { t.left -= amount }

// Mutation is the mutation quota of one request (Kafka: ControllerMutationQuota). It is used by one goroutine at a
// time. nil is a quota without limit.
type Mutation struct {
	c      *Clients
	who    Client
	strict bool

	throttle time.Duration // from decided on; 0 if the quota was not exceeded
	decided  time.Time
}

// MutationQuota returns the quota for one request of a client, or nil if the client has no limit. A strict quota
// refuses mutations while the number of tokens is negative. Otherwise all mutations are allowed, and the client is
// throttled afterwards.
func (c *Clients) MutationQuota(who Client, strict bool) *Mutation {
	if !c.Active(Mutations) {
		return nil
	}
	if _, ok := c.Limit(Mutations, who); !ok {
		return nil
	}
	return &Mutation{c: c, who: who, strict: strict}
}

// Charge charges the client for partitions to create or delete. It returns false, without a charge, if the quota
// refuses them. A strict quota checks the tokens before the charge, so one request can exceed them by any number.
func (m *Mutation) Charge(partitions int, now time.Time) bool {
	if m == nil {
		return true
	}
	limit, key, ok := m.c.limits[Mutations].of(m.who)
	if !ok {
		return true
	}
	at := now.Sub(m.c.start)
	w := m.c.mutate
	b := m.c.used[Mutations].get(key, at, w.total())
	b.last.Store(int64(at))
	b.mu.Lock()
	defer b.mu.Unlock()
	left := b.left.refill(w, limit, at)
	if m.strict && left < 0 {
		m.over(left, limit, now)
		return false
	}
	b.left.take(float64(partitions))
	b.used.record(w, float64(partitions), at)
	if !m.strict && b.left.left < 0 {
		m.over(b.left.left, limit, now)
	}
	return true
}

func (m *Mutation) over(left, limit float64, now time.Time) {
	ms := math.Round(-left / limit * 1000)
	m.throttle, m.decided = time.Duration(min(ms, math.MaxInt32))*time.Millisecond, now
}

// Throttle returns the remaining throttle time at the moment of the response. The duration of the operation counts as
// throttle time.
func (m *Mutation) Throttle(now time.Time) time.Duration {
	if m == nil || m.throttle == 0 {
		return 0
	}
	left := max(0, m.throttle-now.Sub(m.decided).Truncate(time.Millisecond))
	if left > 0 {
		m.c.NoteThrottle(Mutations, m.who, left, now)
	}
	return left
}
