package peers

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
)

// A Network says where the brokers are, and connects to them.
type Network struct {
	// Address returns the inter-broker listener of a live broker. For any other it returns an error.
	Address func(cluster.BrokerID) (string, error)
	// Dial returns a connection that fails when its broker leaves the cluster, because a lost host closes none.
	Dial func(ctx context.Context, addr string) (*wire.ClientConn, error)
}

// NewClient returns a Client without connections. The caller must close it.
func (n Network) NewClient() *Client {
	return &Client{network: n, idle: map[cluster.BrokerID]*idleConns{}}
}

// A Client calls brokers, also its own. It is safe for concurrent use.
//
// Each call has a connection to itself, because a broker handles the requests of one connection one after the other.
// Later calls use it again. The peer may have died unnoticed meanwhile, which costs one failed call. So a caller that
// does not repeat its calls takes a new Client each time.
//
// A call ends with its context or its connection. The Client repeats nothing: after an error, the broker may or may not
// have handled the request.
type Client struct {
	network Network

	mu   sync.Mutex
	idle map[cluster.BrokerID]*idleConns // nil after Close
}

// idleConns has the connections to one broker that no call uses.
type idleConns struct {
	addr string // to which they lead
	wire.IdleConns[*wire.ClientConn]
}

// Call sends one of klamm's own requests, and decodes its response. If the broker refuses, the error is a
// *klammapi.Refusal.
func (c *Client) Call(ctx context.Context, to cluster.BrokerID, path string, request, response any) error {
	_, err := c.CallWithBatches(ctx, to, path, request, nil, response)
	return err
}

// CallWithBatches is like Call. It also sends record batches, and returns those of the response.
func (c *Client) CallWithBatches(ctx context.Context, to cluster.BrokerID, path string, request any, batches []byte,
	response any) ([]byte, error) {
	body, err := encode(request, batches)
	if err != nil {
		return nil, err
	}
	resp, err := c.Send(ctx, to, &wire.OwnRequest{Path: path, Body: body})
	if err != nil {
		return nil, err
	}
	own := resp.(*wire.OwnResponse)
	if own.Status != http.StatusOK {
		return nil, refusalOf(to, own)
	}
	batches, err = decode(own.Body, response)
	if err != nil {
		return nil, fmt.Errorf("broker %d: unexpected response %.200q: %w", to, own.Body, err)
	}
	return batches, nil
}

// refusalOf returns the error in a response. Its reason is JSON, or text for the requests of a merge.
func refusalOf(from cluster.BrokerID, resp *wire.OwnResponse) error {
	var reason struct{ Error string }
	if json.Unmarshal(resp.Body, &reason) != nil {
		reason.Error = string(resp.Body)
	}
	return &klammapi.Refusal{Status: int(resp.Status), Text: fmt.Sprintf("broker %d: %s", from, reason.Error)}
}

// IsNotServed reports whether a call has failed because the broker does not serve its path. It runs an earlier release,
// or has that part turned off.
func IsNotServed(err error) bool { return klammapi.StatusOf(err) == http.StatusNotFound }

// ErrUnreachable is in the error of a call that was not sent.
var ErrUnreachable = errors.New("cannot be reached")

// Send sends any request of Kafka's protocol, in the version that is set in it.
func (c *Client) Send(ctx context.Context, to cluster.BrokerID, req kmsg.Request) (resp kmsg.Response, err error) {
	err = c.Use(ctx, to, func(conn *wire.ClientConn) error {
		if resp, err = conn.Request(ctx, req); err != nil {
			return fmt.Errorf("broker %d has not responded: %w", to, err)
		}
		return nil
	})
	return resp, err
}

// Use lends a connection to f, and returns its error.
func (c *Client) Use(ctx context.Context, to cluster.BrokerID, f func(*wire.ClientConn) error) error {
	addr, err := c.network.Address(to)
	if err != nil {
		return fmt.Errorf("broker %d %w: %w", to, ErrUnreachable, err)
	}
	idle := c.idleTo(to, addr)
	conn, err := idle.Get(func() (*wire.ClientConn, error) { return c.network.Dial(ctx, addr) })
	if err != nil {
		return fmt.Errorf("broker %d %w: %w", to, ErrUnreachable, err)
	}
	if err := f(conn); err != nil {
		_ = conn.Close() // it may have failed
		idle.Close()     // the others probably lead to the same dead process
		return err
	}
	c.keep(to, idle, conn)
	return nil
}

// idleTo returns the idle connections to a broker. It closes those to a former address.
func (c *Client) idleTo(id cluster.BrokerID, addr string) *idleConns {
	c.mu.Lock()
	defer c.mu.Unlock()
	idle := c.idle[id]
	if idle != nil && idle.addr == addr {
		return idle
	}
	if idle != nil {
		idle.Close()
	}
	idle = &idleConns{addr: addr}
	if c.idle != nil {
		c.idle[id] = idle
	}
	return idle
}

// keep returns a connection to the idle ones, unless the broker has moved or the Client was closed during the call.
func (c *Client) keep(id cluster.BrokerID, idle *idleConns, conn *wire.ClientConn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.idle[id] != idle {
		_ = conn.Close() // it has no request
		return
	}
	idle.Put(conn)
}

// Close closes the idle connections. Calls that run or follow close their own.
func (c *Client) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, idle := range c.idle {
		idle.Close()
	}
	c.idle = nil
}
