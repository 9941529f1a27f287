package whole

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// resetToMiddle moves a running group back. It must get the later half of each partition again, and not the earlier.
func (t *topic) resetToMiddle(g groupType) {
	var later [][]*kgo.Record
	for _, records := range t.check().partitions {
		later = append(later, records[len(records)/2:])
	}
	t.awaitGroup(g, time.Now())
	t.w.sleep(2 * heartbeatInterval) // it commits
	t.ledger.each(func(e *entry) { e.committedBy[g] = e.at.offset < later[e.at.partition][0].Offset })
	t.readAgain(g, later)
}

func TestEachKindOfMemberFollowsALiveReset(t *testing.T) {
	simulate(t, with("one-broker"), func(w *world) {
		orders := w.newTopic("orders")
		orders.produce(40)
		for _, g := range []groupType{classicGroup, consumerGroup} {
			orders.consumers = applications{w.launch(orders.group(g), func(ctx context.Context) error {
				return orders.consume(ctx, g, time.Hour)
			})}
			orders.resetToMiddle(g)
			orders.consumers.stop()
		}
		for _, h := range []habits{kafkaPython, aiokafka, cooperativeJava} {
			orders.startMember(h)
			orders.resetToMiddle(keepingGroup)
			orders.consumers.stop()
		}
	})
}
