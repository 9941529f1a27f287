package wire

import (
	"cmp"
	"context"
	"net"
	"time"

	"klamm/internal/base/wait"
)

// DialFunc opens a connection to host:port.
type DialFunc func(ctx context.Context, addr string) (net.Conn, error)

// DialTCP is the DialFunc for TCP.
func DialTCP(ctx context.Context, addr string) (net.Conn, error) {
	return dialAgain(ctx, func(ctx context.Context) (net.Conn, error) {
		var d net.Dialer
		return d.DialContext(ctx, "tcp", addr)
	})
}

// dialWithin also gives up at the end of a second context, and returns its cause.
func dialWithin(ctx, lifetime context.Context, dial DialFunc, addr string) (net.Conn, error) {
	if err := context.Cause(lifetime); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(lifetime, cancel)()
	nc, err := dial(ctx, addr)
	if err != nil {
		return nil, cmp.Or(context.Cause(lifetime), err)
	}
	return nc, nil
}

// redialEvery is the time between two further attempts of dialAgain, and the timeout of each.
const redialEvery = 500 * time.Millisecond

// dialAgain makes further attempts while the first one is pending, each with a new lookup of the name. The old address
// of a restarted pod is silent, and the broker may lead partitions at its new one long before the first attempt times
// out. That attempt goes on, for slow links, and only its error counts.
func dialAgain(ctx context.Context, dial func(context.Context) (net.Conn, error)) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	further := make(chan net.Conn, 1)
	go func() {
		defer close(further)
		for next := time.Now().Add(redialEvery); wait.Sleep(ctx, time.Until(next)) && ctx.Err() == nil; {
			next = time.Now().Add(redialEvery)
			attempt, done := context.WithDeadline(ctx, next)
			conn, err := dial(attempt)
			done()
			if err == nil {
				further <- conn
				cancel()
				return
			}
		}
	}()
	first, err := dial(ctx)
	cancel()
	conn := <-further
	if conn == nil {
		return first, err
	}
	if err == nil {
		_ = first.Close() // it has no data
	}
	return conn, nil
}
