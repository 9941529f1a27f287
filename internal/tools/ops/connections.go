package ops

import (
	"context"
	"sync"

	"klamm/internal/klammapi"
	"klamm/internal/protocol/wire"
)

// Connections returns the clients of brokers. It lacks brokers that do not answer soon, and those of Apache Kafka.
func (c *Client) Connections(ctx context.Context, brokers ...int32) (out []klammapi.Connections) {
	var mu sync.Mutex
	c.Conn.askEach(ctx, brokers, wire.OwnRequest{Path: "/connections"}, func(_ int32, answer func(any) error) {
		var some []klammapi.Connections
		if answer(&some) == nil {
			mu.Lock()
			defer mu.Unlock()
			out = append(out, some...)
		}
	})
	klammapi.SortConnections(out)
	return out
}

// ConnectionsOf returns the clients of one broker, or why they are not known.
func ConnectionsOf(ctx context.Context, c *Conn, broker int32) (all []klammapi.Connections, err error) {
	err = c.AskBroker(ctx, broker, "/connections", &all)
	return all, err
}
