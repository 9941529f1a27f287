package node

import (
	"context"
	"time"

	"klamm/internal/base/budget"
	"klamm/internal/base/wait"
)

// unownedProducerBytes is the approximate memory of a producer that counts for no client. It needs no timers, which are
// about half of budget.ProducerBytes.
const unownedProducerBytes = budget.ProducerBytes / 2

// countProducers counts the producers in the logs that count for no client, now and after each round of expiry. They
// come from snapshots and from other leaders, or have written for longer than producer.id.expiration.ms.
func (b *member) countProducers() {
	keeper := b.memory.Keeper()
	keeper.Count(b.producerItems, 0)
	b.parts.start("memory of producers", func(ctx context.Context) error {
		wait.Every(ctx, b.cfg.ProducerIDExpirationCheckInterval, func(time.Time) { keeper.Count(b.producerItems, 0) })
		return nil
	})
}

func (b *member) producerItems(yield func(budget.Item) bool) {
	for _, l := range b.logs.Logs() {
		tp := l.TopicPartition()
		for _, p := range l.ActiveProducers() {
			item := budget.ProducerItem(p.ProducerID, tp.Topic, tp.Partition, "")
			if item.Bytes = unownedProducerBytes; !yield(item) {
				return
			}
		}
	}
}
