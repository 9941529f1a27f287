package ops

import (
	"context"

	"klamm/internal/klammapi"
)

// Losses returns the partitions that may have lost their last records, the most serious first.
func (c *Client) Losses(ctx context.Context) (all []klammapi.Loss, _ error) {
	err := c.Conn.Ask(ctx, "/losses", &all)
	return all, err
}

// DismissLosses ends the finding about them.
func (c *Client) DismissLosses(ctx context.Context) error {
	return c.Conn.change(ctx, "/losses/dismiss", nil)
}
