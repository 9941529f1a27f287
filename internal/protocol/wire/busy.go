package wire

import (
	"sync/atomic"
	"time"
)

// RequestQuota limits the processing time of a client's requests (request_percentage, KIP-124).
type RequestQuota struct {
	// Active reports whether any client has a limit. If not, no time is charged.
	Active func() bool
	// Charge charges the processing time of a request and returns the time for which to throttle its client.
	Charge func(r *Request, busy time.Duration) time.Duration
}

// busyTime measures the processing time of a request. It begins when the request arrives, or when a worker takes it. It
// ends when the handler returns or responds, whichever is first. Waiting for acks or data does not count (Kafka:
// requestThreadTimeNanos; Kafka also adds the time to write the response).
type busyTime struct {
	charged  bool
	throttle time.Duration

	// The reader can still be in the handler while another goroutine queues the request, or a worker has it.
	queued atomic.Bool               // the request has been passed to a worker
	from   atomic.Pointer[time.Time] // when a worker took it; if nil, Received counts
	nanos  atomic.Int64              // 0 while the handler runs
}

// handled notes that the handler has returned. The time until the response counts as waiting.
func (r *Request) handled() {
	if !r.answered.Load() {
		r.busy.nanos.CompareAndSwap(0, max(1, int64(r.busySoFar())))
	}
}

// ChargeTime charges the processing time to the client, once, and returns the time for which to throttle the client.
// Respond calls it. A handler calls it before if the response depends on the result. Only the goroutine that responds
// may call it.
func (r *Request) ChargeTime() time.Duration {
	if r.busy.charged || r.Exempt || !r.quotaActive() {
		return r.busy.throttle
	}
	r.busy.charged = true
	took := time.Duration(r.busy.nanos.Load())
	if took == 0 {
		took = r.busySoFar()
	}
	r.busy.throttle = r.Conn.srv.cfg.Quota.Charge(r, took)
	return r.busy.throttle
}

func (r *Request) busySoFar() time.Duration { return time.Since(r.busySince()) }

func (r *Request) busySince() time.Time {
	if from := r.busy.from.Load(); from != nil {
		return *from
	}
	return r.Received
}

func (r *Request) quotaActive() bool {
	s := r.Conn.srv
	if r.Key == keySASLHandshake || r.Key == keySASLAuthenticate {
		return false // the client is not known yet; Kafka does not count this time, either
	}
	return s.cfg.Quota != nil && s.cfg.Quota.Active() && !s.cfg.API.isBetweenBrokers(r.Key, r.Conn.listener.InterBroker)
}
