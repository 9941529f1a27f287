package whole

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// franz-go keeps the partitions of a deleted topic in its metadata, so it assigns them while the topic is in the trash.
func TestAMemberThatJoinsAgainWhileItsTopicIsInTheTrashContinuesAtItsOffsets(t *testing.T) {
	simulate(t, with("one-broker"), func(w *world) {
		orders := w.newTopic("orders")
		old := orders.produce(20)
		member := w.client(w.dialerOf(memberHost), kgo.ConsumerGroup(orders.group(classicGroup)), kgo.ConsumeTopics("orders"),
			kgo.SessionTimeout(12*time.Second))
		w.launch("a member", func(ctx context.Context) error {
			defer member.Close()
			for ctx.Err() == nil {
				member.PollFetches(ctx).EachRecord(func(r *kgo.Record) { orders.deliver(classicGroup, r) })
			}
			return nil
		})
		orders.awaitGroup(classicGroup, time.Now())
		w.sleep(15 * time.Second) // it commits
		orders.ledger.change(func(e *entry) { e.committedBy[classicGroup] = true }, old...)
		repair := w.broker(1).cutLinks(memberHost)
		orders.delete()
		w.sleep(beyondSession)
		repair()
		w.sleep(3 * time.Second)
		orders.restore()
		orders.awaitGroup(classicGroup, time.Now())
	})
}
