package ops

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"klamm/internal/klammapi"
	"klamm/internal/protocol/wire"
)

// BrokerEngine is the metadata store of one broker.
type BrokerEngine struct {
	Broker int32 `json:"broker"`
	klammapi.Engine
	Problem string `json:"problem,omitempty"` // why the broker has not told it
}

// Engines has the stores of all brokers. The embedded one is that of the broker that has come furthest.
type Engines struct {
	klammapi.Engine
	Brokers []BrokerEngine `json:"brokers"`

	ask int32 // that broker
}

// engineTimeout limits the wait for one broker.
const engineTimeout = 3 * time.Second

// Engines asks all brokers for their metadata store. It fails if none tells it.
func (c *Client) Engines(ctx context.Context) (*Engines, error) {
	c.Conn.cache.cluster.Forget()
	cluster, err := c.Conn.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	out, errs := &Engines{Brokers: make([]BrokerEngine, len(cluster.Brokers))}, make([]error, len(cluster.Brokers))
	var all sync.WaitGroup
	for i, id := range cluster.Brokers {
		all.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, engineTimeout)
			defer cancel()
			b := &out.Brokers[i]
			b.Broker = id
			switch errs[i] = c.Conn.AskBroker(ctx, id, "/engine", &b.Engine); {
			case isNotKlamm(errs[i]):
				b.Problem = "runs Kafka"
			case errs[i] != nil:
				b.Problem = "does not answer"
			}
		})
	}
	all.Wait()
	found := false
	for _, b := range out.Brokers {
		if b.Problem == "" && (!found || b.Generation > out.Generation) {
			out.Engine, out.ask, found = b.Engine, b.Broker, true
		}
	}
	switch {
	case found:
		return out, nil
	case !slices.ContainsFunc(errs, func(err error) bool { return !isNotKlamm(err) }):
		return nil, &Error{Kind: Failed, Text: "all brokers run Kafka", Next: "Replace them first: docs/guide/zookeeper.md"}
	}
	return nil, cmp.Or(errs...)
}

// PlanMove checks a move to another metadata store, and returns its target. It changes nothing.
func (c *Client) PlanMove(ctx context.Context, now *Engines, m klammapi.EngineMove) (klammapi.EnginePlan, error) {
	return c.askMove(ctx, now, "/engine/plan", m)
}

// BeginMove asks the brokers for a move, or for its dry run. They carry it out by themselves.
func (c *Client) BeginMove(ctx context.Context, now *Engines, m klammapi.EngineMove) (klammapi.EnginePlan, error) {
	if m.DryRun {
		return c.askMove(ctx, now, "/engine/try", m)
	}
	return c.askMove(ctx, now, "/engine/move", m)
}

func (c *Client) askMove(ctx context.Context, now *Engines, path string, m klammapi.EngineMove) (plan klammapi.EnginePlan, _ error) {
	body, err := json.Marshal(m)
	if err == nil {
		err = c.Conn.Send(ctx, now.ask, &wire.OwnRequest{Path: path, Body: body}, &plan)
	}
	return plan, err
}

// AbortMove takes back the move to another metadata store that is under way.
func (c *Client) AbortMove(ctx context.Context, now *Engines) error {
	return c.Conn.Send(ctx, now.ask, &wire.OwnRequest{Path: "/engine/abort", Body: []byte("{}")}, &struct{}{})
}
