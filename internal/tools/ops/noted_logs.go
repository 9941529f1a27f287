package ops

import (
	"cmp"
	"context"
	"slices"

	"klamm/internal/klammapi"
)

// NotedLogs returns the brokers' answers by id. Brokers refuse a client that may not describe the cluster.
func (c *Client) NotedLogs(ctx context.Context, of []klammapi.Broker) []klammapi.NotedLogs {
	out := askAnswering[klammapi.NotedLogs](ctx, c, of, "/noted-logs")
	slices.SortFunc(out, func(a, b klammapi.NotedLogs) int { return cmp.Compare(a.Broker, b.Broker) })
	return out
}
