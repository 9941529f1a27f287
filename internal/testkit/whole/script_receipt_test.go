package whole

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/protocol/cluster"
)

// A receipt for saved offsets can be lost. The rebuilt cluster then has no trash in which to save them again.
func TestGroupsOfARestoredTopicAreServedAfterARebuild(t *testing.T) {
	simulate(t, plan{}, func(w *world) {
		orders := w.newTopic("orders")
		orders.commit()
		orders.delete()
		orders.restore()
		w.request("repeat the tombstone without its receipt", func(ctx context.Context, _ *kgo.Client) error {
			client := w.client(kgo.ClientID("__admin_client"), kgo.ConsumeTopics(cluster.GroupOffsetsTopic),
				kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DisableIdempotentWrite())
			defer client.Close()
			for ctx.Err() == nil {
				for _, r := range client.PollFetches(ctx).Records() {
					if r.Value == nil && len(r.Headers) > 0 {
						again := &kgo.Record{Topic: r.Topic, Partition: r.Partition, Key: r.Key, Headers: r.Headers}
						return client.ProduceSync(ctx, again).FirstErr()
					}
				}
			}
			return ctx.Err()
		})
		w.sleep(time.Minute)
		w.rebuild()
		orders.checkParkedOffset()
	})
}
