package coordinator

import (
	"context"
	"fmt"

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

// Withhold passes a group.Withhold to all groups that this broker coordinates, and returns those whose members may
// still have a partition of the topic.
func (c *Coordinator) Withhold(topic string) (holding []string, _ error) {
	results := make(chan []group.WithholdResult, 1)
	ask := func(s *groups, answered func(any)) { s.ask("", group.Withhold{Topic: topic}, answered) }
	shard.Gather(c.shards.Machines(), ask, func(parts []group.WithholdResult) { results <- parts })
	for _, part := range <-results {
		if part.Err != cluster.None {
			return nil, fmt.Errorf("a group coordinator responds with %v", part.Err)
		}
		holding = append(holding, part.Holding...)
	}
	return holding, nil
}
