package whole

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"
)

// Two transactions are open at a deletion. One commits and one aborts. Under the old name, their producers then
// continue with the same epochs and the opposite outcomes. Under another name, no later marker ends them.
func TestARestoredTopicHasTheOutcomesOfItsTransactions(t *testing.T) {
	simulate(t, plan{}, func(w *world) {
		for _, suffix := range []string{"", "-old"} {
			for _, endsInTrash := range []bool{true, false} {
				orders := w.newTopic(fmt.Sprint("orders", len(w.allTopics())))
				first, second := orders.producerWithOneEpoch("first"), orders.producerWithOneEpoch("second")
				must(0, errors.Join(first.begin(w.ctx), second.begin(w.ctx)))
				orders.delete()
				if !endsInTrash {
					orders.restoreAs(orders.name + suffix)
				}
				must(0, errors.Join(first.end(w.ctx, kgo.TryCommit), second.end(w.ctx, kgo.TryAbort)))
				if endsInTrash {
					w.sleep(10 * time.Second) // the markers follow the responses
					orders.restoreAs(orders.name + suffix)
				}
				if suffix == "" {
					must(0, errors.Join(first.begin(w.ctx), first.end(w.ctx, kgo.TryAbort)))
					must(0, errors.Join(second.begin(w.ctx), second.end(w.ctx, kgo.TryCommit)))
				}
				orders.checkReplicas()
			}
		}
	})
}

// producerWithOneEpoch has the protocol of Kafka 3, in which the end of a transaction does not raise the epoch.
func (t *topic) producerWithOneEpoch(id string) *transactionalProducer {
	client := t.producer(t.w.ctx, kgo.TransactionalID(t.name+id), kgo.MaxVersions(kversion.V3_0_0()))
	return &transactionalProducer{t: t, client: client, id: t.ledger.newProducer()}
}

func TestAPurgeRemovesLogsUnderAFormerName(t *testing.T) {
	simulate(t, plan{}, func(w *world) {
		orders, absent := w.newTopic("orders"), w.broker(3)
		orders.produce(10)
		orders.checkParkedOffset() // the topic of the offsets needs all brokers for its creation
		absent.shutDown()
		orders.delete()
		orders.restoreAs("sales")
		orders.delete()
		orders.purge()
		absent.start()
		w.awaitEmptyDisks()
	})
}
