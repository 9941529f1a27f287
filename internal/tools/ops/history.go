package ops

import (
	"context"
	"slices"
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
	out, _ := c.histories.get(historyLife, func() (map[int32]klammapi.BrokerHistory, error) {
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

// Changes returns at most n changes that clients made in the cluster, or that were refused, the newest first. It reads
// the lists of the brokers and, if it exists, the audit topic.
func (c *Client) Changes(ctx context.Context, n int) ([]klammapi.Change, error) {
	return c.SelectChanges(ctx, klammapi.ChangeQuery{Last: n})
}

// changesSearched is the least number of records of the audit topic to which a filter is applied.
const changesSearched = 1000

// SelectChanges is Changes with filters.
func (c *Client) SelectChanges(ctx context.Context, q klammapi.ChangeQuery) ([]klammapi.Change, error) {
	n := q.Last
	if q.Refused || q.Text != "" {
		n = max(n, changesSearched)
	}
	cluster, err := c.Conn.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	out, answered, mu := []klammapi.Change{}, 0, sync.Mutex{}
	// A late broker is left out, but its time only begins with the first result of another. Otherwise a slow cluster
	// would seem to have no changes.
	asking, cancel := context.WithCancel(ctx)
	defer cancel()
	limitWait := sync.OnceFunc(func() { time.AfterFunc(historyTimeout, cancel) })
	c.Conn.AskConcurrently(asking, cluster.Brokers, wire.OwnRequest{Path: q.Path()}, func(_ int32, answer func(any) error) {
		defer limitWait()
		var some []klammapi.Change
		if answer(&some) == nil {
			mu.Lock()
			answered++
			out = append(out, some...)
			mu.Unlock()
		}
	})
	if answered == 0 && ctx.Err() != nil {
		return nil, c.Conn.NoAnswer("the cluster", ctx.Err())
	}
	stored, topicErr := c.storedChanges(ctx, n)
	if answered == 0 && topicErr != nil {
		return nil, &Error{Kind: Failed, Text: "no broker has a list of changes", Next: "Brokers of Apache Kafka keep none. The user also needs the permission to describe the cluster."}
	}
	for _, s := range stored {
		if !slices.ContainsFunc(out, func(x klammapi.Change) bool { return sameChange(x, s) }) {
			out = append(out, s)
		}
	}
	slices.SortStableFunc(out, func(a, b klammapi.Change) int { return b.At.Compare(a.At) })
	dropOutdatedUndos(out)
	out = slices.DeleteFunc(out, func(c klammapi.Change) bool { return !q.Matches(&c) })
	return out[:min(len(out), q.Last)], nil
}

func sameChange(a, b klammapi.Change) bool {
	return a.At.Equal(b.At) && a.What == b.What && a.By == b.By && a.From == b.From
}
