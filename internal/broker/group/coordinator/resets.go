package coordinator

import (
	"context"
	"fmt"
	"slices"

	"klamm/internal/broker/group"
	"klamm/internal/broker/shard"
	"klamm/internal/protocol/cluster"
)

// ResetPositions passes a request to the groups of a partition of __consumer_offsets. Without an error, its effects are
// durable, so the caller need not ask again. The result is also valid with an error.
func (c *Coordinator) ResetPositions(ctx context.Context, partition int32, e group.ResetPositions) (group.ResetResult, error) {
	tp := cluster.TopicPartition{Topic: cluster.GroupOffsetsTopic, Partition: partition}
	var result group.ResetResult
	s, code := c.shards.FindServing(partition)
	if code == cluster.None {
		results := make(chan group.ResetResult, 1)
		s.ask("", e, func(v any) { results <- v.(group.ResetResult) })
		result = <-results // appends have a timeout, and a shard that ends answers all requests
		code = result.Err
	}
	if code != cluster.None {
		return result, fmt.Errorf("the coordinator of %s responds with %v", tp, code)
	}
	return result, c.o.Replicas.Sync(ctx, tp)
}

// Withhold passes a group.Withhold to all groups that this broker coordinates. done is called on any goroutine. If the
// result has an error, some groups could not be asked.
func (c *Coordinator) Withhold(topic string, done func(group.WithholdResult)) {
	ask := func(s *groups, answered func(any)) { s.ask("", group.Withhold{Topic: topic}, answered) }
	shard.Gather(c.shards.Machines(), ask, func(parts []group.WithholdResult) {
		var all group.WithholdResult
		for _, part := range parts {
			all.Holding = append(all.Holding, part.Holding...)
			if part.Err != cluster.None {
				all.Err = part.Err
			}
		}
		slices.Sort(all.Holding)
		done(all)
	})
}
