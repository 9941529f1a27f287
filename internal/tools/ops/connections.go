package ops

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"klamm/internal/protocol/klammapi"
)

// Connections is the number of open connections of one kind of client.
type Connections struct {
	Principal string `json:"principal"`
	Host      string `json:"host"`
	Software  string `json:"software,omitempty"` // with its version, as the client reports it
	Count     int    `json:"count"`
}

// SortConnections puts the clients with the most connections first.
func SortConnections(all []Connections) {
	slices.SortFunc(all, func(a, b Connections) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(a.Principal, b.Principal), cmp.Compare(a.Host, b.Host), cmp.Compare(a.Software, b.Software))
	})
}

// Connections returns the clients of brokers. It lacks brokers that do not answer soon, and those of Apache Kafka.
func (c *Client) Connections(ctx context.Context, brokers ...int32) (out []Connections) {
	var mu sync.Mutex
	c.askEach(ctx, brokers, klammapi.Request{Path: "/connections"}, func(_ int32, answer func(any) error) {
		var some []Connections
		if answer(&some) == nil {
			mu.Lock()
			defer mu.Unlock()
			out = append(out, some...)
		}
	})
	SortConnections(out)
	return out
}
