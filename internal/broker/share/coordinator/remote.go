package coordinator

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/share/state"
	"klamm/internal/protocol/cluster"
)

// lane names the calls that can share a request to another broker. A lane has one request under way, and collects the
// calls for the next one in the meantime. The lanes to a broker share one connection.
type lane struct {
	broker cluster.BrokerID
	op     state.Op
	group  string
}

// callsMax limits the calls in one request.
const callsMax = 500

// queue adds a call to its lane, and starts the lane if it is not running.
func (c *Client) queue(l lane, k *call) {
	c.mu.Lock()
	calls, runs := c.lanes[l]
	hasEnded := c.ctx.Err() != nil
	if !hasEnded {
		if c.lanes[l] = append(calls, k); !runs {
			c.tasks.Go(func() { c.runLane(l) })
		}
	}
	c.mu.Unlock()
	if hasEnded {
		c.attempted(k, state.Refusal(cluster.CoordinatorNotAvailable))
	}
}

func (c *Client) runLane(l lane) {
	for {
		c.mu.Lock()
		calls := c.lanes[l]
		if c.lanes[l] = nil; len(calls) == 0 {
			delete(c.lanes, l)
		}
		c.mu.Unlock()
		if len(calls) == 0 {
			return
		}
		for part := range slices.Chunk(slices.DeleteFunc(calls, func(k *call) bool { return k.ended.Load() }), callsMax) {
			c.send(l, part)
		}
	}
}

func (c *Client) send(l lane, calls []*call) {
	requests := make([]state.Request, len(calls))
	for i, k := range calls {
		requests[i] = k.Request
	}
	resp, err := c.request(l.broker, encodeRequest(requests))
	if err != nil {
		c.log.Debug("cannot reach a share coordinator, retrying", "broker", l.broker, "group", l.group, "err", err)
	}
	results := decodeResponse(resp)
	for i, k := range calls {
		if len(results) == len(calls) { // a coordinator answers in the order of the request
			c.attempted(k, results[i])
		} else {
			c.attempted(k, state.Refusal(cluster.CoordinatorNotAvailable))
		}
	}
}

func (c *Client) request(broker cluster.BrokerID, req kmsg.Request) (kmsg.Response, error) {
	ctx, cancel := context.WithTimeout(c.ctx, c.timeout())
	defer cancel()
	conn, err := c.conns.Get(ctx, broker)
	if err != nil {
		return nil, err
	}
	return conn.Request(ctx, req)
}
