package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/metadata"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
)

// ControllerChannelOptions configures a ControllerChannel. All fields are required.
type ControllerChannelOptions struct {
	Log      *slog.Logger
	Cache    *metadata.Cache
	Listener string // name of the listener for requests to the controller
	// SocketTimeout is controller.socket.timeout.ms. It bounds a request from the moment when a controller is known.
	SocketTimeout time.Duration
	// Dial connects to host:port.
	Dial func(ctx context.Context, addr string) (*wire.ClientConn, error)
}

// ControllerChannel sends requests to the active controller (Kafka: NodeToControllerChannelManager). For each request
// it looks up the controller in the metadata, and waits if there is none. It pipelines the requests on one
// connection. A controller in the same process is no exception.
//
// A frozen controller keeps its connections open but does not answer. So a request ends when the metadata names another
// controller, or with the socket timeout. It is safe for concurrent use.
type ControllerChannel struct {
	o       ControllerChannelOptions
	dialing chan struct{} // a lock that is held while dialing; one can wait for it with a context

	mu     sync.Mutex
	term   *controllerTerm // of the latest request; nil before the first
	conn   *wire.ClientConn
	addr   string
	closed bool
}

// controllerTerm is the time while one address belongs to the controller.
type controllerTerm struct {
	addr string
	ctx  context.Context // ends when the metadata names another controller
	end  context.CancelFunc
}

// errControllerMoved ends requests to a former controller.
var errControllerMoved = errors.New("another broker is the controller now")

// NewControllerChannel returns a channel without a connection.
func NewControllerChannel(o ControllerChannelOptions) *ControllerChannel {
	return &ControllerChannel{o: o, dialing: make(chan struct{}, 1)}
}

// controllerWaitMax bounds the wait for a controller when the context does not.
const controllerWaitMax = 30 * time.Second

// Request sends a request, at the version set in it, and waits for the answer. If that is NOT_CONTROLLER, the caller
// should retry after a pause.
func (c *ControllerChannel) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	addr, err := c.controllerAddr(ctx)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, c.o.SocketTimeout)
	defer cancel()
	ctx, leave := c.termOf(addr).join(ctx)
	defer leave()
	conn, err := c.connect(ctx, addr)
	if err != nil {
		return nil, err
	}
	resp, err := conn.Request(ctx, req)
	if err != nil {
		c.drop(conn)
		if cause := context.Cause(ctx); cause != nil {
			err = cause
		}
		return nil, fmt.Errorf("request to the controller at %s: %w", addr, err)
	}
	return resp, nil
}

// termOf returns the term of the controller at the address. It starts one if the present term belongs to another
// address.
func (c *ControllerChannel) termOf(addr string) *controllerTerm {
	c.mu.Lock()
	t := c.term
	isNew := t == nil || t.addr != addr || t.ctx.Err() != nil
	if isNew {
		if t != nil {
			t.end()
		}
		t = &controllerTerm{addr: addr}
		t.ctx, t.end = context.WithCancel(context.Background())
		c.term = t
	}
	c.mu.Unlock()
	if isNew {
		c.o.Cache.Await(nil, time.Now().Add(termMax), func(im *metadata.Image) bool {
			now, known := c.addrIn(im)
			return known && now != addr || t.ctx.Err() != nil
		}, func(bool) { t.end() })
	}
	return t
}

// termMax is the longest term. Its end fails the requests of that moment, whose callers retry.
const termMax = 365 * 24 * time.Hour

// join returns a context that ends with ctx or with the term.
func (t *controllerTerm) join(ctx context.Context) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(t.ctx, func() { cancel(errControllerMoved) })
	return ctx, func() { stop(); cancel(nil) }
}

// Close closes the connection. Pending and later requests fail.
func (c *ControllerChannel) Close() error {
	c.mu.Lock()
	conn := c.conn
	c.conn, c.closed = nil, true
	if c.term != nil {
		c.term.end()
	}
	c.mu.Unlock()
	if conn == nil {
		return nil
	}
	return conn.Close()
}

// controllerAddr returns the address of the controller in the metadata. It waits if there is none.
func (c *ControllerChannel) controllerAddr(ctx context.Context) (string, error) {
	if addr, ok := c.addrIn(c.o.Cache.Image()); ok {
		return addr, nil
	}
	deadline, ok := ctx.Deadline()
	if !ok {
		deadline = time.Now().Add(controllerWaitMax)
	}
	found := make(chan bool, 1)
	c.o.Cache.Await(nil, deadline, func(im *metadata.Image) bool {
		_, ok := c.addrIn(im)
		return ok
	}, func(ok bool) { found <- ok })
	select {
	case <-ctx.Done():
		return "", fmt.Errorf("wait for a controller: %w", ctx.Err())
	case <-found:
	}
	addr, ok := c.addrIn(c.o.Cache.Image())
	if !ok {
		return "", fmt.Errorf("no controller is known on listener %s", c.o.Listener)
	}
	return addr, nil
}

func (c *ControllerChannel) addrIn(im *metadata.Image) (string, bool) {
	id := im.Controller()
	if id == cluster.NoBroker {
		return "", false
	}
	e, ok := im.Endpoint(id, c.o.Listener)
	return e.Addr(), ok
}

// connect returns the connection to the address. If there is none, it closes the one to another address and dials.
func (c *ControllerChannel) connect(ctx context.Context, addr string) (*wire.ClientConn, error) {
	select {
	case c.dialing <- struct{}{}:
		defer func() { <-c.dialing }()
	case <-ctx.Done():
		return nil, fmt.Errorf("wait to connect to the controller at %s: %w", addr, ctx.Err())
	}
	conn, old := c.current(addr)
	if conn != nil {
		return conn, nil
	}
	if old != nil {
		_ = old.Close() // to a former controller, so no error matters
	}
	conn, err := c.o.Dial(ctx, addr)
	if err != nil {
		return nil, fmt.Errorf("connect to the controller at %s: %w", addr, err)
	}
	c.mu.Lock()
	closed := c.closed
	if !closed {
		c.conn, c.addr = conn, addr
	}
	c.mu.Unlock()
	if closed {
		_ = conn.Close()
		return nil, fmt.Errorf("connect to the controller at %s: channel closed", addr)
	}
	c.o.Log.Info("connected to controller", "remote", addr)
	return conn, nil
}

// current returns the connection to the address, or removes and returns an old one.
func (c *ControllerChannel) current(addr string) (conn, old *wire.ClientConn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.conn != nil && c.addr == addr {
		select {
		case <-c.conn.Done():
		default:
			return c.conn, nil
		}
	}
	old, c.conn = c.conn, nil
	return nil, old
}

func (c *ControllerChannel) drop(conn *wire.ClientConn) {
	c.mu.Lock()
	if c.conn == conn {
		c.conn = nil
	}
	c.mu.Unlock()
	_ = conn.Close() // it is broken already
}
