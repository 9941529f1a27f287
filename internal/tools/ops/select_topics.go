package ops

import (
	"context"
	"encoding/json"

	"klamm/internal/klammapi"
	"klamm/internal/protocol/wire"
)

// SelectTopics lets the broker of the console select topics. So a page costs the same in a large cluster.
func (c *Client) SelectTopics(ctx context.Context, q klammapi.TopicQuery) (*klammapi.TopicSelection, error) {
	body, err := json.Marshal(q)
	if err != nil {
		return nil, err
	}
	out := &klammapi.TopicSelection{}
	return out, c.Conn.AskSeed(ctx, &wire.OwnRequest{Path: "/topics", Body: body}, out)
}
