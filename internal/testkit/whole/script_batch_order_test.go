package whole

import (
	"cmp"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The producer gets no response meanwhile, so it sends a batch before it knows that the last one was refused.
func TestNoBatchOvertakesOneThatWasRefusedInTheTrash(t *testing.T) {
	simulate(t, with("one-broker"), func(w *world) {
		orders := w.newTopic("orders")
		const host = "127.0.2.2"
		client, id := orders.producer(w.ctx, w.dialerOf(host), kgo.RecordPartitioner(kgo.ManualPartitioner())), orders.ledger.newProducer()
		var failure error
		send := func() {
			client.Produce(w.ctx, orders.ledger.newRecord(id), func(r *kgo.Record, err error) {
				failure = cmp.Or(failure, err)
				orders.ledger.acknowledge(r)
			})
			w.sleep(time.Second)
		}
		send()
		send()
		repair := w.net.Cut(w.broker(1).host(), host)
		orders.delete()
		send()
		orders.restore()
		send()
		repair()
		must(0, client.Flush(w.ctx))
		if failure != nil {
			w.fail(misplaced, "the producer gets %v", failure)
		}
		orders.check()
	})
}
