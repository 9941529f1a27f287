package zkstore

import (
	"context"
	"fmt"
	"sync"
	"time"

	"klamm/internal/coord"
)

// weightUnit is the number of bytes of a request that use one place in the window.
const weightUnit = 16 << 10

// request is a frame to send. It is in the link's queue until it is sent, and then in flight.
type request struct {
	frame []byte
	// session owns the ephemeral nodes that the request creates. The request never runs in another session. nil for
	// none.
	session *zkSession
	// write marks a request that must not be sent twice. If its answer is lost, its outcome is unknown.
	write bool
	// internal requests use no place in the window, and are not sent again on the next connection.
	internal bool
	// last marks the request that ends the session. Nothing follows it on the connection.
	last bool
	// finish receives the answer, or the reason why there is none. It is called once, without a lock, and must not
	// block.
	finish func(reply)

	since  time.Time // when its caller started to wait
	sent   time.Time
	xid    int32
	weight int64 // places that it uses in the window
}

// reply is the answer to a request, or the error instead of one.
type reply struct {
	code int32
	zxid int64
	body decoder
	err  error // of the link
}

// failure returns the error of the connection or the server, or nil if the answer can be decoded.
func (r *reply) failure() error {
	if r.err != nil {
		return r.err
	}
	return codeError(r.code)
}

// call is a set of requests for which one caller waits.
type call struct {
	stop context.CancelFunc // makes the caller stop submitting requests
	done chan struct{}      // closed when open is 0
	mu   struct {
		sync.Mutex
		open      int // number of unfinished requests, plus one while the caller submits them
		err       error
		abandoned bool // the caller no longer waits, so its results must not be written
	}
}

// expect adds a request to the call and returns its finish function. decode runs on the link's goroutine while the
// call's lock is held. If it returns an error, the call ends.
func (c *call) expect(decode func(*reply) error) func(reply) {
	c.mu.Lock()
	c.mu.open++
	c.mu.Unlock()
	return func(r reply) {
		c.mu.Lock()
		defer c.mu.Unlock()
		if !c.mu.abandoned {
			c.failLocked(decode(&r))
		}
		c.leaveLocked()
	}
}

func (c *call) failLocked(err error) {
	if err != nil && c.mu.err == nil {
		c.mu.err = err
		c.stop()
	}
}

func (c *call) leaveLocked() {
	if c.mu.open--; c.mu.open == 0 {
		close(c.done)
	}
}

// wait waits for all requests after they were submitted. If ctx ends first, lost is the error for pending requests.
func (c *call) wait(ctx context.Context, submitErr, lost error) error {
	c.mu.Lock()
	c.failLocked(submitErr)
	c.leaveLocked()
	c.mu.Unlock()
	select {
	case <-c.done:
	case <-ctx.Done():
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.open > 0 && c.mu.err == nil {
		c.mu.err = fmt.Errorf("%w: %w", lost, ctx.Err())
	}
	c.mu.abandoned = true
	return c.mu.err
}

// run submits n requests in order and waits for all of them. build returns the i-th request, or nil to skip it. After
// the first failure, run submits no more.
func (l *link) run(ctx context.Context, n int, build func(c *call, i int) *request) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if l.ctx.Err() != nil {
		return coord.ErrClosed
	}
	waiting, stop := context.WithCancel(ctx)
	defer stop()
	defer context.AfterFunc(l.ctx, stop)()
	c := &call{stop: stop, done: make(chan struct{})}
	c.mu.open = 1
	since, lost := time.Now(), coord.ErrUnavailable
	var err error
	for i := 0; i < n && err == nil && waiting.Err() == nil; i++ {
		r := build(c, i)
		if r == nil {
			continue
		}
		r.since = since
		if r.write {
			lost = coord.ErrUnknownOutcome
		}
		err = l.submit(waiting, r)
	}
	if err == nil && l.ctx.Err() != nil {
		err = coord.ErrClosed
	}
	return c.wait(ctx, err, lost)
}

// submit waits for a place in the window and queues the request.
func (l *link) submit(ctx context.Context, r *request) error {
	if n := len(r.frame) - 4; n > l.o.RequestBytesMax {
		r.finish(reply{err: &tooLargeError{n, l.o.RequestBytesMax}})
		return nil
	}
	weight := min(1+int64(len(r.frame)/weightUnit), int64(l.o.MaxInFlight))
	if err := l.window.Acquire(ctx, weight); err != nil {
		// The context of the caller has ended, the link has ended, or the call has failed before. In the last case the
		// call keeps its first error.
		err = fmt.Errorf("%w: %w", coord.ErrUnavailable, err)
		if l.ctx.Err() != nil {
			err = coord.ErrClosed
		}
		r.finish(reply{err: err})
		return err
	}
	r.weight = weight
	l.enqueue(r)
	return nil
}

// tooLargeError reports a request that would make the server close the connection.
type tooLargeError struct{ bytes, max int }

// Error returns a message with both sizes.
func (e *tooLargeError) Error() string {
	return fmt.Sprintf("a request of %d bytes is above ZooKeeper's limit of %d; raise jute.maxbuffer at its servers, and then zookeeper.jute.maxbuffer", e.bytes, e.max)
}

// replyTooLargeError reports an answer that is too large to read into memory, such as a list of too many nodes.
type replyTooLargeError struct{ bytes, max int }

// Error returns a message with both sizes.
func (e *replyTooLargeError) Error() string {
	return fmt.Sprintf("ZooKeeper's answer has %d bytes, more than the limit of %d; raise zookeeper.jute.maxbuffer", e.bytes, e.max)
}
