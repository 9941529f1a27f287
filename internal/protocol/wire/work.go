package wire

import (
	"context"
	"errors"
	"fmt"
	"time"

	"klamm/internal/base/budget"
)

// Work gives the handler of a request its memory and its processor time. Memory is reserved until the response. Await,
// Turn, LongTurn and Pause may only be called by the handler, on the connection's reader.
type Work struct{ r *Request }

// Work returns the memory and the processor time of the request.
func (r *Request) Work() Work { return Work{r} }

// Take reserves n bytes without waiting. It logs a refusal, and returns budget.ErrFull if a retry may succeed and
// budget.ErrTooMuch if not.
func (w Work) Take(n int) error {
	r, c := w.r, w.r.Conn
	err := w.reserve(n, 0)
	if err != nil {
		if more, ok := c.srv.logs.Allow(logSubject{c.Client(), c.listener.Name, err.Error()}, time.Now()); ok {
			c.srv.log.Warn("refused a request or a part of it. Ask for less at once, or raise the setting", append([]any{
				"api", APIName(r.Key), "client", r.ClientID, "remote", c.host, "bytes", r.held() + int64(n), "err", err}, more...)...)
		}
	}
	return err
}

// Await reserves n bytes, and waits for them. If it returns false, it has closed the request.
func (w Work) Await(n int) bool {
	r := w.r
	if r.account.Take(int64(n)) {
		r.counted += int64(n)
		return true
	}
	defer w.Pause()()
	err := w.reserve(n, memoryTimeout)
	if err != nil {
		r.Close("no memory for a response", fmt.Errorf("%d bytes: %w", n, err))
	}
	return err == nil
}

// Wait waits for n bytes of an estimate, or for all that a request may have. The request must have paused. It returns
// the bytes that it has reserved.
func (w Work) Wait(n int) (int, error) {
	n = min(n, int(w.r.account.Most()-w.r.held()))
	return n, w.reserve(n, memoryTimeout)
}

func (w Work) reserve(n int, timeout time.Duration) error {
	r := w.r
	err := r.Conn.reserve(r.account, int64(n), r.held(), timeout)
	switch {
	case err == nil:
		r.counted += int64(n)
	case !errors.Is(err, budget.ErrTooMuch):
		err = budget.ErrFull
	}
	return err
}

// Give returns n of the reserved bytes before the response.
func (w Work) Give(n int) {
	w.r.counted -= int64(n)
	w.r.account.Give(int64(n))
}

// Turn waits until the client may do expensive work. Call it before work that keeps a processor busy for more than some
// milliseconds, and repeatedly during that work. The caller must not hold locks that other requests need.
func (w Work) Turn() { w.r.Conn.takeTurn() }

// LongTurn is Turn for work that keeps megabytes until the handler returns. The first call also waits until few
// requests of the client do such work.
func (w Work) LongTurn() {
	c := w.r.Conn
	if c.in.endLongWork == nil {
		c.endTurn() // the requests that have the places need turns
		c.in.endLongWork = c.srv.longWork.Take(context.Background(), c.Client())
	}
	c.takeTurn()
}

// Pause begins a wait for another goroutine or broker, and resume ends it. Other clients have the turn in the meantime,
// and the wait does not count for the client's quota.
func (w Work) Pause() (resume func()) {
	r := w.r
	before, hadTurn := r.busySoFar(), r.Conn.in.hasTurn
	r.Conn.endTurn()
	return func() {
		if hadTurn {
			r.Conn.takeTurn()
		}
		if !r.answered.Load() {
			r.busy.from.Store(new(time.Now().Add(-before)))
		}
	}
}

// Queue prepares to pass the request to a worker. The worker calls run with the rest of the handler, whose time then
// counts for the client's quota.
func (w Work) Queue() (run func(handle func())) {
	r := w.r
	r.busy.queued.Store(true)
	return func(handle func()) {
		r.busy.from.Store(new(time.Now()))
		r.busy.nanos.Store(0) // the handler may have returned before it was known that the request needs a worker
		handle()
		r.handled()
	}
}
