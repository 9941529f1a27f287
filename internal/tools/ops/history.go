package ops

import (
	"context"
	"sync"
	"time"

	"klamm/internal/klammapi"
	"klamm/internal/protocol/wire"
)

// historyTimeout limits the wait for a broker's samples. The page is shown without late ones.
const historyTimeout = time.Second

// historyLife is how long an answer is used again. The brokers have new samples every SampleEvery.
const historyLife = klammapi.SampleEvery / 2

// Histories returns the last hour of the brokers. It lacks brokers that do not answer, and brokers of Apache Kafka. The
// caller must not change it.
func (c *Client) Histories(ctx context.Context, brokers []int32) map[int32]klammapi.BrokerHistory {
	out, _ := c.Conn.cache.histories.Get(historyLife, func() (map[int32]klammapi.BrokerHistory, error) {
		out := c.askHistories(ctx, brokers)
		return out, ctx.Err() // an answer for a closed window is not complete
	})
	return out
}

func (c *Client) askHistories(ctx context.Context, brokers []int32) map[int32]klammapi.BrokerHistory {
	out, mu := map[int32]klammapi.BrokerHistory{}, sync.Mutex{}
	c.Conn.askEach(ctx, brokers, wire.OwnRequest{Path: "/history"}, func(id int32, answer func(any) error) {
		var h klammapi.BrokerHistory
		if answer(&h) == nil {
			mu.Lock()
			out[id] = h
			mu.Unlock()
		}
	})
	return out
}

// askEach is AskConcurrently with the limit of historyTimeout.
func (c *Conn) askEach(ctx context.Context, brokers []int32, req wire.OwnRequest, then func(broker int32, answer func(into any) error)) {
	ctx, cancel := context.WithTimeout(ctx, historyTimeout)
	defer cancel()
	c.AskConcurrently(ctx, brokers, req, then)
}

// AskConcurrently asks several brokers at once. It calls then for each answer, on a new goroutine.
func (c *Conn) AskConcurrently(ctx context.Context, brokers []int32, req wire.OwnRequest,
	then func(broker int32, answer func(into any) error)) {
	var all sync.WaitGroup
	for _, id := range brokers {
		own := req // sending sets the version
		all.Go(func() { then(id, func(into any) error { return c.Send(ctx, id, &own, into) }) })
	}
	all.Wait()
}
