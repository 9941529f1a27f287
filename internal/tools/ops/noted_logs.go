package ops

import (
	"cmp"
	"context"
	"slices"
)

// NotedLogs returns the brokers' answers by id. Brokers refuse a client that may not describe the cluster.
func (c *Client) NotedLogs(ctx context.Context, of []Broker) []NotedLogs {
	out := askAnswering[NotedLogs](ctx, c, of, "/noted-logs")
	slices.SortFunc(out, func(a, b NotedLogs) int { return cmp.Compare(a.Broker, b.Broker) })
	return out
}
