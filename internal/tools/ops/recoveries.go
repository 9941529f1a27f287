package ops

import (
	"context"

	"klamm/internal/klammapi"
)

// Recoveries returns the partitions that wait for a more complete replica, sorted. The result is empty if the
// controller does not answer or runs Apache Kafka.
func (c *Client) Recoveries(ctx context.Context) []klammapi.Recovery {
	var out []klammapi.Recovery
	if c.Conn.Ask(ctx, "/recoveries", &out) != nil {
		return nil
	}
	return out
}
