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
	Effect: "The internal topics have fewer replicas than the number of brokers allows."}

// growInternalTopics gives the internal topics more replicas when the cluster grows, until ctx ends.
func (b *service) growInternalTopics(ctx context.Context) error {
	wait.Every(ctx, growthInterval, func(time.Time) { b.failures.Note(growthTask, b.handlers.GrowInternalTopics(ctx)) })
	return nil
}
