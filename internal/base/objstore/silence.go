package objstore

import (
	"context"
	"errors"
	"io"
	"time"
)

var errSilent = errors.New("it has stopped responding")

// watchdog ends a transfer that makes no progress. A slow one may take any time.
type watchdog struct {
	timer *time.Timer
	limit time.Duration
}

// watch returns a context that ends with the cause errSilent, or at stop.
func watch(ctx context.Context, limit time.Duration) (_ context.Context, _ watchdog, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	timer := time.AfterFunc(limit, func() { cancel(errSilent) })
	return ctx, watchdog{timer, limit}, func() {
		timer.Stop()
		cancel(nil)
	}
}

func (w watchdog) progress() { w.timer.Reset(w.limit) }

// slowestDrain is a rate in bytes per second. Written bytes can wait in a socket, a proxy or the page cache, where
// their progress does not show. They get the time that they need at this rate.
const slowestDrain = 64 << 10

// nextWrite returns the size of the next write after some bytes, when the Limit of ctx allows it. That wait is no
// silence.
func (w watchdog) nextWrite(ctx context.Context, written, most int) (int, error) {
	w.timer.Stop()
	n := limitOf(ctx).take(ctx, most)
	w.timer.Reset(w.limit + time.Duration(written+n)*time.Second/slowestDrain)
	return n, context.Cause(ctx)
}

// watchedBody is the body of a response.
type watchedBody struct {
	io.ReadCloser
	watchdog
}

func (b watchedBody) Read(p []byte) (int, error) {
	b.progress()
	return b.ReadCloser.Read(p)
}

// upload is the body of a request.
type upload struct {
	io.ReadCloser
	watchdog
	ctx        context.Context
	size, sent int
}

func (u *upload) Read(p []byte) (int, error) {
	if u.sent == u.size {
		return 0, io.EOF
	}
	n, err := u.nextWrite(u.ctx, u.sent, min(len(p), u.size-u.sent))
	if err != nil {
		return 0, err
	}
	n, err = u.ReadCloser.Read(p[:n])
	u.sent += n
	return n, err
}
