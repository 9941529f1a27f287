package node

import (
	"context"
	"time"

	"klamm/internal/base/background"
	"klamm/internal/base/wait"
)

// growthInterval is the pause between two checks of the internal topics. A check that finds nothing reads only memory.
const growthInterval = 2 * time.Second

var growthTask = background.Task{Name: "replication of internal topics",
	Effect: "Offsets and transactions have fewer replicas than the cluster has room for."}

// growInternalTopics gives the internal topics more replicas when the cluster grows, until ctx ends.
func (b *service) growInternalTopics(ctx context.Context) error {
	wait.Every(ctx, growthInterval, func(time.Time) { b.failures.Note(growthTask, b.handlers.GrowInternalTopics(ctx)) })
	return nil
}
