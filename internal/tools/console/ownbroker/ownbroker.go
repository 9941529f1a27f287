// Package ownbroker asks the broker in which the console runs. That broker counts and selects from its own metadata, so
// a page costs the same in a large cluster.
package ownbroker

import (
	"context"
	"encoding/json"
	"fmt"

	"klamm/internal/klammapi"
	"klamm/internal/protocol/wire"
	"klamm/internal/tools/ops"
)

// Broker is the broker of the console. It implements ops.Summaries.
type Broker struct{ conn *ops.Conn }

// Of returns the broker that a client was opened with, which must be the only one.
func Of(c *ops.Client) Broker { return Broker{c.Conn} }

func (b Broker) ask(ctx context.Context, req *wire.OwnRequest, into any) error {
	return b.conn.AskSeed(ctx, "the broker of this console", req, into)
}

// Counts implements ops.Summaries.
func (b Broker) Counts(ctx context.Context) (*klammapi.PartitionCounts, error) {
	n := &klammapi.PartitionCounts{}
	return n, b.ask(ctx, &wire.OwnRequest{Path: "/partitions"}, n)
}

// TopicsAtRisk implements ops.Summaries.
func (b Broker) TopicsAtRisk(ctx context.Context) (out klammapi.TopicsAtRisk, err error) {
	err = b.ask(ctx, &wire.OwnRequest{Path: "/topics-at-risk"}, &out)
	return out, err
}

// Standings implements ops.Summaries. It only has the standing of this broker, whose metadata the console shows.
func (b Broker) Standings(ctx context.Context, _ []klammapi.Broker) []klammapi.Standing {
	ctx, cancel := context.WithTimeout(ctx, ops.StandingTimeout)
	defer cancel()
	var own klammapi.Standing
	if b.ask(ctx, &wire.OwnRequest{Path: "/standing"}, &own) != nil {
		return nil
	}
	return []klammapi.Standing{own}
}

// SelectTopics returns the topics of a query.
func (b Broker) SelectTopics(ctx context.Context, q klammapi.TopicQuery) (*klammapi.TopicSelection, error) {
	body, err := json.Marshal(q)
	if err != nil {
		return nil, err
	}
	out := &klammapi.TopicSelection{}
	return out, b.ask(ctx, &wire.OwnRequest{Path: "/topics", Body: body}, out)
}

// WaitingFor returns the partitions that wait for a broker.
func (b Broker) WaitingFor(ctx context.Context, broker int32) (w klammapi.Waiting, err error) {
	err = b.ask(ctx, &wire.OwnRequest{Path: fmt.Sprint("/waiting/", broker)}, &w)
	return w, err
}

// Principal returns the client's principal.
func (b Broker) Principal(ctx context.Context) (string, error) {
	var me klammapi.Identity
	err := b.ask(ctx, &wire.OwnRequest{Path: "/identity"}, &me)
	return me.Principal, err
}
