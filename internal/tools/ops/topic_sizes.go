package ops

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"

	"klamm/internal/klammapi"
	"klamm/internal/protocol/wire"
)

// LargestTopics returns all topics with records, the largest first.
func (c *Client) LargestTopics(ctx context.Context) klammapi.TopicSizes {
	total, complete := c.ledSizes(ctx)
	if !complete { // brokers of Apache Kafka list all their logs instead
		sizes := c.sizes(ctx, nil)
		total = slices.DeleteFunc(total, func(t klammapi.TopicSize) bool { return sizes.total(t.Name) > 0 })
		for name := range sizes {
			if n := sizes.total(name); n > 0 {
				total = total.Add(name, n)
			}
		}
	}
	slices.SortFunc(total, func(a, b klammapi.TopicSize) int {
		if a.Bytes != b.Bytes {
			return cmp.Compare(b.Bytes, a.Bytes)
		}
		return strings.Compare(a.Name, b.Name)
	})
	return total
}

// ledSizes adds up the sizes of topics that their leaders report. complete is set if all brokers have answered.
func (c *Client) ledSizes(ctx context.Context) (total klammapi.TopicSizes, complete bool) {
	cluster, err := c.Conn.Cluster(ctx)
	if err != nil {
		return nil, false
	}
	var answers []klammapi.TopicSizes
	var mu sync.Mutex
	c.Conn.askEach(ctx, cluster.Brokers, wire.OwnRequest{Path: "/sizes"}, func(_ int32, answer func(any) error) {
		var some klammapi.TopicSizes
		if answer(&some) == nil {
			mu.Lock()
			defer mu.Unlock()
			answers = append(answers, some)
		}
	})
	if complete = len(answers) == len(cluster.Brokers); len(answers) == 1 {
		return answers[0], complete
	}
	parts := slices.Concat(answers...)
	slices.SortFunc(parts, func(a, b klammapi.TopicSize) int { return strings.Compare(a.Name, b.Name) })
	total = parts[:0]
	for _, p := range parts {
		total = total.Add(p.Name, p.Bytes)
	}
	return total, complete
}
